#include "kvstore/etcd/owner/owner_batch.h"

#include <algorithm>
#include <map>

#include "actor/base/random.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/etcd/owner/keyspace_lifecycle.h"
#include "kvstore/etcd/owner/lease_permission.h"
#include "kvstore/etcd/owner/lease_takeovers.h"
#include "kvstore/keyspace/revision_floor.h"

namespace troupe::etcd {
namespace {

// The TTL that etcd reports for a lease that does not exist.
constexpr int64_t kTtlOfUnknownLease = -1;

// Such an error ends the whole batch. Any other is the answer to one request.
bool IsStoreFailure(const absl::Status& status) {
  return (absl::IsUnavailable(status) || absl::IsDataLoss(status)) && !IsEtcdError(status) && !IsDeferred(status);
}

// Evaluates one plan against the local state. All changes collect in the result, where later requests see them.
class BatchEvaluation {
 public:
  BatchEvaluation(const BatchPlan& plan, const BatchEnv& env)
      : plan_(plan), env_(env), result_{.writes = {.head = plan.head}, .head_version = plan.head_version} {}

  absl::StatusOr<BatchResult> Run() && {
    result_.only_renews = plan_.OnlyRenews();
    result_.requests.resize(plan_.requests.size());
    absl::Status status = plan_.kind == BatchPlan::Kind::kFence ? Fence() : ServeAndMaintain();
    if (IsStoreFailure(status)) return status;
    // Rows that were dropped or changed meanwhile prove nothing, not even that they are malformed. So this check comes
    // before any other error is reported.
    if (absl::Status unchanged = CheckHeadVersion(); !unchanged.ok()) return unchanged;
    // Deferred maintenance is left for a later batch, and the work before it is committed.
    if (!status.ok() && !IsDeferred(status)) return status;

    if (!existed_ && !writes_.changed) {
      // Nothing has created the keyspace, so the owner must not keep the head that was prepared for it.
      head_ = DeletedHead(head_.first_revision());
    } else if (head_.closed() == EtcdHead::OPEN) {
      result_.until_compaction = UntilCompaction();
      result_.needs_adoption = head_.cluster_id() != env_.cluster_id;
    }
    return std::move(result_);
  }

 private:
  absl::Status CheckHeadVersion() const {
    RowReader reader(env_.source);
    uint64_t version = 0;
    reader.Head(&version);
    if (!reader.status().ok()) return reader.status();
    return version == result_.head_version ? absl::OkStatus() : NotOwner();
  }

  Duration Since(uint64_t time) const { return absl::Milliseconds(env_.clock - std::min(env_.clock, time)); }

  // Negative once the TTL has passed.
  Duration TimeLeft(const LeaseRecord& lease) const {
    return absl::Milliseconds(ExpiryTime(lease, env_.clock, head_)) - absl::Milliseconds(env_.clock);
  }

  // The margin keeps a lease from expiring early if it was renewed by another node's clock.
  Duration UntilExpiry(const LeaseRecord& lease) const { return TimeLeft(lease) + absl::Milliseconds(kClocksDiffer); }

  Duration UntilCompaction() const {
    if (head_.history_ms() == 0 || head_.compacted() >= head_.revision()) return absl::InfiniteDuration();
    return absl::Milliseconds(static_cast<double>(head_.history_ms())) - Since(head_.checkpoint_ms());
  }

  absl::Status Fence() {
    RowReader reader(env_.source);
    head_ = reader.Head(&result_.head_version).value_or(DeletedHead(0));
    existed_ = head_.closed() != EtcdHead::DELETED;
    // Rewriting the head raises its row's version, so that the guard of any earlier commit fails. A missing keyspace is
    // only checked, or any request for it would leave a row behind.
    writes_.changed = existed_;
    if (head_.closed() == EtcdHead::OPEN) {
      const std::map<int64_t, LeaseRecord> all_leases = reader.Leases();
      RecordTakeover(all_leases, env_.clock, head_);
      for (const auto& [id, lease] : all_leases) result_.leases.emplace_back(id, UntilExpiry(lease));
    }
    if (!reader.status().ok()) return reader.status();
    // With its renewals, a fence is accepted even by a shard that has lost data files. If the keyspace is closed or
    // must first be adopted, they are left for a later batch.
    const bool renews = head_.closed() == EtcdHead::OPEN && head_.cluster_id() == env_.cluster_id;
    return renews ? ServeAndMaintain() : absl::OkStatus();
  }

