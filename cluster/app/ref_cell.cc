#include "cluster/app/ref_cell.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/log_limit.h"
#include "actor/base/type_name.h"

namespace troupe {
namespace {

const MessageTable::Outbound& EncoderOf(const RefEncoders& encoders, const Envelope& envelope) {
  const auto found = std::ranges::find_if(encoders, [&](const auto& entry) { return *entry.first == envelope.type(); });
  CHECK(found != encoders.end()) << "a Ref compiles only for its own messages";
  return found->second;
}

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
    const MessageTable::Outbound& encoder = EncoderOf(encoders_, *envelope);
    return target().DeliverAs(&encoder, std::move(envelope));
  }

 private:
  const RefEncoders& encoders_;
};

// A virtual actor always exists, so it cannot be stopped, and its watchers are never notified.
class VirtualRef final : public Cell {
 public:
  VirtualRef(std::string name, VirtualCalls& calls, Executor& executor, const RefEncoders& encoders)
      : name_(std::move(name)), calls_(calls), executor_(executor), encoders_(encoders) {}

  bool Deliver(std::unique_ptr<Envelope> envelope) override {
    const MessageTable::Outbound& encoder = EncoderOf(encoders_, *envelope);
    actor::v1::Call call;
    call.set_actor(name_);
    call.set_message(encoder.name);
    call.set_protobuf(encoder.encode(*envelope));
    WireReply reply = encoder.take_reply(*envelope);
    if (reply == nullptr) {
      calls_.Tell(std::move(call), kDefaultAskTimeout, [name = name_](const absl::StatusOr<actor::v1::Accepted>& told) {
        static LogLimit limit(1);
        LOG_IF(WARNING, !told.ok() && limit.NextWithoutTimer() != 0)
            << "a tell to " << name << " failed: " << told.status();
      });
      return true;
    }
    calls_.Ask(std::move(call), envelope->deadline - executor_.Now(),
               [reply = std::move(reply)](absl::StatusOr<actor::v1::Reply> result) mutable {
                 if (!result.ok()) return reply(result.status());
                 reply(std::move(*result->mutable_protobuf()));
               });
    return true;
  }
  void Stop() override {}
  void AddWatcher(std::shared_ptr<Cell>) override {}
  void RemoveWatcher(ActorId) override {}
  void NotifyTerminated(ActorId, absl::Status) override {}
  // The two highest bits set it apart from the IDs of local and remote actors.
  ActorId id() const override { return ActorId{std::hash<std::string>()(name_) | uint64_t{3} << 62}; }
  bool alive() const override { return true; }
  std::string label() const override { return name_; }
  Executor& executor() override { return executor_; }

 private:
  const std::string name_;
  VirtualCalls& calls_;
  Executor& executor_;
  const RefEncoders& encoders_;
};

}  // namespace

std::shared_ptr<Cell> RefCells::OfLocal(const std::shared_ptr<LocalCell>& actor, const RefEncoders& encoders) {
  return Intern({actor->id(), &encoders}, std::make_shared<LocalRef>(actor, catalog_));
}

std::shared_ptr<Cell> RefCells::OfRemote(const std::shared_ptr<RemoteCell>& actor, const RefEncoders& encoders) {
  return Intern({actor->id(), &encoders}, std::make_shared<RemoteRef>(actor, encoders));
}

std::shared_ptr<Cell> RefCells::OfVirtual(const std::string& name, VirtualCalls& calls, Executor& executor,
                                          const RefEncoders& encoders) {
  return Intern({name, &encoders}, std::make_shared<VirtualRef>(name, calls, executor, encoders));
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
