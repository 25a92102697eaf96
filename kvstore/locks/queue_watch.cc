#include "kvstore/locks/queue_watch.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>

#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/locks/lock_queue.h"

namespace troupe {
namespace {

// Joins that race can exceed kMaxLockQueue, and so can keys that are written directly.
constexpr size_t kMaxEntriesCopied = 16 * kMaxLockQueue;

}  // namespace

std::shared_ptr<QueueWatch> QueueWatch::Start(WatchService& service, Executor& executor, const std::string& name) {
  auto watch = std::make_shared<QueueWatch>(executor, name);
  const std::weak_ptr<QueueWatch> weak = watch;
  kv::v1::WatchRequest request;
  request.set_key(LockPrefix(name));
  request.set_prefix(true);
  request.set_initial_state(true);
  request.set_keys_only(true);
  auto take = [weak](const kv::v1::WatchResponse& response, const std::function<void()>& next) {
    const std::shared_ptr<QueueWatch> self = weak.lock();
    if (self == nullptr) return;
    if (self->OnChanges(response)) return next();
    self->OnEnd(absl::ResourceExhaustedError("the lock's queue is too long to wait in"));
  };
  auto end = [weak](const absl::Status& status) {
    if (const std::shared_ptr<QueueWatch> self = weak.lock()) self->OnEnd(status);
  };
  watch->handle_ = service.Watch(request, {std::move(take), std::move(end)});
  return watch;
}

Task<QueueWatch::Wakeup> QueueWatch::Wait(Goal goal, Instant read_at, Instant deadline) {
  uint64_t number = 0;
  Future<Wakeup> waiting = Add(goal, read_at, deadline, number);
  absl::StatusOr<Wakeup> wakeup = co_await std::move(waiting);
  Remove(goal, number);
  if (absl::IsDeadlineExceeded(wakeup.status())) co_return Wakeup::kReadAgain;
  co_return std::move(wakeup);
}

Future<QueueWatch::Wakeup> QueueWatch::Add(Goal goal, Instant read_at, Instant deadline, uint64_t& number) {
  MutexLock lock(mutex_);
  if (end_.has_value()) return ResolvedFuture<Wakeup>(*end_);
  if (const std::optional<Wakeup> now = Check(goal, synced_at_ < read_at)) return ResolvedFuture<Wakeup>(*now);
  auto [wakeup, reply] = MakeFuture<Wakeup>(executor_, deadline);
  number = ++last_number_;
  waiters_[{goal, number}] = std::move(reply);
  return std::move(wakeup);
}

void QueueWatch::Remove(Goal goal, uint64_t number) {
  MutexLock lock(mutex_);
  waiters_.erase({goal, number});
}

std::optional<size_t> QueueWatch::length() const {
  MutexLock lock(mutex_);
  return synced_at_ == Instant::Never() ? std::nullopt : std::optional(tokens_.size());
}

bool QueueWatch::ended() const {
  MutexLock lock(mutex_);
  return end_.has_value();
}

std::optional<QueueWatch::Wakeup> QueueWatch::Check(Goal goal, bool may_lag) const {
  if (synced_at_ == Instant::Never()) return std::nullopt;
  if (goal.until == Until::kLaterEntry) {
    if (tokens_.upper_bound(goal.token) != tokens_.end()) return Wakeup::kReadAgain;
  } else if (!tokens_.contains(goal.token)) {
    if (!may_lag || last_version_ >= goal.token) return Wakeup::kReadAgain;
  } else if (goal.until == Until::kFirstOrGone && *tokens_.begin() == goal.token) {
    return Wakeup::kFirst;
  }
  return std::nullopt;
}

void QueueWatch::Wake(Goal first, Goal last, Woken& woken) {
  const auto end = waiters_.upper_bound({last, UINT64_MAX});
  for (auto next = waiters_.lower_bound({first, 0}); next != end;) {
    const std::optional<Wakeup> wakeup = Check(next->first.first, /*may_lag=*/false);
    if (wakeup.has_value()) woken.emplace_back(std::move(next->second), *wakeup);
    next = wakeup.has_value() ? waiters_.erase(next) : std::next(next);
  }
}

bool QueueWatch::OnChanges(const kv::v1::WatchResponse& response) {
  Woken woken;
  ReleasableMutexLock lock(mutex_);
  for (const kv::v1::WatchEvent& event : response.events()) {
    last_version_ = std::max(last_version_, event.version());
    if (const auto left = token_of_key_.extract(event.key()); !left.empty()) {
      tokens_.erase(left.mapped());
      for (const Until until : {Until::kFirstOrGone, Until::kGone})
        Wake({until, left.mapped()}, {until, left.mapped()}, woken);
    }
    if (event.type() != kv::v1::WatchEvent::PUT || !IsLockEntry(name_, event.key(), event.lease())) continue;
    token_of_key_[event.key()] = event.version();
    tokens_.insert(event.version());
  }
  // The lock is granted only here, because a message has whole transactions.
  if (response.synced() && synced_at_ == Instant::Never()) {
    synced_at_ = executor_.Now();
    Wake({Until::kFirstOrGone, 0}, {Until::kLaterEntry, UINT64_MAX}, woken);
  } else if (!tokens_.empty()) {
    const Goal first{Until::kFirstOrGone, *tokens_.begin()};
    Wake(first, first, woken);
    Wake({Until::kLaterEntry, 0}, {Until::kLaterEntry, *tokens_.rbegin()}, woken);
  }
  const bool fits = tokens_.size() <= kMaxEntriesCopied;
  lock.Unlock();
  for (auto& [reply, wakeup] : woken) reply(wakeup);
  return fits;
}

void QueueWatch::OnEnd(const absl::Status& status) {
  // A watch that has fallen behind the history is replaced.
  absl::StatusOr<Wakeup> end = status;
  if (absl::IsOutOfRange(status)) end = Wakeup::kReadAgain;
  ReleasableMutexLock lock(mutex_);
  end_ = end;
  Waiters waiters = std::exchange(waiters_, {});
  lock.Unlock();
  for (auto& [key, reply] : waiters) reply(end);
}

}  // namespace troupe
