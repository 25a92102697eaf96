#include "kvstore/locks/lock_service.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/locks/lock_queue.h"
#include "kvstore/locks/queue_watch.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/store/task_runner.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// Beyond those that wait for a change.
constexpr size_t kMaxWorkingCalls = 4096;

struct CallTimes {
  CallTimes(Instant now, Duration timeout, uint32_t wait_ms)
      : deadline(now + timeout),
        read_until(now + (timeout - std::min(timeout / 10, absl::Milliseconds(100)))),
        wait_until(now + std::min(absl::Milliseconds(wait_ms), timeout - std::min(timeout / 4, absl::Seconds(1)))) {}

  Instant deadline;
  Instant read_until;  // leaves time for the answer to travel
  Instant wait_until;  // leaves time to read the queue once more
};

LockQueue::const_iterator FindLease(const LockQueue& queue, uint64_t lease) {
  return std::ranges::find(queue, lease, &kv::v1::LockEntry::lease);
}

kv::v1::TxnRequest JoinTxn(const kv::v1::AcquireLockRequest& request) {
  kv::v1::TxnRequest txn;
  kv::v1::TxnRequest::Compare& absent = *txn.add_compare();
  absent.set_key(LockKey(request.name(), request.lease()));
  absent.set_version(0);
  kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
  put.set_key(absent.key());
  put.set_value(request.value());
  put.set_lease(request.lease());
  if (request.has_request_id()) *txn.mutable_request_id() = request.request_id();
  return txn;
}

kv::v1::TxnRequest LeaveTxn(const kv::v1::ReleaseLockRequest& request) {
  kv::v1::TxnRequest txn;
  kv::v1::TxnRequest::Compare& mine = *txn.add_compare();
  mine.set_key(LockKey(request.name(), request.lease()));
  mine.set_version(request.token());
  if (request.token() == 0) mine.set_relation(kv::v1::TxnRequest::Compare::NOT_EQUAL);
  txn.add_success()->mutable_delete_()->set_key(mine.key());
  return txn;
}

absl::Status QueueFull(const std::string& name) {
  return absl::ResourceExhaustedError(absl::StrCat("the queue of lock ", KeyForPeople(name), " has ", kMaxLockQueue,
                                                   " entries already; nothing was done; try again later"));
}

absl::Status PlaceLost(const kv::v1::AcquireLockRequest& request) {
  return absl::NotFoundError(absl::StrCat(
      "lease ", FormatLeaseId(request.lease()), " is no longer in the queue of lock ", KeyForPeople(request.name()),
      ": it has ended, or its key was released or overwritten; call Release, then Acquire with a live lease"));
}

// An error after the join, for which "nothing was done" would be wrong.
absl::Status StillQueued(absl::Status status) {
  return {status.code(), absl::StrCat(absl::StripSuffix(status.message(), "; nothing was done"),
                                      "; the lease keeps its place in the queue: call again, or Release")};
}

}  // namespace

// The tasks all run in the runner's actor.
class LockService::Calls {
 public:
  Calls(Cluster& cluster, KvService& kv, WatchService& watch, size_t max_waiters)
      : kv_(kv), watch_(watch), max_waiters_(max_waiters), runner_(cluster.system(), max_waiters + kMaxWorkingCalls) {}

  Task<kv::v1::AcquireLockResponse> Acquire(kv::v1::AcquireLockRequest request, CallTimes times) {
    uint64_t own_token = 0;
    absl::StatusOr<LockQueue> queue = co_await Join(request, times, own_token);
    if (!queue.ok()) co_return queue.status();
    kv::v1::AcquireLockResponse response;
    while (true) {
      const auto own = FindLease(*queue, request.lease());
      if (own == queue->end()) co_return PlaceLost(request);
      response.set_acquired(own == queue->begin());
      response.set_ahead(static_cast<uint32_t>(own - queue->begin()));
      response.set_joined_earlier(request.has_request_id() && own->token() != own_token);
      *response.mutable_entry() = *own;
      *response.mutable_holder() = queue->front();
      if (response.acquired() || Now() >= times.wait_until) co_return std::move(response);
      // The caller's own entry vanishes when its lease ends.
      LockQueue watched(own - 1, own + 1);
      const absl::Status waited = co_await Wait(request.name(), std::move(watched), times.wait_until);
      if (!waited.ok()) co_return StillQueued(waited);
      // "Not acquired" is safe even if it is stale, and a long queue is expensive to read.
      if (Now() >= times.wait_until) co_return std::move(response);
      queue = co_await ReadLockQueue(kv_.router(), request.name(), times.read_until);
      if (!queue.ok() && Now() >= times.wait_until) co_return std::move(response);
      if (!queue.ok()) co_return StillQueued(queue.status());
    }
  }

  Task<kv::v1::ReleaseLockResponse> Release(kv::v1::ReleaseLockRequest request, Instant deadline) {
    if (absl::Status valid = CheckCall(request.name(), request.lease()); !valid.ok()) co_return valid;
    const absl::StatusOr<kv::v1::TxnResponse> left = co_await Commit(LeaveTxn(request), deadline);
    if (!left.ok()) co_return left.status();
    kv::v1::ReleaseLockResponse response;
    response.set_released(left->succeeded());
    co_return std::move(response);
  }

