// How ShardStateMachine applies the phases of transactions across shards (TxnPart).
#include <optional>
#include <utility>

#include "kvstore/replica/commands/transaction.h"
#include "kvstore/replica/state_machine.h"

namespace troupe::replica {
namespace {

uint64_t EarliestSharedExpiry(const WriteKeys& lock, KeyRecords& records) {
  uint64_t earliest = 0;
  for (const WriteKey& step : lock.writes) {
    if (!CanShare(lock, step)) continue;
    const std::optional<PartialRecord>& record = records[{step.key, step.kind}];
    if (record.has_value() && record->expires != 0 && (earliest == 0 || record->expires < earliest))
      earliest = record->expires;
  }
  return earliest;
}

}  // namespace

size_t ShardStateMachine::AddTxnReads(const LogCommand& command, BatchReads& reads) const {
  size_t loaded_bytes = 0;
  for (const WriteKeys& request : command.requests) {
    if (!request.Is(TxnPart::Phase::kCommit) && !request.Is(TxnPart::Phase::kFinish)) continue;
    const std::string& attempt = request.part->attempt;
    if (request.Is(TxnPart::Phase::kCommit)) reads.keys.try_emplace(FenceOf(TxnAttempt::Parse(attempt).value()), 0);
    // A Lock of the same batch is not in the table yet, but has asked for these keys itself.
    if (const Intent* intent = locks_.Find(attempt))
      loaded_bytes += reads.AddRequests({&intent->lock, 1}, /*all_keys=*/true);
  }
  return loaded_bytes;
}

std::vector<WriteOutcome> ShardStateMachine::Lock(const WriteKeys& lock) {
  const AppliedPoint& reached = *pending_->batch.change.applied;
  const std::string& attempt = lock.part->attempt;
  if (locks_.Find(attempt) == nullptr) {
    if (locks_.Blocks(lock)) return OnlyProgress(TxnProgress::kConflict);
    if (!locks_.HasSpaceFor(1, IntentBytes(lock), ScaleAt(reached))) return OnlyProgress(TxnProgress::kBusy);
    // A key that is always locked by somebody would never be deleted otherwise.
    if (lock.HasAge()) DeleteExpiredKeys(lock);
    Intent intent{lock, reached.clock, EarliestSharedExpiry(lock, pending_->input.records)};
    const uint64_t revision = WriteTxnRow(txn_rows_.IntentKey(attempt), EncodeIntent(intent));
    locks_.Add(std::move(intent), revision);
  }
  // A repeated Lock gets the same vote.
  return Vote(lock, pending_->input.records,
              {.revision = reached.revision, .clock = locks_.Find(attempt)->clock, .cleanup = reached.cleanup});
}

ShardStateMachine::Answer ShardStateMachine::EndAttempt(const TxnPart& part, AnsweredRequests::Entry entry) {
  const Intent* const intent = locks_.Find(part.attempt);
  if (intent == nullptr) return OnlyProgress(TxnProgress::kNoIntent);
  const bool commits = part.phase == TxnPart::Phase::kCommit;
  if (commits) {
    const TxnAttempt attempt = TxnAttempt::Parse(part.attempt).value();
    const std::optional<PartialRecord>& fence = pending_->input.records[FenceOf(attempt)];
    if ((fence.has_value() ? fence->version : 0) != attempt.fence_version) return OnlyProgress(TxnProgress::kNoIntent);
  }
  Answer answer = OnlyProgress(TxnProgress::kDone);
  const RequestId& id = intent->lock.id;
  if (part.phase != TxnPart::Phase::kRelease) {
    answer = RunIntent(*intent, part.verdict);
    if (!answer.has_value()) return answer;
    Remember(id, entry, *answer);
  }
  if (commits) WriteTxnRow(txn_rows_.DecisionKey(part.attempt), EncodeDecision(part));
  WriteTxnRow(txn_rows_.IntentKey(part.attempt), std::nullopt);
  locks_.Release(part.attempt);
  return answer;
}

// The rows have been locked since the vote, so at its clock the steps do what it has promised.
ShardStateMachine::Answer ShardStateMachine::RunIntent(const Intent& intent, TxnVerdict verdict) {
  AppliedPoint& reached = *pending_->batch.change.applied;
  const uint64_t clock = std::exchange(reached.clock, intent.clock);
  const bool aborts = verdict.refusal != TxnRefusal::kNone || (intent.lock.all_or_none && !verdict.succeeded);
  Answer answer = aborts ? OutcomesOfAbort(shard_, intent.lock, verdict.refusal, pending_->input.records, reached)
                         : EvaluateRequest(intent.lock, verdict.succeeded);
  reached.clock = clock;
  return answer;
}

uint64_t ShardStateMachine::WriteTxnRow(std::string key, std::optional<std::string> value) {
  StateChange& change = pending_->batch.change;
  const uint64_t revision = ++change.applied->revision;
  // Only the delete of a decision looks at such a row.
  if (TxnRows::IsDecision(key)) pending_->input.records[{key, SystemKind::kTxn}] = PartialRecord{{"", revision}};
  change.writes.push_back(
      {.key = std::move(key), .value = std::move(value), .revision = revision, .kind = SystemKind::kTxn});
  return revision;
}

}  // namespace troupe::replica
