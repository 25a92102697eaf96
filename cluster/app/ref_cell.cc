#include "cluster/app/ref_cell.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/type_name.h"

namespace troupe {
namespace {

template <typename Target>
class ForwardingCell : public Cell {
 public:
  explicit ForwardingCell(std::shared_ptr<Target> target) : target_(std::move(target)) {}

  void Stop() override { target_->Stop(); }
  void AddWatcher(std::shared_ptr<Cell> watcher) override { target_->AddWatcher(std::move(watcher)); }
  void RemoveWatcher(ActorId watcher) override { target_->RemoveWatcher(watcher); }
  void NotifyTerminated(ActorId who, absl::Status reason) override {
    target_->NotifyTerminated(who, std::move(reason));
  }
  ActorId id() const override { return target_->id(); }
  bool alive() const override { return target_->alive(); }
  std::string label() const override { return target_->label(); }
  Executor& executor() override { return target_->executor(); }

 protected:
  Target& target() const { return *target_; }

 private:
  const std::shared_ptr<Target> target_;
};

class LocalRef final : public ForwardingCell<LocalCell> {
 public:
  LocalRef(std::shared_ptr<LocalCell> actor, const ActorCatalog& catalog)
      : ForwardingCell(std::move(actor)), messages_(catalog.MessagesOf(target().actor_type())) {}

  bool Deliver(std::unique_ptr<Envelope> envelope) override {
    return Retarget(envelope) && target().Deliver(std::move(envelope));
  }
  Offered Offer(std::unique_ptr<Envelope>& envelope) override {
    return Retarget(envelope) ? target().Offer(envelope) : Offered::kRefused;
  }
  void AwaitRoom(Reply<void> room) override { target().AwaitRoom(std::move(room)); }

 private:
  // Fails the envelope as a remote host would if the actor does not accept its message.
  bool Retarget(std::unique_ptr<Envelope>& envelope) {
    for (const ExposedMessage& message : messages_) {
      if (*message.type != envelope->type()) continue;
      envelope = message.retarget(*envelope);
      return true;
    }
    envelope->Fail(absl::UnimplementedError(absl::StrCat(label(), " does not accept ", TypeName(envelope->type()))));
    target().Bury(DeadLetterReason::kUnhandled, *envelope);
    envelope.reset();
    return false;
  }

  const std::vector<ExposedMessage>& messages_;
};

class RemoteRef final : public ForwardingCell<RemoteCell> {
 public:
  RemoteRef(std::shared_ptr<RemoteCell> actor, const RefEncoders& encoders)
      : ForwardingCell(std::move(actor)), encoders_(encoders) {}

  bool Deliver(std::unique_ptr<Envelope> envelope) override {
    const MessageTable::Outbound* encoder = EncoderOf(envelope->type());
    CHECK(encoder != nullptr) << "a Ref compiles only for its own messages";
    return target().DeliverAs(encoder, std::move(envelope));
  }

 private:
  const MessageTable::Outbound* EncoderOf(const std::type_info& message) const {
    for (const auto& [type, encoder] : encoders_) {
      if (*type == message) return &encoder;
    }
    return nullptr;
  }

  const RefEncoders& encoders_;
};

}  // namespace

std::shared_ptr<Cell> RefCells::OfLocal(const std::shared_ptr<LocalCell>& actor, const RefEncoders& encoders) {
  return Intern({actor->id(), &encoders}, std::make_shared<LocalRef>(actor, catalog_));
}

std::shared_ptr<Cell> RefCells::OfRemote(const std::shared_ptr<RemoteCell>& actor, const RefEncoders& encoders) {
  return Intern({actor->id(), &encoders}, std::make_shared<RemoteRef>(actor, encoders));
}

std::shared_ptr<Cell> RefCells::Intern(const Key& key, const std::shared_ptr<Cell>& fresh) {
  MutexLock lock(mutex_);
  if (cells_.size() >= prune_at_) {
    std::erase_if(cells_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_ = 2 * cells_.size() + 64;
  }
  std::weak_ptr<Cell>& known = cells_[key];
  if (std::shared_ptr<Cell> cell = known.lock()) return cell;
  known = fresh;
  return fresh;
}

}  // namespace troupe
