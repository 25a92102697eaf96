#include "kvstore/replica/commands/transaction.h"

#include <algorithm>
#include <compare>
#include <iterator>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"

namespace troupe::replica {
namespace {

bool IsTest(TxnStep step) { return step.role == TxnStep::Role::kGuard || step.role == TxnStep::Role::kCompare; }

bool Satisfies(std::strong_ordering order, TxnStep::Relation relation) {
  switch (relation) {
    case TxnStep::Relation::kEqual:
      return std::is_eq(order);
    case TxnStep::Relation::kNotEqual:
      return std::is_neq(order);
    case TxnStep::Relation::kLess:
      return std::is_lt(order);
    case TxnStep::Relation::kGreater:
      return std::is_gt(order);
  }
  return false;
}

// One transaction while it runs. Destroying it without Commit undoes its steps.
class OpenTransaction {
 public:
  OpenTransaction(ShardId shard, KeyRecords& records, StateChange& change, std::vector<RowKey>& incomplete)
      : shard_(shard),
        records_(records),
        change_(change),
        incomplete_(incomplete),
        applied_(*change.applied),
        revision_before_(applied_.revision),
        writes_before_(change.writes.size()),
        drops_before_(change.drop_expiries.size()) {}

  ~OpenTransaction() {
    if (committed_) return;
    for (auto& [key, record] : undo_) records_[key] = std::move(record);
    change_.writes.resize(writes_before_);
    change_.drop_expiries.resize(drops_before_);
    applied_.revision = revision_before_;
  }

  bool Holds(const WriteKey& test) const {
    const PartialRecord* const record = Live({test.key, test.kind});
    switch (test.condition.kind) {
      case Condition::Kind::kVersion:
        return Satisfies((record == nullptr ? 0 : record->version) <=> test.condition.version, test.step.relation);
      case Condition::Kind::kValue:
        if (test.step.as_numbers) {
          return Satisfies(IntegerOf(record) <=> ParseInteger(test.condition.value), test.step.relation);
        }
        return record != nullptr && Satisfies(record->value <=> test.condition.value, test.step.relation);
      case Condition::Kind::kAbsent:
        return record == nullptr;
      case Condition::Kind::kPresent:
        return record != nullptr;
      case Condition::Kind::kNone:
        break;
    }
    return true;
  }

  bool CanTest(const WriteKey& test) const {
    return !test.step.as_numbers || IntegerOf(Live({test.key, test.kind})).has_value();
  }

  // For a guard that does not hold. A cleanup can have deleted its row only if the version is from before that.
  TxnRefusal RefusalFor(const WriteKey& guard) const {
    const bool outdated = guard.kind == SystemKind::kLease && guard.condition.kind == Condition::Kind::kVersion &&
                          guard.condition.version < applied_.cleanup.leases_dropped_at;
    return outdated ? TxnRefusal::kGuardOutdated : TxnRefusal::kGuardFailed;
  }

  TxnRefusal Run(const WriteKey& step, WriteOutcome& outcome) {
    switch (step.step.action) {
      case TxnStep::Action::kWrite:
        outcome = Write(step);
        return step.add.has_value() && !outcome.condition_held ? TxnRefusal::kCannotAdd : TxnRefusal::kNone;
      case TxnStep::Action::kRead:
        return Read(step, outcome);
      case TxnStep::Action::kDeletePrefix:
        return DeletePrefix(step, outcome);
      case TxnStep::Action::kReleaseLease:
        Save(step.key);
        EndKey({ExpiresWithLease(step.lease), step.key}, records_, applied_.revision, change_.writes,
               change_.drop_expiries);
        break;
    }
    return TxnRefusal::kNone;
  }

  void Commit() { committed_ = incomplete_.empty(); }
  size_t result_bytes() const { return result_bytes_; }

 private:
  bool IsLive(const std::optional<PartialRecord>& record) const { return record && !record->HasEnded(applied_.clock); }

  const PartialRecord* Live(const RowKey& key) const {
    const auto found = records_.find(key);
    return found != records_.end() && IsLive(found->second) ? &*found->second : nullptr;
  }

  void Save(const RowKey& key) { undo_.try_emplace(key, records_[key]); }

  WriteOutcome Write(const WriteKey& write) {
    Save({write.key, write.kind});
    return JudgeOne(shard_, write, applied_.clock, records_, applied_.revision, change_.writes);
  }

