#include "kvstore/replica/state_machine.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/judge.h"
#include "kvstore/storage/restore.h"
#include "support/invariants.h"

namespace troupe::replica {
namespace {

// After a write, entries that are not urgent are collected for this long, or up to this size.
constexpr int kCollectTicks = 4;
constexpr size_t kCollectBytes = 64 << 10;

std::vector<RowKey> DeletedPrefixes(const LogCommand& command) {
  std::vector<RowKey> prefixes;
  for (const WriteKeys& request : command.requests) {
    for (const WriteKey& write : request.writes) {
      if (write.step.action == TxnStep::Action::kDeletePrefix) prefixes.emplace_back(write.key, write.kind);
    }
  }
  return prefixes;
}

// The `expires` of a key may also stand for a lease (keyspace/record.h).
bool IsTtl(uint64_t expires) { return expires != 0 && LeaseOfExpires(expires) == 0; }

bool AreAllCommandEntries(const std::vector<raft::EntryPtr>& entries) {
  return std::ranges::all_of(entries,
                             [](const raft::EntryPtr& entry) { return entry->kind == raft::EntryKind::kCommand; });
}

}  // namespace

absl::Status ShardStateMachine::Open(StateId state, const AppliedPoint& applied, const std::vector<AnswersRow>& answers,
                                     const std::vector<KeyRecord>& txn_rows) {
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(answers, applied);
  if (!answered.ok()) return answered.status();
  absl::StatusOr<LockTable> locks = LockTable::Restore(txn_rows, applied.revision, applied.clock);
  if (!locks.ok()) return locks.status();
  locks_ = *std::move(locks);
  answered_ = *std::move(answered);
  state_ = state;
  applied_ = applied;
  return absl::OkStatus();
}

// Leases sort after all times in the expiry index, so no key has a TTL if the first entry is a lease.
void ShardStateMachine::SetEarliestExpiry(uint64_t at) { may_have_ttls_ = IsTtl(at); }

absl::Status ShardStateMachine::BeginInstall(const FetchedState& snapshot) {
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(snapshot.answers, snapshot.applied);
  if (!answered.ok()) return answered.status();
  absl::StatusOr<LockTable> locks =
      LockTable::Restore(snapshot.txn_rows, snapshot.applied.revision, snapshot.applied.clock);
  if (!locks.ok()) return locks.status();
  snapshot_locks_ = *std::move(locks);
  answered_ = *std::move(answered);
  SetEarliestExpiry(snapshot.next_expiry);
  committed_.clear();
  pending_.reset();
  backlog_bytes_ = 0;
  return absl::OkStatus();
}

StateId ShardStateMachine::FinishInstall(const FetchedState& snapshot) {
  applied_ = snapshot.applied;
  locks_ = std::exchange(snapshot_locks_, {});
  return std::exchange(state_, snapshot.state);
}

void ShardStateMachine::Enqueue(std::vector<raft::EntryPtr> committed) {
  if (committed.empty()) return;
  for (const raft::EntryPtr& entry : committed) backlog_bytes_ += entry->bytes();
  committed_.push_back(std::move(committed));
}

void ShardStateMachine::Tick() {
  stalled_ = false;
  if (collect_ticks_left_ > 0) --collect_ticks_left_;
  if (defer_ticks_left_.has_value() && *defer_ticks_left_ > 0) --*defer_ticks_left_;
}

ShardStateMachine::Step ShardStateMachine::ApplyNext(const raft::Raft& raft, bool urgent) {
  if (reading_ || stalled_ || paused()) return {};
  const bool deferral_is_over = defer_ticks_left_.has_value() && *defer_ticks_left_ == 0;
  if (deferral_is_over && !WriteDeferredChanges(raft)) return {};
  if (!pending_.has_value()) {
    const bool collects = !urgent && collect_ticks_left_ > 0 && backlog_bytes_ < kCollectBytes;
    if (committed_.empty() || collects) return {};
    absl::Status started = StartBatch(raft.role() == raft::Role::kLeader);
    if (!started.ok()) return {.kind = Step::Kind::kBadEntry, .error = std::move(started)};
  }
  while (!pending_->evaluated && !pending_->part.has_value()) {
    // Opening a view makes the store write its deferred changes, which it may refuse. Writing them first turns that
    // refusal into a retry instead of a failed read.
    if (pending_->reads.needs_view() && !WriteDeferredChanges(raft)) return {};
    absl::StatusOr<BatchInput> found =
        ReadBatchInput(host_.disk.states, state_, slots_, pending_->reads, StateStore::ReadFrom::kMemory);
    reading_ = absl::IsUnavailable(found.status());
    if (reading_) return {.kind = Step::Kind::kNeedsDiskRead};
    if (!found.ok()) return {.kind = Step::Kind::kReadFailed, .error = found.status()};
    AddInput(*std::move(found));
    Evaluate();
  }
  return WritePending(raft);
}

ShardStateMachine::Step ShardStateMachine::WritePending(const raft::Raft& raft) {
  EntryBatch& batch = pending_->evaluated ? pending_->batch : *pending_->part;
  if (!Write(batch.change, raft)) return {};
  locks_.OnWritten(batch.change.writes);
  if (Invariants::enabled()) CheckInvariants(*batch.change.applied);
  Step step{.kind = Step::Kind::kApplied, .batch = std::move(batch)};
  if (pending_->evaluated) {
    pending_.reset();
  } else {
    pending_->part.reset();
  }
  applied_ = *step.batch->change.applied;
  backlog_bytes_ -= step.batch->bytes;
  return step;
}

absl::Status ShardStateMachine::OnDiskRead(absl::StatusOr<BatchInput> found) {
  reading_ = false;
  if (!pending_.has_value()) return absl::OkStatus();  // a snapshot was installed meanwhile
  if (!found.ok()) return found.status();
  // Nothing was applied during the read, so the records are current.
  AddInput(*std::move(found));
  return absl::OkStatus();
}

void ShardStateMachine::AddInput(BatchInput input) {
  BatchInput& known = pending_->input;
  known.range_too_large |= input.range_too_large;
  if (input.cleanup_step.has_value()) known.cleanup_step = std::move(input.cleanup_step);
  // The first read of a batch is usually its only one, so its map is taken over whole.
  if (known.records.empty()) known.records.swap(input.records);
  for (auto& [key, record] : input.records) known.records[key] = std::move(record);
  pending_->reads = {};
}

absl::Status ShardStateMachine::StartBatch(bool leader) {
  collect_ticks_left_ = kCollectTicks;
  Pending next{.batch = {.entries = TakeCommittedEntries(), .change = {.applied = applied_}}};
  if (absl::Status decoded = DecodeEntries(next, leader); !decoded.ok()) return decoded;
  PutBackUndecodedEntries(next);
  // A closed batch is not deferred: checksums open their view only once, so the store must not refuse it. Nor is a
  // membership change: a damaged store reads the stored voters to tell whether it has a shard's only replica.
  next.batch.change.deferrable = leader && !next.closed && AreAllCommandEntries(next.batch.entries);
  // The state may end in the middle of the first entry (CutPart). Empty outcomes for the requests that are in the
  // state already keep Evaluate from applying them, and the entry's operations, a second time.
  if (const uint64_t done = std::exchange(next.batch.change.applied->partial_requests, 0); done > 0) {
    next.batch.outcomes.emplace_back(done);
    // This batch replaces the stored row of the entry's answers. While the new row was only buffered, the store would
    // go on returning the old one (BufferedStateStore::Answers), and a replica that restarts would miss answers.
    next.batch.change.deferrable = false;
  }
  // The children of a split are made from the sealed state, so later entries only advance the applied index.
  next.evaluated = sealed();
  pending_ = std::move(next);
  return absl::OkStatus();
}

std::vector<raft::EntryPtr> ShardStateMachine::TakeCommittedEntries() {
  std::vector<raft::EntryPtr> entries = std::move(committed_.front());
  committed_.pop_front();
  size_t added_bytes = 0;
  while (!committed_.empty() && added_bytes < kCollectBytes) {
    for (raft::EntryPtr& entry : committed_.front()) {
      added_bytes += entry->bytes();
      entries.push_back(std::move(entry));
    }
    committed_.pop_front();
  }
  return entries;
}

absl::Status ShardStateMachine::DecodeEntries(Pending& next, bool leader) {
  const std::vector<raft::EntryPtr>& entries = next.batch.entries;
  std::set<RowKey> operation_keys;
  size_t loaded_bytes = 0;
  bool records_changes = applied_.history.enabled;
  raft::LogPoint& reached = next.batch.change.applied->point;
  while (next.commands.size() < entries.size() && !next.closed && loaded_bytes < kFullLoadBytes) {
    const raft::Entry& entry = *entries[next.commands.size()];
    absl::StatusOr<LogCommand> command = LogCommand();
    if (entry.kind == raft::EntryKind::kCommand) command = DecodeCommand(entry.data);
    if (!command.ok()) return command.status();
    // A range delete scans the state right before its entry, so that entry begins a batch.
    if (std::vector<RowKey> prefixes = DeletedPrefixes(*command); !prefixes.empty()) {
      if (!next.commands.empty()) break;
      next.reads.prefixes = std::move(prefixes);
      next.deletes_ranges = true;
    }
    // So does a cleanup step. It also ends the batch, or later entries would find the rows that it deletes.
    if (std::ranges::any_of(command->operations, &LogOperation::CleansInheritance)) {
      if (!next.commands.empty()) break;
      next.reads.cleanup_step = true;
      next.closed = true;
    }
    next.batch.bytes += entry.bytes();
    reached.index = entry.index;
    reached.term = entry.term;
    if (entry.kind == raft::EntryKind::kConfiguration) {
      reached.configuration = entry.configuration;
      if (leader) host_.members_changed(shard_, entry.configuration);
    }
    for (const auto& operation : command->operations) {
      if (operation->TakesChecksums()) next.batch.takes_checksums = true;
      // Checksums and a seal are of the state right after their entry, so that entry ends the batch.
      if (operation->TakesChecksums() || operation->Seals()) next.closed = true;
      if (operation->EnablesHistory()) records_changes = true;
      operation->AddKeys(operation_keys);
    }
    // Even a plain overwrite needs the old record if that may have expired, because the history must then show the
    // expiry as a change of its own.
    const bool all_keys = records_changes && may_have_ttls_;
    loaded_bytes += next.reads.AddRequests(command->requests, all_keys) + AddTxnReads(*command, next.reads);
    next.commands.push_back(*std::move(command));
  }
  for (const RowKey& key : operation_keys) next.reads.keys.try_emplace(key, 0);  // no bytes of the value are needed
  return absl::OkStatus();
}

void ShardStateMachine::PutBackUndecodedEntries(Pending& next) {
  std::vector<raft::EntryPtr>& entries = next.batch.entries;
  if (Invariants::enabled()) CHECK(!next.commands.empty()) << "every batch makes progress";
  if (next.commands.size() == entries.size()) return;
  const auto rest = entries.begin() + static_cast<std::ptrdiff_t>(next.commands.size());
  committed_.emplace_front(rest, entries.end());
  entries.erase(rest, entries.end());
  collect_ticks_left_ = 0;  // the rest has waited already
}

void ShardStateMachine::Evaluate() {
  EntryBatch& batch = pending_->batch;
  if (Invariants::enabled()) {
    CHECK_EQ(pending_->commands.size(), batch.entries.size());
    CHECK(pending_->reads.keys.empty()) << "all rows that were asked for have been read";
  }
  AppliedPoint& reached = *batch.change.applied;
  AnsweredRequests::Entry entry;
  for (; pending_->next_entry < batch.entries.size(); ++pending_->next_entry) {
    const size_t i = pending_->next_entry;
    LogCommand& command = pending_->commands[i];
    reached.clock = std::max(reached.clock, command.clock);
    locks_.SetClock(reached.clock);
    reached.scaled_limits |= command.scales_limits;
    entry = {batch.entries[i]->index, reached.clock};
    // The evaluation may resume in the middle of an entry, whose operations must not be applied again.
    const bool begins_entry = batch.outcomes.size() == i;
    if (begins_entry) {
      batch.outcomes.emplace_back();
      pending_->rewritten_bytes = 0;
      ApplyOperations(command);
    }
    std::vector<std::vector<WriteOutcome>>& outcomes = batch.outcomes[i];
    while (outcomes.size() < command.requests.size()) {
      WriteKeys& request = command.requests[outcomes.size()];
      // Without a cut, the change could hold more values than the node has memory for.
      if (pending_->rewritten_bytes > kFullLoadBytes) return CutPart();
      Answer answer = AnswerRequest(request, entry);
      if (!answer.has_value()) return;  // it has asked for more reads
      outcomes.push_back(*std::move(answer));
    }
    // Replicas form different batches, so these three run after each entry. Otherwise their states would differ.
    NoteChanges();
    answered_.Forget(entry.clock, ScaleAt(reached));
    history_.Trim(batch.change, ScaleAt(reached));
  }
  FinishChange(entry, batch.change);
  pending_->evaluated = true;
}

void ShardStateMachine::ApplyOperations(const LogCommand& command) {
  EntryBatch& batch = pending_->batch;
  for (const auto& operation : command.operations) {
    const size_t first = batch.change.writes.size();
    operation->SkipLockedRows(locks_);
    operation->Apply(pending_->input.records, batch.change);
    history_.Record(first, /*atomic=*/false, batch.change, batch.recorded);
    operation->ApplyToHistory(history_, batch.change);
    operation->ApplyToNotes(notes_, batch.change);
    if (operation->CleansInheritance()) {
      ApplyCleanupStep(std::move(pending_->input.cleanup_step).value(), locks_, batch.change);
    }
  }
}

void ShardStateMachine::NoteChanges() {
  StateChange& change = pending_->batch.change;
  notes_.Add(pending_->noted_writes, change);
  pending_->noted_writes = change.writes.size();
}

ShardStateMachine::Answer ShardStateMachine::AnswerRequest(WriteKeys& request, AnsweredRequests::Entry entry) {
  const bool is_lock = request.Is(TxnPart::Phase::kLock);
  if (request.part != nullptr && !is_lock) return EndAttempt(*request.part, entry);
  // A retried request must not take effect twice, so it gets the outcomes that Find puts into `answer`. If the ID is
  // in use by another write, there are none, and ProposalQueue makes that a refusal.
  Answer answer(std::in_place);
  if (request.id.given() && answered_.Find(request.id, entry.clock, *answer) != AnsweredRequests::Known::kNew)
    return answer;
  if (is_lock) return Lock(request);
  // This outcome is not remembered, because the retry must be evaluated once the rows are unlocked.
  if (locks_.Blocks(request)) return OnlyProgress(TxnProgress::kBlocked);
  if (!LoadRewrittenValues(request)) return std::nullopt;
  answer = MayOverwrite(request) ? Overwrite(request) : EvaluateRequest(request);
  // A request that only reads is safe to repeat, so it takes no space in the deduplication table.
  if (answer.has_value() && !IsReadOnly(request)) Remember(request.id, entry, *answer);
  return answer;
}

// The batch has read every key that one of its commands looks at. Only a range delete also finds keys that are new.
bool ShardStateMachine::MayOverwrite(const WriteKeys& request) const {
  return !pending_->deletes_ranges && IsBlindOverwrite(request, pending_->input.records);
}

std::vector<WriteOutcome> ShardStateMachine::Overwrite(WriteKeys& request) {
  EntryBatch& batch = pending_->batch;
  const size_t first = batch.change.writes.size();
  std::vector<WriteOutcome> outcomes =
      OverwriteBlindly(shard_, request, batch.change.applied->revision, batch.change.writes);
  history_.Record(first, /*atomic=*/request.all_or_none, batch.change, batch.recorded);
  return outcomes;
}

void ShardStateMachine::Remember(const RequestId& id, AnsweredRequests::Entry entry,
                                 const std::vector<WriteOutcome>& outcomes) {
  // After an outdated guard, the request comes again under the same ID, and must then be evaluated.
  const bool comes_again = !outcomes.empty() && outcomes.front().refusal == TxnRefusal::kGuardOutdated;
  if (id.given() && !comes_again) answered_.Add(id, entry, outcomes);
}

bool ShardStateMachine::HasAnswered(const RequestId& id) const {
  std::vector<WriteOutcome> unused;
  return id.given() && answered_.Find(id, applied_.clock, unused) != AnsweredRequests::Known::kNew;
}

void ShardStateMachine::FinishChange(AnsweredRequests::Entry last, StateChange& change) {
  for (const KeyWrite& write : change.writes) may_have_ttls_ |= IsTtl(write.expires);
  // A state that has never had a key needs no conversion.
  if (applied_.revision == 0 && !host_.disk.states.IsOrdered(state_)) change.layout = RowLayout::Ordered();
  change.applied->forgotten = answered_.forgotten();
  answered_.Save(last, change);
}

bool ShardStateMachine::LoadRewrittenValues(const WriteKeys& request) {
  for (const WriteKey& write : request.writes) {
    if (!write.keeps_value) continue;
    const std::optional<PartialRecord>& record = pending_->input.records[write.key];
    if (!record.has_value()) continue;
    if (record->omitted_bytes > 0) {
      pending_->reads.keys[write.key] = SIZE_MAX;  // the whole value
    } else {
      pending_->rewritten_bytes += record->value.size();
    }
  }
  return pending_->reads.keys.empty();
}

void ShardStateMachine::CutPart() {
  EntryBatch& batch = pending_->batch;
  const size_t i = pending_->next_entry;
  const raft::Entry& entry = *batch.entries[i];
  NoteChanges();
  pending_->noted_writes = 0;
  EntryBatch& part = pending_->part.emplace();
  part.change = std::exchange(batch.change, {.applied = batch.change.applied});
  part.recorded = std::exchange(batch.recorded, {});
  // The next part replaces the row of this entry's answers. A buffer would merge the answers of earlier batches into
  // that row, so they would be lost from the stored deduplication table.
  part.change.deferrable = false;
  // The part ends within the entry, so its applied point is the entry before, plus a number of requests. After a
  // restart, StartBatch continues from there.
  AppliedPoint& reached = *part.change.applied;
  reached.point.index = entry.index - 1;
  reached.point.term = i == 0 ? applied_.point.term : batch.entries[i - 1]->term;
  reached.partial_requests = batch.outcomes[i].size();
  FinishChange({entry.index, reached.clock}, part.change);
  // Free the memory of the loaded values. The store will have them, so they can be read again.
  BatchReads needed;
  for (const LogCommand& command : pending_->commands) needed.AddRequests(command.requests, /*all_keys=*/false);
  for (auto& [key, record] : pending_->input.records) {
    if (record.has_value() && record->omitted_bytes == 0) record = TruncateRecord(*std::move(record), needed.keys[key]);
  }
  pending_->rewritten_bytes = 0;
}

void ShardStateMachine::DeleteExpiredKeys(const WriteKeys& request) {
  KeyRecords& records = pending_->input.records;
  StateChange& change = pending_->batch.change;
  AppliedPoint& reached = *change.applied;
  const size_t first = change.writes.size();
  for (const WriteKey& write : request.writes) {
    if (write.kind != SystemKind::kNone) continue;
    if (const std::optional<PartialRecord>& record = records[write.key]; record && record->HasEnded(reached.clock)) {
      EndKey({record->expires, write.key}, records, reached.revision, change.writes, change.drop_expiries);
    }
  }
  history_.Record(first, /*atomic=*/false, change, pending_->batch.recorded);
}

ShardStateMachine::Answer ShardStateMachine::EvaluateRequest(const WriteKeys& request, bool others_hold) {
  KeyRecords& records = pending_->input.records;
  StateChange& change = pending_->batch.change;
  AppliedPoint& reached = *change.applied;
  for (const WriteKey& write : request.writes) reached.has_stamped_rows |= write.stamped;
  // Watchers must see a key expire before it is written again.
  if (reached.history.enabled) DeleteExpiredKeys(request);
  const size_t first = change.writes.size();
  const bool is_transaction = IsTransaction(request);
  std::vector<RowKey> incomplete;
  std::vector<WriteOutcome> outcomes =
      is_transaction ? EvaluateTransaction(shard_, request, pending_->input.range_too_large, records, change,
                                           incomplete, others_hold)
                     : Judge(shard_, request, reached.clock, records, reached.revision, change.writes);
  // The transaction returns values that were loaded only in part. It has changed nothing, and runs again with them.
  for (const RowKey& key : incomplete) pending_->reads.keys[key] = kMaxTxnResultBytes;
  if (!incomplete.empty()) return std::nullopt;
  history_.Record(first, is_transaction || request.all_or_none, change, pending_->batch.recorded);
  return outcomes;
}

bool ShardStateMachine::Write(const StateChange& change, const raft::Raft& raft) {
  const absl::Status written = host_.disk.states.Apply(state_, change);
  if (written.ok()) {
    if (!change.deferrable) {
      defer_ticks_left_.reset();  // the store has written the deferred changes too
    } else if (!defer_ticks_left_.has_value()) {
      // Only the first deferred change starts the count, or steady writes would put off the deadline forever.
      defer_ticks_left_ = kCollectTicks;
    }
    return true;
  }
  // The store is behind with its flushes, or the disk is full. The log has the entries, so the next tick retries.
  stalled_ = absl::IsUnavailable(written) || absl::IsResourceExhausted(written);
  if (absl::IsResourceExhausted(written)) host_.state_failed(written);
  if (stalled_) return false;
  // Damaged files would stop the next start in the same way, so give them up if other nodes have the data.
  if (absl::IsDataLoss(written) && OthersHave(raft.configuration(), raft.options().id)) {
    (void)host_.disk.states.GiveUp();
  }
  host_.disk.exit(written);
  return false;
}

// An empty change is not deferrable, so it makes the store write what it has deferred.
bool ShardStateMachine::WriteDeferredChanges(const raft::Raft& raft) { return Write(StateChange{}, raft); }

void ShardStateMachine::CheckInvariants(const AppliedPoint& next) const {
  CHECK(next.point.index >= applied_.point.index);
  CHECK_GE(next.revision, applied_.revision);
  CHECK_GE(next.clock, applied_.clock);
  const HistoryExtent& history = next.history;
  CHECK(history.last >= applied_.history.last && history.trimmed >= applied_.history.trimmed);
  CHECK(!history.enabled || (history.trimmed <= history.mark && history.mark <= history.last));
  const ChangeTracking& tracking = next.tracking;
  CHECK_GE(tracking.last.offset, applied_.tracking.last.offset);
  CHECK(tracking.trimmed <= tracking.stored && tracking.stored <= tracking.last.offset);
  CHECK(!committed_.empty() || backlog_bytes_ == pending_->batch.bytes) << "applying everything ends the backlog";
  if (pending_->evaluated && !sealed()) {
    CHECK_EQ(pending_->batch.outcomes.size(), pending_->batch.entries.size()) << "each entry has its outcomes";
  }
  locks_.CheckInvariants();
}

}  // namespace troupe::replica