  absl::Status ServeAndMaintain() {
    if (!existed_) lifecycle_.PrepareHead();
    for (size_t i = 0; i < plan_.requests.size(); ++i) {
      const EtcdWrite& request = plan_.requests[i];
      if (absl::Status served = Serve(i); !served.ok()) return served;
      if (request.has_renew()) {
        // Renewals have space of their own in the log entry, or a request that needs a whole batch would starve.
        writes_.bytes = 0;
      } else if (!result_.requests[i].answer.has_value() || !env_.has_time()) {
        // The remaining requests get no answer, and the owner queues them again. Renewals never end the loop, since
        // their leases could expire while they wait.
        break;
      }
    }
    return plan_.kind == BatchPlan::Kind::kMaintenance ? Maintain() : absl::OkStatus();
  }

  // Fails only if the store does. Any other error becomes the answer, and a deferred request gets no answer.
  absl::Status Serve(size_t index) {
    const EtcdWrite& request = plan_.requests[index];
    RequestResult& result = result_.requests[index];
    const bool was_staged = head_.has_staged();
    const size_t bytes_before = writes_.bytes;
    writes_.adds_data = false;  // It is reset for each request, so that a full disk refuses only those that add data.
    EtcdWriteResult answer;
    PastTallies tallies = plan_.tallies.contains(index) ? plan_.tallies.at(index) : PastTallies();
    absl::Status status = Dispatch(request, tallies, answer);
    if (IsStoreFailure(status)) return status;
    if (IsStillMeasuring(status)) result_.tallies[index] = std::move(tallies);
    // A restored head may bring a staged deletion with it. That is not the request's own, and has no outcome to await.
    const bool staging = !was_staged && head_.has_staged() && !request.has_admin();
    result = {.adds_data = writes_.adds_data, .commit_bytes = writes_.bytes - bytes_before, .staged = staging};
    const bool needs_another_step = request.has_admin() && status.ok() && lifecycle_.unfinished();
    if (IsDeferred(status) || needs_another_step) return absl::OkStatus();

    if (request.has_admin()) *answer.mutable_head() = head_;
    answer.mutable_head()->set_revision(head_.revision());
    if (status.ok()) {
      result.answer.emplace(std::move(answer));
    } else {
      result.answer.emplace(std::move(status));
    }
    return absl::OkStatus();
  }

  // The sender may have less memory than this node, and must be able to reply once the request has committed.
  Evaluator EvaluatorFor(const EtcdWrite& request) {
    RowSource source = env_.source;
    if (request.max_reply_bytes() != 0) {
      source.limits.reply_bytes = std::min<size_t>(source.limits.reply_bytes, request.max_reply_bytes());
    }
    return {std::move(source), writes_};
  }

