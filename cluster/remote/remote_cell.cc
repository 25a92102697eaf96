#include "cluster/remote/remote_cell.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/type_name.h"

namespace troupe {

RemoteCell::RemoteCell(RemoteActors& actors, ActorId id, swim::Node node, uint64_t actor, const std::string& name)
    : actors_(actors),
      id_(id),
      node_(std::move(node)),
      actor_(actor),
      label_(std::make_shared<const std::string>(absl::StrCat(name, " on ", node_.name))) {}

std::string RemoteCell::label() const { return *label_; }

Executor& RemoteCell::executor() { return actors_.system_.executor(); }

void RemoteCell::SetRef(internal::v1::ActorRef& ref) const {
  ref.set_actor(actor_);
  ref.set_node_id(node_.id);
  ref.set_generation(node_.generation);
}

bool RemoteCell::alive() const {
  MutexLock lock(mutex_);
  return !terminated_;
}

bool RemoteCell::Deliver(std::unique_ptr<Envelope> envelope) {
  const MessageTable::Outbound* outbound = actors_.messages_.FindOutbound(envelope->type());
  return DeliverAs(outbound, std::move(envelope));
}

bool RemoteCell::DeliverAs(const MessageTable::Outbound* outbound, std::unique_ptr<Envelope> envelope) {
  auto refuse = [this, &envelope](DeadLetterReason reason, const absl::Status& status) {
    envelope->Fail(status);
    actors_.system_.CountFarDeadLetter(reason, *this, *envelope);
    return false;
  };
  if (!alive()) {
    return refuse(DeadLetterReason::kTerminated, DeadLetterStatus(DeadLetterReason::kTerminated, label()));
  }
  if (outbound == nullptr) {
    return refuse(DeadLetterReason::kUnreachable,
                  absl::UnimplementedError(absl::StrCat(TypeName(envelope->type()),
                                                        " has no wire format, so it cannot be sent to ", label())));
  }
  // A tell has no deadline, and need not read the clock.
  const Instant now = envelope->deadline == Instant::Never() ? Instant() : executor().Now();
  if (envelope->deadline <= now) {
    return refuse(DeadLetterReason::kExpired,
                  absl::DeadlineExceededError(absl::StrCat("the deadline was over before ", label(), " was asked")));
  }
  OutgoingMessage message{.actor = actor_, .name = outbound->name, .payload = outbound->encode(*envelope)};
  WireReply reply = outbound->take_reply(*envelope);
  absl::Status sent;
  if (!reply) {
    sent = actors_.SendTell(node_, message);
  } else {
    message.timeout_micros = static_cast<uint64_t>(absl::ToInt64Microseconds(envelope->deadline - now));
    sent = actors_.SendQuestion(node_, message, {node_.address, 0, envelope->deadline, label_, std::move(reply)});
  }
  // The asker, if there is one, has already got the error.
  if (!sent.ok()) actors_.system_.CountFarDeadLetter(DeadLetterReason::kUnreachable, *this, *envelope);
  return sent.ok();
}

void RemoteCell::Stop() {
  internal::v1::ActorFrame frame = actors_.NewFrame();
  SetRef(*frame.mutable_stop()->mutable_actor());
  (void)actors_.Send(node_, frame);
}

void RemoteCell::SendWatch(bool unwatch) {
  internal::v1::ActorFrame frame = actors_.NewFrame();
  SetRef(*frame.mutable_watch()->mutable_actor());
  frame.mutable_watch()->set_unwatch(unwatch);
  // A lost frame is sent again later, and a node that cannot be reached is soon dead: either way the watcher gets its
  // notice.
  actors_.SendWatch(node_, std::move(frame));
}

void RemoteCell::AddWatcher(std::shared_ptr<Cell> watcher) {
  ReleasableMutexLock lock(mutex_);
  if (terminated_) {
    const absl::Status reason = reason_;
    lock.Unlock();
    return watcher->NotifyTerminated(id_, reason);
  }
  const bool first = watchers_.empty();
  watchers_.emplace(watcher->id(), std::move(watcher));
  lock.Unlock();
  // The check comes after the watcher was added: a death that is noticed at this moment either finds the watcher in the
  // list or is seen by this check.
  absl::Status reachable = actors_.CheckReachable(node_);
  if (!reachable.ok()) return EndWatches(reachable);
  if (first) SendWatch(/*unwatch=*/false);
}

void RemoteCell::RemoveWatcher(ActorId watcher) {
  {
    MutexLock lock(mutex_);
    if (watchers_.erase(watcher) == 0 || !watchers_.empty()) return;
  }
  SendWatch(/*unwatch=*/true);
  // A watcher that was added meanwhile may have sent its request before this took it back, so the request is sent
  // again.
  RenewWatch();
}

void RemoteCell::RenewWatch() {
  {
    MutexLock lock(mutex_);
    if (watchers_.empty()) return;
  }
  SendWatch(/*unwatch=*/false);
}

void RemoteCell::OnTerminated(const absl::Status& reason) {
  {
    MutexLock lock(mutex_);
    if (terminated_) return;
    terminated_ = true;
    reason_ = reason;
  }
  EndWatches(reason);
}

void RemoteCell::EndWatches(const absl::Status& reason) {
  std::map<ActorId, std::shared_ptr<Cell>> watchers;
  {
    MutexLock lock(mutex_);
    watchers.swap(watchers_);
  }
  for (const auto& [id, watcher] : watchers) watcher->NotifyTerminated(id_, reason);
}

void WatchProxy::NotifyTerminated(ActorId, absl::Status reason) { actors_.SendTerminated(peer_, actor_, reason); }

Executor& WatchProxy::executor() { return actors_.system_.executor(); }

}  // namespace troupe
