#include "kvstore/replica/state_machine.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kvstore/replica/judge.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/storage/restore.h"

namespace troupe::replica {
namespace {

// After a write, entries that are not urgent are collected for this long, or up to this size.
constexpr int kCollectTicks = 4;
constexpr size_t kCollectBytes = 64 << 10;

}  // namespace

absl::Status ShardStateMachine::Open(StateId state, const AppliedPoint& applied,
                                     const std::vector<AnswersRow>& answers) {
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(answers, applied);
  if (!answered.ok()) return answered.status();
  answered_ = *std::move(answered);
  state_ = state;
  applied_ = applied;
  if (Planted(ReplicaMutant::kForgetsRevision)) applied_.revision = 0;
  return absl::OkStatus();
}

absl::Status ShardStateMachine::BeginInstall(const FetchedState& snapshot) {
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(snapshot.answers, snapshot.applied);
  if (!answered.ok()) return answered.status();
  answered_ = *std::move(answered);
  committed_.clear();
  pending_.reset();
  backlog_bytes_ = 0;
  return absl::OkStatus();
}

std::optional<StateId> ShardStateMachine::FinishInstall(const FetchedState& snapshot) {
  const uint64_t old_revision = applied_.revision;
  applied_ = snapshot.applied;
  if (Planted(ReplicaMutant::kInstallKeepsRevision)) applied_.revision = old_revision;
  if (Planted(ReplicaMutant::kInstallKeepsOldState)) return std::nullopt;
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
}

ShardStateMachine::Step ShardStateMachine::ApplyNext(const raft::Raft& raft, bool urgent) {
  if (reading_ || stalled_) return {};
  if (!pending_.has_value()) {
    const bool collects = !urgent && collect_ticks_left_ > 0 && backlog_bytes_ < kCollectBytes;
    if (committed_.empty() || collects) return {};
    absl::Status started = StartBatch(raft.role() == raft::Role::kLeader);
    if (!started.ok()) return {.kind = Step::Kind::kBadEntry, .error = std::move(started)};
  }
  if (!pending_->evaluated && pending_->keys.empty()) Evaluate({});
  if (!pending_->evaluated) {
    absl::StatusOr<StateReading> found = host_.disk.states.Read(state_, pending_->keys, StateStore::ReadFrom::kMemory);
    reading_ = absl::IsUnavailable(found.status());
    if (reading_) return {.kind = Step::Kind::kNeedsDiskRead};
    if (!found.ok()) return {.kind = Step::Kind::kReadFailed, .error = found.status()};
    Evaluate(std::move(found->records));
  }
  if (!Write(raft)) return {};
  Step step{.kind = Step::Kind::kApplied, .batch = std::move(pending_->batch)};
  pending_.reset();
  applied_ = *step.batch->change.applied;
  backlog_bytes_ -= step.batch->bytes;
  return step;
}

absl::Status ShardStateMachine::OnDiskRead(absl::StatusOr<StateReading> found) {
  reading_ = false;
  if (!pending_.has_value()) return absl::OkStatus();  // a snapshot was installed meanwhile
  if (!found.ok()) return found.status();
  // Nothing was applied during the read, so the records are current.
  Evaluate(std::move(found->records));
  return absl::OkStatus();
}

absl::Status ShardStateMachine::StartBatch(bool leader) {
  collect_ticks_left_ = kCollectTicks;
  Pending next{.batch = {.entries = std::move(committed_.front()), .change = {.applied = applied_}}};
  std::vector<raft::EntryPtr>& entries = next.batch.entries;
  committed_.pop_front();
  for (size_t bytes = 0; !committed_.empty() && bytes < kCollectBytes; committed_.pop_front()) {
    for (raft::EntryPtr& entry : committed_.front()) {
      bytes += entry->bytes();
      entries.push_back(std::move(entry));
    }
  }
  std::set<RowKey> keys;
  raft::LogPoint& reached = next.batch.change.applied->point;
  // Checksums cover the state right after their entry, so that entry ends the batch.
  while (next.commands.size() < entries.size() && !next.batch.takes_checksums) {
    const raft::Entry& entry = *entries[next.commands.size()];
    LogCommand& command = next.commands.emplace_back();
    next.batch.bytes += entry.bytes();
    reached.index = entry.index;
    reached.term = entry.term;
    if (entry.kind == raft::EntryKind::kConfiguration) {
      reached.configuration = entry.configuration;
      if (leader) host_.members_changed(shard_, entry.configuration);
    }
    if (entry.kind != raft::EntryKind::kCommand) continue;
    absl::StatusOr<LogCommand> decoded = DecodeCommand(entry.data);
    if (!decoded.ok()) return decoded.status();
    command = *std::move(decoded);
    for (const WriteKeys& request : command.requests) {
      for (const WriteKey& write : request.writes) {
        if (WantsRecord(write)) keys.emplace(write.key, write.kind);
      }
    }
    for (const auto& operation : command.operations) {
      operation->AddKeys(keys);
      if (operation->TakesChecksums()) next.batch.takes_checksums = true;
    }
  }
  if (next.commands.size() < entries.size()) {
    const auto rest = entries.begin() + static_cast<std::ptrdiff_t>(next.commands.size());
    committed_.emplace_front(rest, entries.end());
    entries.erase(rest, entries.end());
  }
  next.keys.assign(keys.begin(), keys.end());
  pending_ = std::move(next);
  return absl::OkStatus();
}

void ShardStateMachine::Evaluate(std::vector<std::optional<Record>> records) {
  KeyRecords by_key;
  for (size_t i = 0; i < records.size(); ++i) by_key.emplace(pending_->keys[i], std::move(records[i]));
  EntryBatch& batch = pending_->batch;
  AppliedPoint& reached = *batch.change.applied;
  AnsweredRequests::Entry entry;
  for (size_t i = 0; i < batch.entries.size(); ++i) {
    const LogCommand& command = pending_->commands[i];
    reached.clock = std::max(reached.clock, command.clock);
    entry = {batch.entries[i]->index, reached.clock};
    for (const auto& operation : command.operations) operation->Apply(by_key, batch.change);
    auto& outcomes = batch.outcomes.emplace_back();
    for (const WriteKeys& request : command.requests) {
      std::vector<WriteOutcome>& answer = outcomes.emplace_back();
      if (request.id.given() && !Planted(ReplicaMutant::kForgetsRequests) &&
          answered_.Find(request.id, entry.clock, answer) != AnsweredRequests::Known::kNew) {
        continue;
      }
      answer = Judge(shard_, request, entry.clock, by_key, reached.revision, batch.change.writes);
      if (request.id.given()) answered_.Add(request.id, entry, answer);
    }
    answered_.Forget(entry.clock);
  }
  reached.forgotten = answered_.forgotten();
  answered_.Save(entry, batch.change);
  pending_->evaluated = true;
}

bool ShardStateMachine::Write(const raft::Raft& raft) {
  const StateChange& change = pending_->batch.change;
  if (Planted(ReplicaMutant::kAppliesApartFromData)) (void)host_.disk.states.Apply(state_, {.applied = change.applied});
  const absl::Status written = host_.disk.states.Apply(state_, change);
  if (written.ok()) return true;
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

}  // namespace troupe::replica