  absl::Status Dispatch(const EtcdWrite& request, PastTallies& tallies, EtcdWriteResult& answer) {
    const auto keep_outcome = [&answer](absl::StatusOr<EtcdOutcome> outcome) {
      if (outcome.ok()) answer.mutable_outcome()->Swap(&*outcome);
      return outcome.status();
    };
    if (request.has_admin()) return lifecycle_.Change(request.admin(), existed_);
    // Only the default keyspace is created by its first write.
    if (!existed_ && env_.source.keyspace != kDefaultKeyspace) return kNoKeyspace();
    if (head_.closed() != EtcdHead::OPEN) return kKeyspaceClosed();
    if (absl::Status allowed = CheckLeaseKeys(request, evaluator_); !allowed.ok()) return allowed;
    switch (request.request_case()) {
      case EtcdWrite::kPut:
        return keep_outcome(evaluator_.Put(request.put()));
      case EtcdWrite::kDeleteRange:
        return keep_outcome(EvaluatorFor(request).DeleteRange(request.delete_range()));
      case EtcdWrite::kTxn:
        return keep_outcome(EvaluatorFor(request).Txn(request.txn(), tallies));
      case EtcdWrite::kCompact:
        return evaluator_.Compact(request.compact());
      case EtcdWrite::kGrant: {
        const int64_t chosen = request.grant().id();
        const int64_t lease = chosen != 0 ? chosen : static_cast<int64_t>(1 + random_.Below(kMaxLeaseId));
        return StartTtl(lease, evaluator_.Grant(lease, request.grant().ttl()), answer);
      }
      case EtcdWrite::kRenew:
        return StartTtl(request.renew(), evaluator_.Renew(request.renew()), answer);
      case EtcdWrite::kRevoke:
        return keep_outcome(Revoke(request.revoke()));
      case EtcdWrite::kTimeToLive:
        return Describe(request.time_to_live(), answer);
      case EtcdWrite::kListLeases:
      case EtcdWrite::kAwaitDeletion:
        return absl::OkStatus();  // OwnerCore fills in these answers from its memory.
      default:
        return absl::UnimplementedError("the keyspace's owner does not know this request");
    }
  }

  absl::Status StartTtl(int64_t lease, const absl::StatusOr<int64_t>& ttl, EtcdWriteResult& answer) {
    answer.set_lease(lease);
    answer.set_ttl(ttl.value_or(0));
    // Renewing an unknown lease succeeds with a TTL of 0, and leaves nothing to expire.
    if (answer.ttl() > 0) {
      result_.leases.emplace_back(lease, UntilExpiry({.ttl_seconds = *ttl, .renewed_ms = env_.clock}));
    }
    return ttl.status();
  }

  absl::StatusOr<EtcdOutcome> Revoke(int64_t lease) {
    absl::StatusOr<EtcdOutcome> outcome = evaluator_.Revoke(lease);
    // If the deletion of its keys is staged, the lease ends only with the last stage, in ContinueDeletion.
    if (outcome.ok() && !head_.has_staged()) result_.leases.emplace_back(lease, std::nullopt);
    return outcome;
  }

  absl::Status Describe(const EtcdWrite::TimeToLive& request, EtcdWriteResult& answer) {
    const absl::StatusOr<std::optional<LeaseRecord>> lease = evaluator_.FindLease(request.lease());
    answer.set_ttl(kTtlOfUnknownLease);
    if (!lease.ok() || !lease->has_value()) return lease.status();
    answer.set_ttl(std::max<int64_t>(0, absl::ToInt64Seconds(TimeLeft(**lease))));
    answer.set_granted_ttl((*lease)->ttl_seconds);
    if (!request.keys()) return absl::OkStatus();
    absl::StatusOr<Evaluator::AttachedKeys> attached = evaluator_.KeysOfLease(request.lease(), request.from_key());
    if (!attached.ok()) return attached.status();
    for (std::string& key : attached->keys) answer.add_keys(std::move(key));
    answer.set_next_key(attached->next_key);
    return absl::OkStatus();
  }

  // Clients cannot write during erasing, a staged deletion or an adoption, so each comes before the routine work.
  absl::Status Maintain() {
    if (IsErasing(head_)) return Erase();
    if (head_.has_staged()) return ContinueDeletion();
    // A recovery may have lost writes. Opening the keyspace again skips ahead, so that their revisions do not recur.
    if (head_.cluster_id() != env_.cluster_id) {
      return lifecycle_.Open(static_cast<int64_t>(env_.number_floor) / (kKeyspaceRevisionStep / kRevisionStep));
    }
    if (absl::Status compacted = CompactIfDue(); !compacted.ok()) return compacted;
    for (const int64_t lease : plan_.due_leases) {
      if (absl::Status expired = ExpireIfDue(lease); !expired.ok()) return expired;
      if (!env_.has_time()) return absl::OkStatus();
    }
    return NeedsPurge(head_, plan_.purge_below) ? evaluator_.Purge(plan_.purge_below) : absl::OkStatus();
  }

