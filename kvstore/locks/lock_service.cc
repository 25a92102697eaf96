#include "kvstore/locks/lock_service.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "cluster/cluster.h"
#include "cluster/health/capacity.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_queue.h"
#include "kvstore/locks/queue_watch.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/store/recent_cache.h"
#include "kvstore/store/task_runner.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// Beyond those that wait for a change.
constexpr size_t kMaxWorkingCalls = 4096;
// A caller whose wait has ended usually calls again at once.
constexpr Duration kWatchLinger = absl::Seconds(1);
constexpr size_t kMaxReportedQueues = 16;
constexpr Duration kQueueReportPeriod = absl::Seconds(1);
constexpr Capacity kLockWaiters{.what = "waiters of a lock",
                                .of = "lock",
                                .remedy = "check whether its holder hangs, or let fewer clients wait for it",
                                .private_names = true};

Task<absl::Status> HoldWatch(std::shared_ptr<QueueWatch> watch, Executor& executor, Instant until) {
  co_await SleepUntil(executor, until);
  watch.reset();
  co_return absl::OkStatus();
}

struct CallTimes {
  CallTimes(Instant now, Duration timeout, uint32_t wait_ms)
      : deadline(now + timeout),
        read_until(now + (timeout - std::min(timeout / 10, absl::Milliseconds(100)))),
        wait_until(now + std::min(absl::Milliseconds(wait_ms), timeout - std::min(timeout / 4, absl::Seconds(1)))) {}

  Instant deadline;
  Instant read_until;  // leaves time for the answer to travel
  Instant wait_until;  // leaves time to read the queue once more
};

// The lease, a hash of the lock's name, and the request ID with its nonce.
using JoinId = std::tuple<uint64_t, size_t, std::string, uint64_t, uint64_t>;

JoinId JoinIdOf(const kv::v1::AcquireLockRequest& request) {
  return {request.lease(), std::hash<std::string>()(request.name()), request.request_id().client(),
          request.request_id().sequence(), request.request_id().nonce()};
}

// The number of entries before the lease's, or of all if it has none.
size_t PlaceOfLease(const LockQueue& queue, uint64_t lease) {
  return static_cast<size_t>(std::ranges::find(queue.entries, lease, &kv::v1::LockEntry::lease) -
                             queue.entries.begin());
}