  TxnRefusal Read(const WriteKey& read, WriteOutcome& outcome) {
    outcome.is_read = true;
    const PartialRecord* const record = Live({read.key, read.kind});
    if (record == nullptr) return TxnRefusal::kNone;
    result_bytes_ += record->value_bytes();
    if (result_bytes_ > kMaxTxnResultBytes) return TxnRefusal::kResultsTooLarge;
    if (record->omitted_bytes > 0) incomplete_.emplace_back(read.key, read.kind);
    outcome.before = Record{record->value, record->version};
    outcome.before_bytes = record->value.size();
    return TxnRefusal::kNone;
  }

  TxnRefusal DeletePrefix(const WriteKey& range, WriteOutcome& outcome) {
    for (auto next = records_.lower_bound({range.key, range.kind}); next != records_.end(); ++next) {
      const auto& [row, record] = *next;
      if (row.kind != range.kind || !row.key.starts_with(range.key)) break;
      if (!IsLive(record)) continue;
      // Earlier steps may have added keys, so the limits are checked again.
      range_key_bytes_ += row.key.size();
      if (++range_keys_ > kMaxTxnRangeKeys || range_key_bytes_ > kMaxTxnRangeKeyBytes)
        return TxnRefusal::kRangeTooLarge;
      Write({.key = row.key, .kind = row.kind});
      ++outcome.deleted;
    }
    return TxnRefusal::kNone;
  }

  const ShardId shard_;
  KeyRecords& records_;
  StateChange& change_;
  std::vector<RowKey>& incomplete_;
  AppliedPoint& applied_;
  const uint64_t revision_before_;
  const size_t writes_before_;
  const size_t drops_before_;
  KeyRecords undo_;
  size_t result_bytes_ = 0;
  size_t range_keys_ = 0;
  size_t range_key_bytes_ = 0;
  bool committed_ = false;
};

// Leaves the transaction open.
TxnRefusal RunSteps(OpenTransaction& txn, const std::vector<WriteKey>& steps, bool others_hold,
                    std::vector<WriteOutcome>& outcomes) {
  TxnStep::Role branch = others_hold ? TxnStep::Role::kOnSuccess : TxnStep::Role::kOnFailure;
  for (size_t i = 0; i < steps.size(); ++i) {
    if (!IsTest(steps[i].step)) continue;
    outcomes[i].condition_held = txn.Holds(steps[i]);
    if (outcomes[i].condition_held) continue;
    if (steps[i].step.role == TxnStep::Role::kGuard) return txn.RefusalFor(steps[i]);
    branch = TxnStep::Role::kOnFailure;
  }
  // Either branch would act on an answer to a question that has none.
  if (!std::ranges::all_of(steps, [&txn](const WriteKey& step) { return txn.CanTest(step); })) {
    return TxnRefusal::kNotANumber;
  }
  for (size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].step.role != branch && steps[i].step.role != TxnStep::Role::kAlways) continue;
    if (const TxnRefusal refusal = txn.Run(steps[i], outcomes[i]); refusal != TxnRefusal::kNone) return refusal;
  }
  return TxnRefusal::kNone;
}

struct DryRun {
  DryRun(const WriteKeys& part, bool others_hold, KeyRecords& records, const AppliedPoint& applied)
      : outcomes(part.writes.size()) {
    StateChange change{
        .applied = AppliedPoint{.revision = applied.revision, .clock = applied.clock, .cleanup = applied.cleanup}};
    std::vector<RowKey> incomplete;
    OpenTransaction txn(/*shard=*/0, records, change, incomplete);
    refusal = RunSteps(txn, part.writes, others_hold, outcomes);
    result_bytes = txn.result_bytes();
  }

  std::vector<WriteOutcome> outcomes;
  TxnRefusal refusal = TxnRefusal::kNone;
  size_t result_bytes = 0;
};

void FinishOutcomes(ShardId shard, uint64_t revision, TxnRefusal refusal, std::vector<WriteOutcome>& outcomes) {
  for (WriteOutcome& outcome : outcomes) {
    if (refusal != TxnRefusal::kNone) outcome = {.condition_held = false, .refusal = refusal};
    outcome.shard = shard;
    outcome.revision = revision;
  }
}

}  // namespace