  absl::Status Erase() {
    const absl::StatusOr<bool> only_head = evaluator_.Erase();
    if (only_head.value_or(false)) lifecycle_.FinishErasing();
    // The row stays if it holds the first revision of a successor. Otherwise revisions would recur, and watchers would
    // miss events.
    result_.deletes_head = head_.closed() == EtcdHead::DELETED && head_.first_revision() == 0;
    writes_.changed = true;
    return only_head.status();
  }

  absl::Status ContinueDeletion() {
    const int64_t lease = head_.staged().lease();
    absl::StatusOr<EtcdOutcome> outcome = evaluator_.ContinueDeletion();
    if (!outcome.ok() || head_.has_staged()) return outcome.status();
    result_.finished_deletion = *std::move(outcome);
    if (lease != 0) result_.leases.emplace_back(lease, std::nullopt);
    return absl::OkStatus();
  }

  // Compacts up to the revision that was noted one history period ago, and notes the current one for the next time. So
  // at least a whole period of history remains.
  absl::Status CompactIfDue() {
    if (UntilCompaction() > absl::ZeroDuration()) return absl::OkStatus();
    const int64_t revision = head_.checkpoint_revision();
    head_.set_checkpoint_revision(head_.revision());
    head_.set_checkpoint_ms(env_.clock);
    writes_.changed = true;
    return revision > head_.compacted() ? evaluator_.Compact(revision) : absl::OkStatus();
  }

  // The owner's schedule is only a hint. The row decides, with the renewals of this batch.
  absl::Status ExpireIfDue(int64_t id) {
    const absl::StatusOr<std::optional<LeaseRecord>> lease = evaluator_.FindLease(id);
    if (!lease.ok()) return lease.status();
    const std::optional<Duration> left = lease->has_value() ? std::optional(UntilExpiry(**lease)) : std::nullopt;
    if (left.has_value() && *left <= absl::ZeroDuration()) return Revoke(id).status();
    result_.leases.emplace_back(id, left);
    return absl::OkStatus();
  }

  const BatchPlan& plan_;
  const BatchEnv& env_;
  BatchResult result_;
  RowBatch& writes_ = result_.writes;
  EtcdHead& head_ = writes_.head;
  bool existed_ = head_.closed() != EtcdHead::DELETED;  // whether the keyspace existed before this batch
  Random random_{env_.seed};
  Evaluator evaluator_{env_.source, writes_};
  KeyspaceLifecycle lifecycle_{env_, evaluator_, writes_, random_};
};

}  // namespace

absl::StatusOr<BatchResult> EvaluateBatch(const BatchPlan& plan, const BatchEnv& env) {
  return BatchEvaluation(plan, env).Run();
}

WriteKeys TakeCommit(const std::string& keyspace, BatchResult& result) {
  WriteKeys commit{.all_or_none = true, .adds_data = std::ranges::any_of(result.requests, &RequestResult::adds_data)};
  RowWrites& rows = result.writes.rows;
  commit.writes.reserve(1 + rows.size());
  commit.writes.push_back(
      {.key = RowKeys(keyspace).Head(),
       .value = result.deletes_head ? std::nullopt : std::optional(result.writes.head.SerializeAsString()),
       .condition = result.head_version == 0 ? Condition::IfAbsent() : Condition::IfVersion(result.head_version),
       .kind = SystemKind::kEtcd});
  while (!rows.empty()) {
    auto row = rows.extract(rows.begin());
    const bool stamped = row.mapped().has_value() && IsStampedRow(row.key());
    // The head's guard implies IfPresent. That condition only gives the row the form of a native lease's renewal.
    commit.writes.push_back({.key = std::move(row.key()),
                             .value = std::move(row.mapped()),
                             .condition = result.only_renews ? Condition::IfPresent() : Condition(),
                             .kind = SystemKind::kEtcd,
                             .stamped = stamped});
  }
  return commit;
}

}  // namespace troupe::etcd
