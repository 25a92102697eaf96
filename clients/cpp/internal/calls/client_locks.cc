#include "clients/cpp/internal/calls/client_locks.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/internal/calls/client_leases.h"
#include "clients/cpp/internal/calls/request_wire.h"
#include "clients/cpp/lease_api.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"
#include "troupe/kv/v1/coordination.grpc.pb.h"

namespace troupe {
namespace {

// A frozen node is noticed only when a poll is overdue, so this bounds how long it can delay a handover.
constexpr absl::Duration kLockPoll = absl::Seconds(3);
constexpr size_t kMaxOrphanedPlaces = 1024;

using LeaseServiceStub = kv::v1::LeaseService::Stub;
using LockStub = kv::v1::LockService::Stub;

absl::Duration NextPoll(absl::Time until) { return std::clamp(until - absl::Now(), absl::ZeroDuration(), kLockPoll); }
uint32_t MillisUntil(absl::Time time) { return static_cast<uint32_t>(ToMillis(time - absl::Now())); }

LockApi::Entry LockEntryFromWire(std::string_view name, const kv::v1::LockEntry& wire) {
  return {std::string(name), wire.key(), wire.token(), wire.lease(), wire.value()};
}

absl::StatusOr<bool> ReleaseLockEntry(RetryingCalls& calls, const LockApi::Entry& entry, absl::Duration timeout,
                                      const std::stop_token& cancel) {
  kv::v1::ReleaseLockRequest request;
  request.set_name(entry.name);
  request.set_lease(entry.lease);
  request.set_token(entry.token);
  const auto response = calls.Call(&LockStub::Release, request, {.timeout = timeout, .writes = true}, cancel);
  if (!response.ok()) return response.status();
  return response->released();
}

absl::Status WithMessage(const absl::Status& base, const std::string& message) {
  absl::Status status(base.code(), message);
  // Copying a Cord would need another Abseil library.
  base.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) {
    status.SetPayload(url, absl::Cord(std::string(payload)));
  });
  return status;
}

// Completing the request under its ID gives the lease's ID, and keeps a delayed copy from joining afterwards. It cannot
// be cancelled, because it may follow a cancellation.
absl::Status LeaveUnansweredJoin(RetryingCalls& calls, const kv::v1::AcquireLockRequest& join, absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  const auto joined = calls.Call(&LockStub::Acquire, join, {.timeout = timeout, .writes = true}, std::stop_token());
  if (!joined.ok()) return absl::IsNotFound(joined.status()) ? absl::OkStatus() : joined.status();
  kv::v1::RevokeLeaseRequest revoke;
  revoke.set_lease(joined->entry().lease());
  return calls
      .Call(&LeaseServiceStub::Revoke, revoke, {.timeout = deadline - absl::Now(), .writes = true}, std::stop_token())
      .status();
}

absl::Status GaveUpWaiting(const LockApi::Entry& holder, absl::Duration wait) {
  return absl::DeadlineExceededError(absl::StrCat("lock ", KeyForPeople(holder.name), " is still held by lease ",
                                                  FormatLeaseId(holder.lease), " after ", absl::FormatDuration(wait)));
}

class LockAcquisition {
 public:
  LockAcquisition(RetryingCalls& calls, WriteIds& ids, LockStay stay, const LockOptions& options)
      : calls_(calls), ids_(ids), options_(options), stay_(std::move(stay)) {
    request_.set_name(stay_.name);
    request_.set_lease(stay_.lease);
    request_.set_value(stay_.value);
  }

  // Unless it acquires the lock, it leaves the queue. The wait and the timeout for joining count from `start`.
  absl::StatusOr<LockApi::Attempt> Run(absl::Time start, const std::stop_token& cancel) {
    if (cancel.stop_requested()) return absl::CancelledError("cancelled");
    absl::Status status = Join(start + options_.timeout, cancel);
    if (holder_if_in_use_.has_value()) return LockApi::Attempt{false, *holder_if_in_use_};
    // A node can also fail with UNAVAILABLE after the lease has joined.
    if (!status.ok() && !(sent_ && (OutcomeUnknown(status) || IsRetryable(status)))) return status;
    if (status.ok()) status = AwaitTurn(start + options_.wait, cancel);
    if (absl::IsNotFound(status)) return status;  // the place has ended with the lease
    if (status.ok() && last_->acquired) return LockApi::Attempt{true, last_->entry};

    if (const absl::Status left = Leave(); !left.ok()) return StillQueued(status, left);
    if (!status.ok()) return status;
    return LockApi::Attempt{false, last_->holder};
  }