bool IsTransaction(const WriteKeys& request) {
  return std::ranges::any_of(request.writes, [](const WriteKey& write) { return write.step != TxnStep(); });
}

bool IsReadOnly(const WriteKeys& request) {
  return IsTransaction(request) &&
         std::ranges::all_of(request.writes, [](const WriteKey& write) { return write.step.only_reads(); });
}

bool HasAction(const WriteKeys& request, TxnStep::Action action) {
  return std::ranges::any_of(request.writes, [action](const WriteKey& write) { return write.step.action == action; });
}

absl::StatusOr<RangeKeys> ReadRangeKeys(StateView& view, SlotRange slots, const std::vector<RowKey>& prefixes) {
  RangeKeys range;
  for (const RowKey& prefix : prefixes) {
    absl::StatusOr<ScanResult> found = view.Scan(slots, {.prefix = prefix.key,
                                                         .max_entries = kMaxTxnRangeKeys - range.keys.size(),
                                                         .max_bytes = kMaxTxnRangeKeyBytes,
                                                         .keys_only = true,
                                                         .kind = prefix.kind});
    if (!found.ok()) return found.status();
    if (found->more) return RangeKeys{.too_large = true};
    std::ranges::move(found->entries, std::back_inserter(range.keys));
  }
  return range;
}

std::vector<WriteOutcome> EvaluateTransaction(ShardId shard, const WriteKeys& request, bool range_too_large,
                                              KeyRecords& records, StateChange& change, std::vector<RowKey>& incomplete,
                                              bool others_hold) {
  std::vector<WriteOutcome> outcomes(request.writes.size());
  TxnRefusal refusal = TxnRefusal::kRangeTooLarge;
  if (!range_too_large || !HasAction(request, TxnStep::Action::kDeletePrefix)) {
    OpenTransaction txn(shard, records, change, incomplete);
    refusal = RunSteps(txn, request.writes, others_hold, outcomes);
    refusal == TxnRefusal::kNone ? txn.Commit() : incomplete.clear();
  }
  FinishOutcomes(shard, change.applied->revision, refusal, outcomes);
  return outcomes;
}

std::vector<WriteOutcome> Vote(const WriteKeys& part, KeyRecords& records, const AppliedPoint& applied) {
  std::vector<WriteOutcome> vote;
  vote.reserve(2);
  for (const bool others_hold : {true, false}) {
    const DryRun run(part, others_hold, records, applied);
    WriteOutcome& branch = vote.emplace_back(
        WriteOutcome{.before_bytes = run.result_bytes, .refusal = run.refusal, .progress = TxnProgress::kLocked});
    for (size_t i = 0; i < part.writes.size(); ++i) {
      if (part.all_or_none || IsTest(part.writes[i].step)) branch.condition_held &= run.outcomes[i].condition_held;
    }
  }
  return vote;
}

TxnVerdict Tally(const std::vector<std::vector<WriteOutcome>>& votes) {
  TxnVerdict verdict{.succeeded = std::ranges::all_of(votes, [](const auto& vote) { return vote[0].condition_held; })};
  size_t result_bytes = 0;
  for (const std::vector<WriteOutcome>& vote : votes) {
    const WriteOutcome& branch = vote[verdict.succeeded ? 0 : 1];
    result_bytes += branch.before_bytes;
    // Guards are tested before any step runs.
    const bool guard_refuses =
        branch.refusal == TxnRefusal::kGuardFailed || branch.refusal == TxnRefusal::kGuardOutdated;
    if (verdict.refusal == TxnRefusal::kNone || guard_refuses) verdict.refusal = branch.refusal;
  }
  if (verdict.refusal == TxnRefusal::kNone && result_bytes > kMaxTxnResultBytes)
    verdict.refusal = TxnRefusal::kResultsTooLarge;
  return verdict;
}

std::vector<WriteOutcome> OutcomesOfAbort(ShardId shard, const WriteKeys& part, TxnRefusal refusal, KeyRecords& records,
                                          const AppliedPoint& applied) {
  std::vector<WriteOutcome> outcomes = DryRun(part, /*others_hold=*/false, records, applied).outcomes;
  for (WriteOutcome& outcome : outcomes) outcome.version = 0;
  FinishOutcomes(shard, applied.revision, refusal, outcomes);
  return outcomes;
}

}  // namespace troupe::replica