void SetPlace(size_t ahead, const kv::v1::LockEntry& holder, kv::v1::AcquireLockResponse& response) {
  response.set_acquired(ahead == 0);
  response.set_ahead(static_cast<uint32_t>(ahead));
  *response.mutable_holder() = holder;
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

kv::v1::GrantLeaseRequest GrantOf(const kv::v1::AcquireLockRequest& request) {
  kv::v1::GrantLeaseRequest grant;
  grant.set_ttl_ms(request.lease_ttl_ms());
  grant.set_owner(request.owner());
  if (request.has_request_id()) *grant.mutable_request_id() = request.request_id();
  return grant;
}

absl::Status CheckLockAndLease(const std::string& name, uint64_t lease) {
  if (lease != 0 && lease <= kMaxLeaseId) return CheckLockName(name);
  return absl::InvalidArgumentError("a lock needs a lease: an ID that Grant returned, or a TTL from 1 s to 30 days");
}

absl::Status CheckAcquire(const kv::v1::AcquireLockRequest& request) {
  if (request.value().size() > kMaxLockValueBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a lock's value has at most ", kMaxLockValueBytes, " bytes, not ", request.value().size()));
  }
  if (request.lease_ttl_ms() == 0) return CheckLockAndLease(request.name(), request.lease());
  if (request.lease() == 0 && request.token() == 0) return CheckLockName(request.name());
  return absl::InvalidArgumentError("lease_ttl_ms asks for a new lease, so lease and token must be 0");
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

// What the write that joins a queue has done.
struct Joined {
  uint64_t lease = 0;
  // That of the entry, if this request or an earlier attempt with its ID has created it; otherwise 0.
  uint64_t own_token = 0;
  uint64_t revision = 0;  // the shard's, after the write
};

// An error after the join, for which "nothing was done" would be wrong.
absl::Status StillQueued(const kv::v1::AcquireLockRequest& request, const absl::Status& status) {
  // Clients take RESOURCE_EXHAUSTED for a refusal, but one that has not learned its lease must ask again to leave.
  const bool must_retry = request.lease_ttl_ms() != 0 && absl::IsResourceExhausted(status);
  return {must_retry ? absl::StatusCode::kUnavailable : status.code(),
          absl::StrCat(CauseOfRefusal(status), "; the lease keeps its place in the queue: call again, or Release")};
}

}  // namespace

// The tasks all run in the runner's actor.
class LockService::Calls {
 public:
  Calls(Cluster& cluster, KvService& kv, LeaseService& leases, WatchService& watch, size_t max_waiters)
      : kv_(kv),
        leases_(leases),
        watch_(watch),
        max_waiters_(max_waiters),
        reader_(cluster.system(), kv.router(), max_waiters + kMaxWorkingCalls, QueueReader::Mode::kLinearizable),
        reader_after_grant_(cluster.system(), kv.router(), kMaxWorkingCalls, QueueReader::Mode::kAfterOwnWrite),
        lingering_(cluster.system(), kMaxWaiters),
        runner_(cluster.system(), max_waiters + kMaxWorkingCalls) {}

  Task<kv::v1::AcquireLockResponse> Acquire(kv::v1::AcquireLockRequest request, CallTimes times) {
    std::shared_ptr<QueueWatch> watch = FindWatch(request.name());
    const absl::Status admitted = co_await Admit(request, watch.get(), times.deadline);
    if (!admitted.ok()) co_return AsRefusal(admitted);
    // Nobody renews a new lease before its caller has learned the ID.
    if (request.lease_ttl_ms() != 0) times.wait_until = Now();
    Joined joined;
    Instant read_at = Now();
    absl::StatusOr<QueueReader::Result> queue = co_await JoinAndRead(request, times, joined);
    if (!queue.ok()) co_return queue.status();
    request.set_lease(joined.lease);
    ReportIfLong(request.name(), (*queue)->entries.size());
    const bool has_joined_now = request.token() == 0 && joined.own_token != 0;
    if (has_joined_now && PlaceOfLease(**queue, joined.lease) >= kMaxLockQueue) {
      co_return co_await LeaveFullQueue(request, joined.own_token, times.deadline);
    }
    kv::v1::AcquireLockResponse response;
    while (true) {
      const std::vector<kv::v1::LockEntry>& entries = (*queue)->entries;
      const size_t ahead = PlaceOfLease(**queue, request.lease());
      if (ahead == kMaxEntriesRead)
        co_return StillQueued(request, absl::ResourceExhaustedError("the queue is too long to read"));
      if (ahead == entries.size() || (request.token() != 0 && entries[ahead].token() != request.token()))
        co_return PlaceLost(request);
      *response.mutable_entry() = entries[ahead];
      const bool may_share_lease = request.lease_ttl_ms() == 0 && request.has_request_id();
      response.set_joined_earlier(may_share_lease && response.entry().token() != joined.own_token);
      SetPlace(ahead, entries.front(), response);
      if (response.acquired() || Now() >= times.wait_until) co_return std::move(response);
      queue->reset();
      const QueueWatch::Goal goal{QueueWatch::Until::kFirstOrGone, response.entry().token()};
      const absl::StatusOr<QueueWatch::Wakeup> wakeup =
          co_await Wait(request.name(), watch, goal, read_at, times.wait_until);
      if (!wakeup.ok()) co_return StillQueued(request, wakeup.status());
      if (*wakeup == QueueWatch::Wakeup::kFirst) SetPlace(0, response.entry(), response);
      // "Not acquired" is safe even if it is stale, and a long queue is expensive to read.
      if (response.acquired() || Now() >= times.wait_until) co_return std::move(response);
      read_at = Now();
      queue = co_await reader_.Read(request.name(), times.read_until);
      if (!queue.ok() && Now() >= times.wait_until) co_return std::move(response);
      if (!queue.ok()) co_return StillQueued(request, queue.status());
    }
  }

  Task<kv::v1::ReleaseLockResponse> Release(kv::v1::ReleaseLockRequest request, Instant deadline) {
    if (absl::Status valid = CheckLockAndLease(request.name(), request.lease()); !valid.ok()) co_return valid;
    const absl::StatusOr<kv::v1::TxnResponse> left = co_await Call(kv_, &KvService::Txn, LeaveTxn(request), deadline);
    if (!left.ok()) co_return left.status();
    kv::v1::ReleaseLockResponse response;
    response.set_released(left->succeeded());
    co_return std::move(response);
  }

  Task<kv::v1::ObserveLockResponse> Observe(kv::v1::ObserveLockRequest request, CallTimes times) {
    if (absl::Status valid = CheckLockName(request.name()); !valid.ok()) co_return valid;
    std::shared_ptr<QueueWatch> watch = FindWatch(request.name());
    while (true) {
      const Instant read_at = Now();
      absl::StatusOr<QueueReader::Result> queue = co_await reader_.Read(request.name(), times.read_until);
      if (!queue.ok()) co_return queue.status();
      kv::v1::ObserveLockResponse response;
      QueueWatch::Goal goal{QueueWatch::Until::kLaterEntry, (*queue)->revision};
      if (const std::vector<kv::v1::LockEntry>& entries = (*queue)->entries; !entries.empty()) {
        *response.mutable_holder() = entries.front();
        response.set_waiters(static_cast<uint32_t>(entries.size() - 1));
        goal = {QueueWatch::Until::kGone, entries.front().token()};
      }
      queue->reset();
      // The last read must end in time on slow links too, where it may first wait for another.
      const Duration margin = std::min(3 * (Now() - read_at), absl::Seconds(2));
      times.wait_until = std::min(times.wait_until, times.read_until + -margin);
      if (response.holder().token() != request.known_token() || Now() >= times.wait_until) {
        co_return std::move(response);
      }
      const absl::StatusOr<QueueWatch::Wakeup> wakeup =
          co_await Wait(request.name(), watch, goal, read_at, times.wait_until);
      if (!wakeup.ok()) co_return wakeup.status();
    }
  }

  Instant Now() const { return kv_.router().executor().Now(); }
  const TaskRunner& runner() const { return runner_; }
  size_t waiters() const { return waiters_; }

 private:
  // Calls a method of a service.
  template <typename Service, typename Request, typename Response>
  Future<Response> Call(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                        const Request& request, Instant deadline) {
    auto [future, reply] = MakeFuture<Response>();
    (service.*method)(request, deadline - Now(), std::move(reply));
    return std::move(future);
  }

  // Checks the request, and gets the guard of its lease, so that the write that joins the queue is sent at once.
  Task<absl::Status> Admit(const kv::v1::AcquireLockRequest& request, const QueueWatch* watch, Instant deadline) {
    if (absl::Status valid = CheckAcquire(request); !valid.ok() || request.token() != 0) co_return valid;
    // A long queue has a watch (ReportIfLong). Most queues are short, so the others are joined without reading them.
    if (watch != nullptr && watch->length() >= kMaxLockQueue) {
      const absl::StatusOr<QueueReader::Result> queue = co_await reader_.Read(request.name(), deadline);
      if (!queue.ok()) co_return queue.status();
      const size_t length = (*queue)->entries.size();
      ReportIfLong(request.name(), length);
      if (length >= kMaxLockQueue && PlaceOfLease(**queue, LeaseOf(request)) == length)
        co_return QueueFull(request.name());
    }
    if (request.lease_ttl_ms() != 0) co_return absl::OkStatus();
    const ShardId shard = kv_.router().map().ShardOf(LockPrefix(request.name()));
    const absl::StatusOr<WriteKey> guard =
        co_await kv_.txn_writer().lease_guards().GuardFor(request.lease(), shard, deadline - Now());
    // After a split, the transaction that joins gets the child's guard.
    co_return IsSplit(guard.status()) ? absl::OkStatus() : guard.status();
  }

  // A request for a new lease may be the retry of one that has joined already.
  uint64_t LeaseOf(const kv::v1::AcquireLockRequest& request) {
    if (request.lease_ttl_ms() == 0) return request.lease();
    return leases_.IdFor(GrantOf(request), has_own_keys() ? LockPrefix(request.name()) : "");
  }
  bool has_own_keys() const { return kv_.router().routes().shared_map()->version >= kOwnKeyVersion; }

  // Gives the queue with the lease in it, unless that has left again.
  Task<QueueReader::Result> JoinAndRead(const kv::v1::AcquireLockRequest& request, CallTimes times, Joined& joined) {
    const std::optional<uint64_t> known =
        request.token() != 0 ? request.token() : waiting_joins_.Find(JoinIdOf(request));
    if (known.has_value()) {
      joined = {.lease = request.lease(), .own_token = *known};
      absl::StatusOr<QueueReader::Result> again = co_await reader_.Read(request.name(), times.read_until);
      if (!again.ok()) co_return StillQueued(request, again.status());
      co_return std::move(again);
    }
    Future<Joined> joining = Join(request, times.deadline);
    // A waiter's later polls repeat its first request, so the revision of their write may be long past.
    QueueReader& reader = request.lease_ttl_ms() != 0 ? reader_after_grant_ : reader_;
    Future<QueueReader::Result> reading = reader.Read(request.name(), times.read_until);
    const absl::StatusOr<Joined> written = co_await std::move(joining);
    if (!written.ok()) co_return AsRefusal(written.status());
    joined = *written;
    absl::StatusOr<QueueReader::Result> queue = co_await std::move(reading);
    if (queue.ok() && (*queue)->revision < joined.revision)
      queue = co_await reader_.Read(request.name(), times.read_until);
    if (!queue.ok()) co_return StillQueued(request, queue.status());
    if (request.has_request_id() && request.lease() != 0 && PlaceOfLease(**queue, request.lease()) > 0)
      waiting_joins_.Put(JoinIdOf(request), joined.own_token);
    co_return std::move(queue);
  }

  Future<Joined> Join(const kv::v1::AcquireLockRequest& request, Instant deadline) {
    if (request.lease_ttl_ms() == 0) return JoinWithLease(request, deadline);
    if (!has_own_keys()) return runner_.Start(GrantAndJoin(request, deadline), deadline);
    auto [joined, reply] = MakeFuture<Joined>();
    leases_.GrantWithKey(GrantOf(request), LockPrefix(request.name()), request.value(), deadline - Now())
        .Then([reply = std::move(reply)](const absl::StatusOr<GrantedLease>& granted) mutable {
          if (!granted.ok()) return reply(granted.status());
          reply(Joined{.lease = granted->lease, .own_token = granted->version, .revision = granted->version});
        });
    return std::move(joined);
  }

  // This writes also for a lease that is in the queue: the shard must learn the request ID, and the guard checks the
  // lease.
  Future<Joined> JoinWithLease(const kv::v1::AcquireLockRequest& request, Instant deadline) {
    auto [joined, reply] = MakeFuture<Joined>();
    kv_.Txn(JoinTxn(request), deadline - Now(),
            [lease = request.lease(), reply = std::move(reply)](absl::StatusOr<kv::v1::TxnResponse> txn) mutable {
              if (!txn.ok()) return reply(txn.status());
              const bool created = txn->succeeded() && !txn->results().empty();
              reply(Joined{lease, created ? txn->results(0).version() : 0, txn->revision()});
            });
    return std::move(joined);
  }

  // For a cluster that may still go back to the previous release, whose nodes would not delete a lease's own key.
  Task<Joined> GrantAndJoin(kv::v1::AcquireLockRequest request, Instant deadline) {
    const absl::StatusOr<kv::v1::GrantLeaseResponse> granted =
        co_await Call(leases_, &LeaseService::Grant, GrantOf(request), deadline);
    if (!granted.ok()) co_return granted.status();
    request.set_lease(granted->lease());
    // The grant has used the ID. The join needs none, since a duplicate finds the entry, or that the lease has ended.
    request.clear_request_id();
    co_return co_await JoinWithLease(request, deadline);
  }

  // Undoes a join that has made the queue too long, and gives the error for its caller.
  Task<absl::Status> LeaveFullQueue(const kv::v1::AcquireLockRequest& request, uint64_t token, Instant deadline) {
    absl::Status left;
    if (request.lease_ttl_ms() != 0) {
      kv::v1::RevokeLeaseRequest revoke;
      revoke.set_lease(request.lease());
      left = (co_await Call(leases_, &LeaseService::Revoke, revoke, deadline)).status();
    } else {
      kv::v1::ReleaseLockRequest release;
      release.set_name(request.name());
      release.set_lease(request.lease());
      release.set_token(token);
      left = (co_await Release(release, deadline)).status();
    }
    co_return left.ok() ? AsRefusal(QueueFull(request.name())) : StillQueued(request, left);
  }

  std::shared_ptr<QueueWatch> FindWatch(const std::string& name) const {
    const auto found = watches_.find(name);
    const std::shared_ptr<QueueWatch> watch = found == watches_.end() ? nullptr : found->second.lock();
    return watch == nullptr || watch->ended() ? nullptr : watch;
  }

  std::shared_ptr<QueueWatch> FindOrStartWatch(const std::string& name) {
    if (std::shared_ptr<QueueWatch> watch = FindWatch(name)) return watch;
    if (watches_.size() >= sweep_watches_at_) {
      std::erase_if(watches_, [](const auto& entry) { return entry.second.expired(); });
      sweep_watches_at_ = 2 * watches_.size();
    }
    std::shared_ptr<QueueWatch> watch = QueueWatch::Start(watch_, kv_.router().executor(), name);
    watches_[name] = watch;
    return watch;
  }

  void ReportIfLong(const std::string& name, size_t length) {
    if (!Capacity::IsNear(length, kMaxLockQueue)) return;
    kLockWaiters.Report(length, kMaxLockQueue, name);
    if (reported_.size() < kMaxReportedQueues && !reported_.contains(name)) {
      (void)runner_.Start(ReportWhileLong(name), Now() + kDefaultTimeout);
    }
  }

  // A lease keeps its place without any call, so this watches the queue.
  Task<absl::Status> ReportWhileLong(std::string name) {
    if (reported_.size() == kMaxReportedQueues || !reported_.insert(name).second) co_return absl::OkStatus();
    const std::shared_ptr<QueueWatch> watch = FindOrStartWatch(name);
    while (!watch->ended()) {
      if (const std::optional<size_t> length = watch->length()) {
        if (!Capacity::IsNear(*length, kMaxLockQueue)) break;
        kLockWaiters.Report(*length, kMaxLockQueue, name);
      }
      co_await SleepUntil(kv_.router().executor(), Now() + kQueueReportPeriod);
    }
    reported_.erase(name);
    co_return absl::OkStatus();
  }

  // As QueueWatch::Wait. The call keeps `watch` for its next wait.
  Task<QueueWatch::Wakeup> Wait(const std::string& name, std::shared_ptr<QueueWatch>& watch, QueueWatch::Goal goal,
                                Instant read_at, Instant until) {
    if (waiters_ >= max_waiters_) {
      co_return absl::ResourceExhaustedError(
          absl::StrCat(max_waiters_, " calls wait for locks on this node already; use another node, or retry later"));
    }
    ++waiters_;
    const absl::Cleanup leave = [this] { --waiters_; };
    watch = FindOrStartWatch(name);
    absl::StatusOr<QueueWatch::Wakeup> wakeup = co_await watch->Wait(goal, read_at, until);
    if (Now() >= until) {
      const Instant end = Now() + kWatchLinger;
      (void)lingering_.Start(HoldWatch(watch, kv_.router().executor(), end), end + kWatchLinger);
    }
    co_return std::move(wakeup);
  }

  KvService& kv_;
  LeaseService& leases_;
  WatchService& watch_;
  const size_t max_waiters_;
  std::atomic<size_t> waiters_ = 0;
  // The calls own the watches. Entries without one are erased when the map has doubled.
  std::map<std::string, std::weak_ptr<QueueWatch>> watches_;
  size_t sweep_watches_at_ = 0;
  std::set<std::string> reported_;  // by ReportWhileLong
  // A waiter repeats its request every few seconds. This has its `own_token`, so that waiting costs no writes.
  RecentCache<JoinId, uint64_t> waiting_joins_;
  QueueReader reader_;
  QueueReader reader_after_grant_;
  const TaskRunner lingering_;
  const TaskRunner runner_;
};

LockService::LockService(Cluster& cluster, KvService& kv, LeaseService& leases, WatchService& watch, size_t max_waiters)
    : calls_(std::make_unique<Calls>(cluster, kv, leases, watch, max_waiters)) {}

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