  // Waits with an entry that is in the queue already, and stays there.
  absl::StatusOr<LockApi::Entry> Await(const LockApi::Place& place, const std::stop_token& cancel) {
    if (cancel.stop_requested()) return absl::CancelledError("cancelled");
    request_.set_token(stay_.token);
    last_ = {place.acquired, place.entry, place.holder, place.ahead};
    if (absl::Status status = AwaitTurn(absl::Now() + options_.wait, cancel); !status.ok()) return status;
    if (!last_->acquired) return GaveUpWaiting(last_->holder, options_.wait);
    return last_->entry;
  }

  // It cannot be cancelled, because it follows a cancellation.
  absl::Status Leave() {
    const absl::Time deadline = absl::Now() + options_.timeout;
    const std::shared_ptr<const WriteIds::Id> unanswered_id = stay_.id;
    // An unanswered request could join after the release. Completing it makes it a duplicate, and gives the token.
    absl::Status status = stay_.token == 0 ? Poll(absl::ZeroDuration(), options_.timeout, {}) : absl::OkStatus();
    if (lease_in_use() && stay_.id != unanswered_id) {
      // No later attempt can tell whose place that is either, so this stay is no orphan.
      return absl::UnknownError(
          "the lease has a place in the lock's queue, which an unanswered request may have taken");
    }
    if (absl::IsNotFound(status)) return absl::OkStatus();
    const LockApi::Entry place{.name = stay_.name, .token = stay_.token, .lease = stay_.lease};
    if (status.ok()) status = ReleaseLockEntry(calls_, place, deadline - absl::Now(), {}).status();
    orphaned_ = !status.ok();
    return status;
  }

  // Whether another acquisition under the same lease has the place in the queue.
  bool lease_in_use() const { return holder_if_in_use_.has_value(); }
  // Whether it has failed to leave, and can try again.
  bool orphaned() const { return orphaned_; }
  const LockStay& stay() const { return stay_; }

 private:
  struct Answer {
    bool acquired = false;
    LockApi::Entry entry;
    LockApi::Entry holder;
    uint32_t ahead = 0;
  };

  LockApi::Entry EntryOf(const kv::v1::LockEntry& wire) const { return LockEntryFromWire(request_.name(), wire); }

  // NOT_FOUND from a node means that the lease has ended, or that another of its users has left the place during the
  // poll. Under the same ID, the shard would only repeat that it has not joined.
  absl::Status Join(absl::Time deadline, const std::stop_token& cancel) {
    kv::v1::DescribeLeaseRequest describe;
    describe.set_lease(stay_.lease);
    while (true) {
      absl::Status status = Poll(absl::ZeroDuration(), deadline - absl::Now(), cancel);
      if (!absl::IsNotFound(status) || lease_in_use()) return status;
      sent_ = false;
      const auto lease =
          calls_.Call(&LeaseServiceStub::Describe, describe, {.timeout = deadline - absl::Now()}, cancel);
      if (!lease.ok()) return lease.status();
      stay_.id = ids_.Take();
    }
  }

  absl::Status Poll(absl::Duration hold, absl::Duration timeout, const std::stop_token& cancel) {
    const absl::Time until = absl::Now() + hold;
    kv::v1::AcquireLockResponse response;
    const auto acquire = [&](const Connection& connection, grpc::ClientContext* context) {
      sent_ = true;
      stay_.id->Fill(*request_.mutable_request_id());
      request_.set_wait_ms(MillisUntil(until));
      return LockStub(connection.channel).Acquire(context, request_, &response);
    };
    const bool joined = last_.has_value();
    const auto run = [&](absl::Duration left_to_hold, absl::Duration left) {
      return calls_.Run(acquire, {.timeout = left, .hold = left_to_hold, .writes = !joined, .persistent = joined},
                        cancel);
    };
    absl::Status status = run(hold, timeout);
    // A copy of the client has used the ID. A place that the lease has already stays, and keeps its token.
    for (absl::Time now = absl::Now(); IsIdInUse(status) && now < until + timeout; now = absl::Now()) {
      stay_.id = ids_.Replace(*stay_.id);
      status = run(std::max(until - now, absl::ZeroDuration()), until + timeout - std::max(until, now));
    }
    if (!status.ok()) return status;
    const uint64_t token = response.entry().token();
    if (token != stay_.token && response.joined_earlier()) {
      holder_if_in_use_ = EntryOf(response.holder());
      return absl::NotFoundError(
          absl::StrCat("lease ", FormatLeaseId(request_.lease()), " has lost its place in the queue of lock ",
                       KeyForPeople(request_.name()), ", and another user of the lease has taken one"));
    }
    stay_.token = token;
    last_ = {response.acquired(), EntryOf(response.entry()), EntryOf(response.holder()), response.ahead()};
    return status;
  }