  Task<kv::v1::ObserveLockResponse> Observe(kv::v1::ObserveLockRequest request, CallTimes times) {
    if (absl::Status valid = CheckCall(request.name()); !valid.ok()) co_return valid;
    while (true) {
      absl::StatusOr<LockQueue> queue = co_await ReadLockQueue(kv_.router(), request.name(), times.read_until);
      if (!queue.ok()) co_return queue.status();
      kv::v1::ObserveLockResponse response;
      if (!queue->empty()) {
        *response.mutable_holder() = queue->front();
        response.set_waiters(static_cast<uint32_t>(queue->size() - 1));
        queue->resize(1);
      }
      if (response.holder().token() != request.known_token() || Now() >= times.wait_until) {
        co_return std::move(response);
      }
      const absl::Status waited = co_await Wait(request.name(), *std::move(queue), times.wait_until);
      if (!waited.ok()) co_return waited;
    }
  }

  Instant Now() const { return kv_.router().executor().Now(); }
  const TaskRunner& runner() const { return runner_; }
  size_t waiters() const { return waiters_; }

 private:
  absl::Status CheckCall(const std::string& name) const {
    const absl::Status valid = CheckLockName(name);
    return valid.ok() ? kv_.router().CheckClusterVersion(kCoordinationVersion, "a lock") : valid;
  }

  absl::Status CheckCall(const std::string& name, uint64_t lease) const {
    if (lease != 0 && lease <= kMaxLeaseId) return CheckCall(name);
    return absl::InvalidArgumentError("a lock needs a lease; use an ID that Grant returned");
  }

  Future<kv::v1::TxnResponse> Commit(const kv::v1::TxnRequest& txn, Instant deadline) {
    auto [future, reply] = MakeFuture<kv::v1::TxnResponse>();
    kv_.Txn(txn, deadline - Now(), std::move(reply));
    return std::move(future);
  }

  // Gives the queue with the lease in it, unless that has left again. Sets `own_token` if this request, or an earlier
  // attempt with its ID, has created the entry.
  Task<LockQueue> Join(const kv::v1::AcquireLockRequest& request, CallTimes times, uint64_t& own_token) {
    if (absl::Status valid = CheckCall(request.name(), request.lease()); !valid.ok()) co_return AsRefusal(valid);
    if (request.value().size() > kMaxLockValueBytes) {
      co_return absl::InvalidArgumentError(
          absl::StrCat("a lock's value has at most ", kMaxLockValueBytes, " bytes, not ", request.value().size()));
    }
    absl::StatusOr<LockQueue> queue = co_await ReadLockQueue(kv_.router(), request.name(), times.deadline);
    if (!queue.ok()) co_return AsRefusal(queue.status());
    const bool was_queued = FindLease(*queue, request.lease()) != queue->end();
    if (!was_queued && queue->size() >= kMaxLockQueue) co_return AsRefusal(QueueFull(request.name()));
    // Also for a lease that is in the queue: the shard must learn the request ID, and the guard checks the lease.
    const absl::StatusOr<kv::v1::TxnResponse> joined = co_await Commit(JoinTxn(request), times.deadline);
    if (!joined.ok()) co_return AsRefusal(joined.status());
    if (joined->succeeded() && !joined->results().empty()) own_token = joined->results(0).version();
    if (was_queued && !joined->succeeded()) co_return std::move(queue);
    queue = co_await ReadLockQueue(kv_.router(), request.name(), times.read_until);
    if (!queue.ok()) co_return StillQueued(queue.status());
    co_return std::move(queue);
  }

  // Ends at `until`, or when one of the entries changes. Without entries, it ends when the queue has one.
  Task<absl::Status> Wait(std::string name, LockQueue entries, Instant until) {
    if (waiters_ >= max_waiters_) {
      co_return absl::ResourceExhaustedError(
          absl::StrCat(max_waiters_, " calls wait for locks on this node already; use another node, or retry later"));
    }
    ++waiters_;
    const absl::Cleanup leave = [this] { --waiters_; };
    QueueWatch watch(watch_, kv_.router().executor(), until);
    if (entries.empty()) watch.WatchEmptyQueue(name);
    for (const kv::v1::LockEntry& entry : entries) watch.WatchEntry(entry);
    const absl::Status changed = co_await watch.Changed();
    co_return absl::IsDeadlineExceeded(changed) ? absl::OkStatus() : changed;
  }

  KvService& kv_;
  WatchService& watch_;
  const size_t max_waiters_;
  std::atomic<size_t> waiters_ = 0;
  const TaskRunner runner_;
};

LockService::LockService(Cluster& cluster, KvService& kv, WatchService& watch, size_t max_waiters)
    : calls_(std::make_unique<Calls>(cluster, kv, watch, max_waiters)) {}

LockService::~LockService() = default;

void LockService::Acquire(const kv::v1::AcquireLockRequest& request, Duration timeout,
                          Done<kv::v1::AcquireLockResponse> done) {
  const CallTimes times(calls_->Now(), timeout, request.wait_ms());
  calls_->runner().Answer(calls_->Acquire(request, times), times.deadline, std::move(done));
}

void LockService::Release(const kv::v1::ReleaseLockRequest& request, Duration timeout,
                          Done<kv::v1::ReleaseLockResponse> done) {
  const Instant deadline = calls_->Now() + timeout;
  calls_->runner().Answer(calls_->Release(request, deadline), deadline, std::move(done));
}

void LockService::Observe(const kv::v1::ObserveLockRequest& request, Duration timeout,
                          Done<kv::v1::ObserveLockResponse> done) {
  const CallTimes times(calls_->Now(), timeout, request.wait_ms());
  calls_->runner().Answer(calls_->Observe(request, times), times.deadline, std::move(done));
}

size_t LockService::waiters() const { return calls_->waiters(); }

}  // namespace troupe
