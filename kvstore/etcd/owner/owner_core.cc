#include "kvstore/etcd/owner/owner_core.h"

#include <glog/logging.h>

#include <algorithm>

#include "cluster/health/capacity.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/leases/reaper_schedule.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/writes/proposal_queue.h"
#include "support/invariants.h"

namespace troupe::etcd {
namespace {

constexpr size_t kWritesPerBatch = 512;
constexpr size_t kExpiriesPerBatch = 1000;
// Leases that expire within one such interval share a commit.
constexpr Duration kExpiryInterval = absl::Milliseconds(100);
constexpr Duration kPauseAfterFailure = absl::Milliseconds(250);
// The rest of an urgent commit is left for the head.
constexpr size_t kMaxSmallBatchBytes = replica::kMaxUrgentBytes / 4 * 3;
constexpr Duration kClockSettlesIn = absl::Seconds(1);
constexpr Capacity kKeyspaceWrites{.what = "queued writes of a keyspace",
                                   .remedy = "send fewer etcd writes at once, or use faster disks"};

absl::Status OutcomeUnknown() { return absl::UnknownError("the write was interrupted; the outcome is not known"); }

// Such a request concerns the state of the whole keyspace between two batches, so only renewals may share its batch.
bool NeedsOwnBatch(const EtcdWrite& write) { return write.has_admin() || write.has_list_leases(); }

// The answer to a request that has had no effect. A timeout or an unknown error would tell the caller that the write
// may have been applied, and the router could not retry it.
Outcome<ListenerAnswer> RefusalFor(const absl::Status& error) {
  if (IsDiskFull(error)) return FinalError(kNoSpace());
  return absl::IsDeadlineExceeded(error) || absl::IsUnknown(error) ? NotOwner() : error;
}

}  // namespace

void OwnerCore::Add(OwnerRequest request, Reply<ListenerAnswer> reply) {
  if (resigned_) return reply(NotOwner());
  const bool renews = request.write.has_renew();
  std::deque<WaitingRequest>& queue = renews ? renewals_ : writes_;
  kKeyspaceWrites.Report(queue.size(), kMaxWaiting);
  kKeyspaceWrites.Report(waiting_bytes_, kMaxWaitingBytes);
  // The limit on bytes does not apply to renewals, or a flood of large writes would let leases expire.
  const bool too_many_bytes = !renews && waiting_bytes_ + request.bytes > kMaxWaitingBytes;
  if (queue.size() >= kMaxWaiting || too_many_bytes) return reply(kTooManyRequests());
  waiting_bytes_ += request.bytes;
  queue.push_back({std::move(request), std::move(reply)});
}

void OwnerCore::Resign() {
  resigned_ = true;
  Reject(renewals_, NotOwner());
  Reject(writes_, NotOwner());
  // A batch in progress may still finish the deletion. EndBatch calls this function again.
  if (plan_ == nullptr) deleter_(UnfinishedDeletion(head_, txn_outcome_));
}

void OwnerCore::OnClockJumped(Instant now) { fence_due_ = now + kClockSettlesIn; }

void OwnerCore::Reject(std::deque<WaitingRequest>& queue, const absl::Status& error) {
  for (WaitingRequest& request : std::exchange(queue, {})) {
    waiting_bytes_ -= request.bytes;
    request.reply(RefusalFor(error));
  }
}

bool OwnerCore::finished() const {
  return plan_ == nullptr && (resigned_ || (fenced_ && !exists() && !has_requests()));
}

Instant OwnerCore::MaintenanceDue() const {
  if (!fenced_ || holds_writes() || IsErasing(head_)) return paused_until_;
  if (!is_open()) return Instant::Never();
  // Until the fence has extended the leases, a jump of the clock could make them expire early.
  if (fence_due_ != Instant::Never()) return fence_due_;
  if (NeedsPurge(head_, purge_below_)) return paused_until_;
  const Instant expiry = expiries_.empty() ? Instant::Never() : expiries_.begin()->first;
  return std::max(paused_until_, std::min({expiry, compaction_due_, next_purge_due_}));
}

Instant OwnerCore::NextDue() const {
  if (plan_ != nullptr || resigned_) return Instant::Never();
  const Instant writes_due = writes_.empty() || holds_writes() ? Instant::Never() : large_writes_due_;
  return std::min(MaintenanceDue(), writes_due);
}

bool OwnerCore::CanRenew() const {
  if (!holds_writes()) return !renewals_.empty();
  // The next stage of a deletion may be paused. Meanwhile, all leases but its own can be renewed.
  return !needs_adoption_ && std::ranges::any_of(renewals_, [this](const WaitingRequest& request) {
    return request.write.renew() != head_.staged().lease();
  });
}

bool OwnerCore::CanWrite(Instant now) const {
  return !holds_writes() && std::ranges::any_of(writes_, [&](const WaitingRequest& request) {
    return now >= large_writes_due_ || request.weight() <= kMaxSmallBatchBytes;
  });
}

std::shared_ptr<const BatchPlan> OwnerCore::Begin(Instant now) {
  if (plan_ != nullptr || resigned_) return nullptr;
  if (fence_due_ <= now) {
    fence_due_ = Instant::Never();
    fenced_ = false;
  }
  SchedulePurge(now);
  const bool maintenance_due = MaintenanceDue() <= now;
  const bool can_write = CanWrite(now);
  if (!maintenance_due && !can_write && !CanRenew()) return nullptr;

  plan_ = std::make_shared<BatchPlan>();
  took_small_writes_ = false;
  if (!fenced_) {
    plan_->kind = BatchPlan::Kind::kFence;
    TakeRenewals();
    return plan_;
  }

  // Writes and maintenance take turns, so that neither can starve the other.
  const bool maintains = maintenance_due && (!can_write || !maintained_last_);
  maintained_last_ = maintains;
  plan_->kind = maintains ? BatchPlan::Kind::kMaintenance : BatchPlan::Kind::kRequests;
  plan_->head = head_;
  plan_->head_version = head_version_;
  if (maintains) {
    TakeRenewals();
    PlanMaintenance(now);
  } else if (now < large_writes_due_) {
    TakeRenewalsOrSmallWrites(can_write);
  } else {
    TakeRenewals();
    TakeWrites();
  }
  return plan_;
}

// The evaluation finds all other maintenance in the head.
void OwnerCore::PlanMaintenance(Instant now) {
  plan_->purge_below = purge_below_;
  for (const auto& [time, lease] : expiries_) {
    if (time > now || plan_->due_leases.size() == kExpiriesPerBatch) break;
    plan_->due_leases.push_back(lease);
  }
}

// The caller removes the request from its queue.
void OwnerCore::Take(WaitingRequest& request) {
  waiting_bytes_ -= request.bytes;
  // A write whose caller has given up must not take effect later.
  if (!request.reply.awaited()) return;
  if (!request.tallies.empty()) plan_->tallies[taken_.size()] = request.tallies;
  plan_->requests.push_back(std::move(request.write));
  taken_.push_back(std::move(request));
}

void OwnerCore::TakeRenewals() {
  if (needs_adoption_) return;
  while (!renewals_.empty() && taken_.size() < kMaxWaiting) {
    Take(renewals_.front());
    renewals_.pop_front();
  }
}

void OwnerCore::TakeWrites() {
  const size_t limit = retried_writes_.value_or(kWritesPerBatch);
  retried_writes_.reset();
  for (size_t count = 0; count < limit && !writes_.empty() && !holds_writes(); ++count) {
    const bool alone = NeedsOwnBatch(writes_.front().write);
    if (alone && count > 0) return;
    Take(writes_.front());
    writes_.pop_front();
    if (alone) return;
  }
}

// A paced shard accepts a commit that is small, or that only renews leases. Renewals and small writes together might be
// neither, so they take turns.
void OwnerCore::TakeRenewalsOrSmallWrites(bool can_write) {
  const bool renews = !renewals_.empty() && (!can_write || !renewed_last_);
  renewed_last_ = renews;
  if (renews) {
    TakeRenewals();
  } else {
    TakeSmallWrites();
  }
}

// Small writes overtake the large ones, which keep their places in the queue.
void OwnerCore::TakeSmallWrites() {
  took_small_writes_ = true;
  size_t bytes = 0;
  for (auto request = writes_.begin(); request != writes_.end();) {
    if (request->weight() > kMaxSmallBatchBytes) {
      ++request;
      continue;
    }
    const bool alone = NeedsOwnBatch(request->write);
    bytes += request->weight();
    if (bytes > kMaxSmallBatchBytes || (alone && !taken_.empty())) return;
    Take(*request);
    request = writes_.erase(request);
    if (alone) return;
  }
}

void OwnerCore::Succeed(BatchResult result, uint64_t head_version, Instant now) {
  if (Invariants::enabled()) CheckResult(result);
  UpdateHead(result, head_version, now);
  UpdateExpiries(result, now);
  if (result.finished_deletion.has_value()) AnswerDeleter(*result.finished_deletion);
  for (size_t i = 0; i < taken_.size(); ++i) AnswerRequest(i, result.requests[i]);
  EndBatch(std::move(result.tallies));
}

void OwnerCore::UpdateHead(BatchResult& result, uint64_t head_version, Instant now) {
  const bool fence = plan_->kind == BatchPlan::Kind::kFence;
  const bool existed = exists();
  const bool new_incarnation = head_.incarnation() != result.writes.head.incarnation();
  // A keyspace that was just opened has leases which were never loaded, and would never expire without another fence.
  // A keyspace that this batch has created has no such leases.
  const bool must_load_leases = !fence && existed && new_incarnation;
  fenced_ = !must_load_leases;
  head_ = std::move(result.writes.head);
  head_version_ = result.deletes_head ? 0 : head_version;
  needs_adoption_ = result.needs_adoption;
  compaction_due_ = now + result.until_compaction;
  if (new_incarnation) {
    // The scheduled purge names a revision of another history.
    purge_below_ = head_.purge_floor();
    next_purge_due_ = Instant::Never();
  }
  if (fence) inherited_.OnFenced(head_);
}

void OwnerCore::UpdateExpiries(const BatchResult& result, Instant now) {
  if (plan_->kind != BatchPlan::Kind::kFence) {
    for (const auto& [lease, delay] : result.leases) ScheduleExpiry(lease, delay, now);
    return;
  }
  // A fence has loaded all leases. Their holders may have been unable to renew them, and get a grace period to do so.
  expiry_of_.clear();
  expiries_.clear();
  for (const auto& [lease, delay] : result.leases) {
    ScheduleExpiry(lease, std::max(*delay, leases::ReaperSchedule::kGracePeriod), now);
  }
}

void OwnerCore::AnswerDeleter(const EtcdOutcome& deletion) {
  inherited_.OnFinished(deletion);
  EtcdWriteResult deleted;
  *deleted.mutable_outcome() = std::exchange(txn_outcome_, std::nullopt).value_or(deletion);
  deleted.mutable_head()->set_revision(head_.revision());
  Answer(deleter_, std::move(deleted));
}

void OwnerCore::AnswerRequest(size_t index, RequestResult& result) {
  std::optional<absl::StatusOr<EtcdWriteResult>>& answer = result.answer;
  if (!answer.has_value()) return;  // The request was deferred, and EndBatch queues it again.
  const EtcdWrite& request = plan_->requests[index];
  Reply<ListenerAnswer>& reply = taken_[index].reply;
  if (request.has_await_deletion()) answer = inherited_.ResultFor(request.await_deletion());
  if (result.staged) {
    // Nobody can read the deletion's revision until the last stage publishes it, so the caller must wait for that.
    deleter_ = std::move(reply);
    txn_outcome_ = request.has_txn() ? std::optional((*answer)->outcome()) : std::nullopt;
  } else if (!answer->ok()) {
    reply(FinalError(answer->status()));
  } else {
    if (request.has_list_leases()) {
      for (const auto& [time, lease] : expiries_) (*answer)->add_leases(lease);
    }
    Answer(reply, **std::move(answer));
  }
}

void OwnerCore::Answer(Reply<ListenerAnswer>& reply, EtcdWriteResult result) const {
  result.mutable_head()->set_id(head_.id());
  result.mutable_head()->set_incarnation(head_.incarnation());
  result.set_term(term_);
  EtcdAnswer answer;
  *answer.mutable_written() = std::move(result);
  reply(ListenerAnswer{answer.SerializeAsString()});
}

void OwnerCore::Fail(const absl::Status& error, const BatchResult* attempted, Instant now) {
  if (attempted != nullptr) {
    if (Invariants::enabled()) {
      CHECK_EQ(attempted->requests.size(), taken_.size());
    }
    // A fence has no writes to postpone, and would be repeated without a pause.
    if (plan_->kind != BatchPlan::Kind::kFence && replica::IsReturnedByPacing(error)) {
      return PostponeLargeWrites(error, *attempted, now);
    }
    if (IsDiskFull(error) && std::ranges::any_of(attempted->requests, &RequestResult::adds_data)) {
      return RepeatWithoutAddingData(error, *attempted);
    }
    if (absl::IsResourceExhausted(error) && !plan_->OnlyRenews()) return RepeatRenewalsAlone(error, now);
  }
  FailAllRequests(error, attempted, now);
}

void OwnerCore::PostponeLargeWrites(const absl::Status& error, const BatchResult& attempted, Instant now) {
  const Instant retry = now + kPauseAfterFailure;
  if (plan_->kind == BatchPlan::Kind::kMaintenance) {
    paused_until_ = retry;
  } else {
    large_writes_due_ = retry;
  }
  renewed_last_ = false;  // The renewals of this batch have been delayed already, so they get the first turn.
  for (size_t i = 0; i < taken_.size(); ++i) {
    WaitingRequest& request = taken_[i];
    if (plan_->requests[i].has_renew()) continue;
    // Doubling ensures that a batch which seemed small is not repeated for ever, as when its head is large.
    const size_t doubled = took_small_writes_ ? 2 * request.weight() : 0;
    request.commit_bytes = std::max({attempted.requests[i].commit_bytes, request.commit_bytes, doubled});
    // A large write that would time out is refused now. After a timeout, the caller would not know that nothing was
    // done.
    if (request.weight() > kMaxSmallBatchBytes && replica::IsNearDeadline(request.reply, retry)) request.reply(error);
  }
  EndBatch();
}

// A full disk still accepts deletions and renewals. They must not fail because they shared a commit with a put.
void OwnerCore::RepeatWithoutAddingData(const absl::Status& error, const BatchResult& attempted) {
  retried_writes_ = 0;
  for (size_t i = 0; i < taken_.size(); ++i) {
    if (attempted.requests[i].adds_data) taken_[i].reply(RefusalFor(error));
    if (taken_[i].reply.asked() && !plan_->requests[i].has_renew()) ++*retried_writes_;
  }
  EndBatch();
}

// A shard that refuses other writes, as when it has lost data files, still accepts a commit that only renews leases.
void OwnerCore::RepeatRenewalsAlone(const absl::Status& error, Instant now) {
  for (size_t i = 0; i < taken_.size(); ++i) {
    if (plan_->requests[i].has_renew()) {
      retried_writes_ = 0;
    } else {
      taken_[i].reply(RefusalFor(error));
    }
  }
  if (plan_->kind == BatchPlan::Kind::kMaintenance) paused_until_ = now + kPauseAfterFailure;
  EndBatch();
}

void OwnerCore::FailAllRequests(const absl::Status& error, const BatchResult* attempted, Instant now) {
  // Only these two codes promise that a commit has had no effect.
  const bool may_land = attempted != nullptr && !absl::IsUnavailable(error) && !absl::IsResourceExhausted(error);
  for (size_t i = 0; i < taken_.size(); ++i) {
    Reply<ListenerAnswer>& reply = taken_[i].reply;
    if (!may_land) {
      reply(RefusalFor(error));
    } else if (attempted->requests[i].answer.has_value()) {
      reply(OutcomeUnknown());
    } else {
      reply(RefusalFor(NotOwner()));  // The request was deferred, so the caller may retry it.
    }
  }
  // The stored head may differ from `head_`, through this commit or another owner's. The deletion may then have been
  // finished without this owner's knowledge, so its caller must ask again (inherited_deletion.h).
  if (may_land || absl::IsUnavailable(error)) {
    fenced_ = false;
    deleter_(UnfinishedDeletion(head_, txn_outcome_));
  }
  if (plan_->kind == BatchPlan::Kind::kFence) {
    // No request can be served without a fence, and one that kept waiting would start the next fence without a pause.
    Reject(writes_, error);
    // Renewals that came too late for a refused fence get the next one, which the shard may accept because of them.
    const bool refused_by_shard = attempted != nullptr && absl::IsResourceExhausted(error);
    if (!refused_by_shard) Reject(renewals_, error);
  }
  // The owner's own work is still due, and would otherwise be retried in a busy loop.
  if (plan_->kind != BatchPlan::Kind::kRequests) paused_until_ = now + kPauseAfterFailure;
  EndBatch();
}

void OwnerCore::EndBatch(std::map<size_t, PastTallies> tallies) {
  // The loop runs backwards, so that the requests which return to the front keep their order.
  for (; !taken_.empty(); taken_.pop_back()) {
    const size_t index = taken_.size() - 1;
    WaitingRequest& request = taken_[index];
    if (!request.reply.asked()) continue;
    request.write = std::move(plan_->requests[index]);
    waiting_bytes_ += request.bytes;
    std::deque<WaitingRequest>& queue = request.write.has_renew() ? renewals_ : writes_;
    if (const auto measured = tallies.extract(index)) {
      request.tallies = std::move(measured.mapped());
      queue.push_back(std::move(request));
    } else {
      queue.push_front(std::move(request));
    }
  }
  plan_ = nullptr;
  // A resigned owner begins no further batch, so the requests that were just queued again must be refused.
  if (resigned_) Resign();
}

void OwnerCore::ScheduleExpiry(int64_t lease, std::optional<Duration> delay, Instant now) {
  if (const auto known = expiry_of_.extract(lease)) expiries_.erase({known.mapped(), lease});
  if (!delay.has_value()) return;
  const Instant time = Instant() + absl::Ceil(now - Instant() + *delay, kExpiryInterval);
  expiry_of_.emplace(lease, time);
  expiries_.emplace(time, lease);
}

// One compaction waits at a time, so that frequent ones cannot put the purge off.
void OwnerCore::SchedulePurge(Instant now) {
  if (next_purge_due_ <= now) {
    purge_below_ = next_purge_below_;
    next_purge_due_ = Instant::Never();
  }
  if (next_purge_due_ == Instant::Never() && head_.compacted() > purge_below_) {
    next_purge_below_ = head_.compacted();
    next_purge_due_ = now + purge_delay_;
  }
}

void OwnerCore::CheckInvariants() const {
  CHECK_EQ(taken_.size(), plan_ == nullptr ? 0 : plan_->requests.size());
  CHECK(!resigned_ || !has_requests());
  CHECK(!has_requests() || plan_ != nullptr || NextDue() != Instant::Never()) << "a waiting request gets a batch";
  CHECK_EQ(expiries_.size(), expiry_of_.size());
  if (renewals_.size() + writes_.size() > Invariants::kMaxRecounted) return;
  size_t bytes = 0;
  for (const WaitingRequest& request : renewals_) bytes += request.bytes;
  for (const WaitingRequest& request : writes_) bytes += request.bytes;
  CHECK_EQ(waiting_bytes_, bytes);
}

void OwnerCore::CheckResult(const BatchResult& result) const {
  CHECK(plan_ != nullptr) << "a batch ends only once";
  CHECK_EQ(result.requests.size(), taken_.size());
  CHECK(std::ranges::is_partitioned(plan_->requests, &EtcdWrite::has_renew)) << "renewals come first";
  if (plan_->kind == BatchPlan::Kind::kFence) {
    CHECK(plan_->OnlyRenews());
    for (const auto& [lease, delay] : result.leases) CHECK(delay.has_value()) << "a fence ends no lease";
  }
  CheckNextHead(result.writes.head);
}

void OwnerCore::CheckNextHead(const EtcdHead& next) const {
  if (next.closed() != EtcdHead::OPEN) return;
  CHECK_LE(next.compacted(), next.revision());
  if (!is_open() || next.incarnation() != head_.incarnation()) return;
  CHECK_GE(next.revision(), head_.revision());
  CHECK_GE(next.compacted(), head_.compacted());
}

}  // namespace troupe::etcd