  // Also returns OK when the time is up.
  absl::Status AwaitTurn(absl::Time give_up, const std::stop_token& cancel) {
    std::optional<std::pair<uint64_t, uint32_t>> reported;
    for (RetryBackoff backoff; !last_->acquired && absl::Now() < give_up;) {
      const std::pair place(last_->holder.token, last_->ahead);
      if (options_.on_wait != nullptr && std::exchange(reported, place) != place) {
        options_.on_wait(last_->holder, last_->ahead);
      }
      absl::Status status = Poll(NextPoll(give_up), std::min(options_.timeout, kDefaultTimeout), cancel);
      if (status.ok()) continue;
      if (!IsRetryable(status) || absl::Now() >= give_up) return status;
      if (!PauseUnlessCancelled(backoff.PauseAfter(status), cancel)) return absl::CancelledError("cancelled");
    }
    return absl::OkStatus();
  }

  absl::Status StillQueued(const absl::Status& cause, const absl::Status& left) const {
    const absl::Status& base = cause.ok() ? left : cause;
    return WithMessage(base, absl::StrCat(cause.ok() ? "the lock is taken" : cause.message(), "; lease ",
                                          FormatLeaseId(request_.lease()), " may still be in the queue (",
                                          left.message(), "), so unlock or revoke it"));
  }

  RetryingCalls& calls_;
  WriteIds& ids_;
  const LockOptions& options_;
  LockStay stay_;
  kv::v1::AcquireLockRequest request_;
  std::optional<Answer> last_;
  std::optional<LockApi::Entry> holder_if_in_use_;
  bool sent_ = false;  // whether a request may have joined the queue
  bool orphaned_ = false;
};

}  // namespace

absl::StatusOr<LockApi::Attempt> ClientLocks::Acquire(std::string_view name, uint64_t lease, const LockOptions& options,
                                                      bool& lease_in_use) {
  const CancelScope scope(calls_, options.cancel);
  const absl::Time start = absl::Now();
  while (std::optional<LockStay> orphan = TakeOrphan(name, lease)) {
    LockAcquisition earlier(calls_, ids_, *std::move(orphan), options);
    if (absl::Status left = earlier.Leave(); !left.ok()) {
      if (earlier.orphaned()) NoteOrphan(earlier.stay());
      return left;
    }
  }
  LockAcquisition acquisition(calls_, ids_, {std::string(name), lease, options.value, ids_.Take()}, options);
  absl::StatusOr<Attempt> attempt = acquisition.Run(start, scope.token());
  lease_in_use = acquisition.lease_in_use();
  if (acquisition.orphaned()) NoteOrphan(acquisition.stay());
  return attempt;
}

void ClientLocks::NoteOrphan(LockStay orphan) {
  const MutexLock lock(mutex_);
  orphans_.push_back(std::move(orphan));
  if (orphans_.size() > kMaxOrphanedPlaces) orphans_.pop_front();
}

std::optional<LockStay> ClientLocks::TakeOrphan(std::string_view name, uint64_t lease) {
  const MutexLock lock(mutex_);
  const auto found =
      std::ranges::find_if(orphans_, [&](const LockStay& each) { return each.name == name && each.lease == lease; });
  if (found == orphans_.end()) return std::nullopt;
  LockStay orphan = std::move(*found);
  orphans_.erase(found);
  return orphan;
}

