#include "durable/messaging/state_stream.h"

#include "absl/status/status.h"

namespace troupe {
namespace {

// Below the 2 s at which an idle watch calls KeepAlive, so that each of those calls sends one.
constexpr Duration kMinStateHeartbeatGap = absl::Seconds(1);
constexpr Duration kMaxStateWatcherStall = absl::Minutes(1);

}  // namespace

Future<void> StateStream::Send(messaging::v1::StateValue value) {
  const Instant now = executor_.Now();
  auto [future, reply] = MakeFuture<void>(executor_, now + kMaxStateWatcherStall);
  {
    MutexLock lock(mutex_);
    taken_ = std::move(reply);
    sent_at_ = now;
    if (std::exchange(untaken_, true)) {
      behind_heartbeat_ = std::move(value);
      return std::move(future);
    }
  }
  return Write(value) ? std::move(future) : ResolvedFuture<void>(absl::CancelledError());
}

bool StateStream::KeepAlive() {
  const Instant now = executor_.Now();
  {
    MutexLock lock(mutex_);
    if (untaken_ || now < sent_at_ + kMinStateHeartbeatGap) {
      return !watcher_.expired() && now < sent_at_ + kMaxStateWatcherStall;
    }
    untaken_ = true;
    sent_at_ = now;
  }
  return Write(messaging::v1::StateValue::default_instance());
}

bool StateStream::Write(const messaging::v1::StateValue& message) {
  const std::shared_ptr<StateWatcher> watcher = watcher_.lock();
  if (watcher == nullptr) return false;
  watcher->take(message, [self = shared_from_this()] { self->OnTaken(); });
  return true;
}

void StateStream::OnTaken() {
  ReleasableMutexLock lock(mutex_);
  const std::optional<messaging::v1::StateValue> value = std::exchange(behind_heartbeat_, std::nullopt);
  untaken_ = value.has_value();
  Reply<void> taken = untaken_ ? Reply<void>() : std::move(taken_);
  lock.Unlock();
  if (value.has_value()) Write(*value);
  taken(absl::OkStatus());
}

}  // namespace troupe