absl::StatusOr<LockApi::Entry> ClientLocks::Lock(std::string_view name, uint64_t lease, const LockOptions& options) {
  bool lease_in_use = false;
  absl::StatusOr<Attempt> attempt = Acquire(name, lease, options, lease_in_use);
  if (!attempt.ok()) return attempt.status();
  if (attempt->acquired) return std::move(attempt->holder);
  if (lease_in_use) {
    return absl::AlreadyExistsError(absl::StrCat("lease ", FormatLeaseId(lease), " already holds or awaits lock ",
                                                 KeyForPeople(name),
                                                 ", maybe from an attempt whose answer was lost; unlock that first, or "
                                                 "give each competing thread its own lease"));
  }
  return GaveUpWaiting(attempt->holder, options.wait);
}

absl::StatusOr<LockApi::Attempt> ClientLocks::TryLock(std::string_view name, uint64_t lease, std::string_view value,
                                                      absl::Duration timeout) {
  const LockOptions options{.value = std::string(value), .wait = absl::ZeroDuration(), .timeout = timeout};
  bool lease_in_use = false;
  return Acquire(name, lease, options, lease_in_use);
}

absl::StatusOr<LockApi::Place> ClientLocks::Join(std::string_view name, absl::Duration ttl, std::string_view value,
                                                 absl::Duration timeout) {
  kv::v1::AcquireLockRequest request;
  request.set_name(name.data(), name.size());
  request.set_value(value.data(), value.size());
  request.set_lease_ttl_ms(ToMillis(ttl));
  kv::v1::AcquireLockResponse response;
  const auto join = [&](const Connection& connection, grpc::ClientContext* context, const WriteIds::Id& id,
                        LeaseApi::Lease& granted) {
    id.Fill(*request.mutable_request_id());
    grpc::Status status = LockStub(connection.channel).Acquire(context, request, &response);
    granted.id = response.entry().lease();
    granted.ttl = absl::Milliseconds(request.lease_ttl_ms());
    return status;
  };
  const auto leave = [&](const absl::Status& error) {
    const absl::Status left = LeaveUnansweredJoin(calls_, request, timeout);
    if (left.ok()) return error;
    return WithMessage(error,
                       absl::StrCat(CauseOfRefusal(error), "; a lease may be in the lock's queue until it expires in ",
                                    absl::FormatDuration(ttl)));
  };
  const absl::StatusOr<LeaseApi::Lease> lease = ClientLeases(calls_, ids_).GrantBy(join, timeout, leave);
  if (!lease.ok()) return lease.status();
  return Place{*lease, LockEntryFromWire(name, response.entry()), LockEntryFromWire(name, response.holder()),
               response.acquired(), response.ahead()};
}

absl::StatusOr<LockApi::Entry> ClientLocks::Await(const Place& place, const LockOptions& options) {
  const CancelScope scope(calls_, options.cancel);
  LockStay stay{.name = place.entry.name, .lease = place.lease.id, .id = ids_.Take(), .token = place.entry.token};
  return LockAcquisition(calls_, ids_, std::move(stay), options).Await(place, scope.token());
}

absl::StatusOr<bool> ClientLocks::Unlock(const Entry& entry, absl::Duration timeout) {
  return ReleaseLockEntry(calls_, entry, timeout, calls_.CancelToken());
}

absl::StatusOr<LockApi::State> ClientLocks::Observe(std::string_view name, uint64_t known_token, absl::Duration wait,
                                                    absl::Duration timeout, const std::stop_token& cancel) {
  const CancelScope scope(calls_, cancel);
  const absl::Time give_up = absl::Now() + wait;
  kv::v1::ObserveLockRequest request;
  request.set_name(name.data(), name.size());
  request.set_known_token(known_token);
  for (bool answered = false;; answered = true) {
    const absl::Duration hold = NextPoll(give_up);
    const absl::Time until = absl::Now() + hold;
    kv::v1::ObserveLockResponse response;
    const auto observe = [&](const Connection& connection, grpc::ClientContext* context) {
      request.set_wait_ms(MillisUntil(until));
      return LockStub(connection.channel).Observe(context, request, &response);
    };
    absl::Status status =
        calls_.Run(observe, {.timeout = timeout, .hold = hold, .persistent = answered}, scope.token());
    if (!status.ok()) return status;
    if (response.holder().token() == known_token && absl::Now() < give_up) continue;
    State state{.holder = std::nullopt, .waiters = response.waiters()};
    if (response.has_holder()) state.holder = LockEntryFromWire(name, response.holder());
    return state;
  }
}

}  // namespace troupe
