#include "kvstore/storage/restore.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {

namespace {

// Whether a state that has got so far can be brought up by a log that begins there.
absl::Status CheckStart(ShardId shard, raft::LogIndex start, raft::LogIndex reached) {
  if (reached >= start) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("shard ", shard, ": the log begins after entry ", start.value(),
                                          ", but the state ends with entry ", reached.value(),
                                          ": the state was lost, or an older one was put in its place"));
}

// Reads what the state has; an error is damage.
absl::Status RestoreState(ShardId shard, StateStore& states, RestoredCopy& restored) {
  const StateId state = restored.copy.state;
  absl::StatusOr<std::optional<AppliedPoint>> applied = states.Applied(state);
  if (!applied.ok()) return applied.status();
  restored.applied = applied->value_or(AppliedPoint{.point = {.configuration = restored.raft.start.configuration}});
  const raft::LogIndex reached = restored.raft.applied = restored.applied.point.index;
  if (absl::Status sound = CheckStart(shard, restored.raft.start.index, reached); !sound.ok()) return sound;
  absl::StatusOr<std::vector<AnswersRow>> answers = states.Answers(state);
  if (!answers.ok()) return answers.status();
  restored.answers = *std::move(answers);
  const absl::StatusOr<std::vector<Expiry>> expiries = states.Expiries(state, /*from=*/0, /*most=*/1);
  if (!expiries.ok()) return expiries.status();
  if (!expiries->empty()) restored.next_expiry = expiries->front().at;
  absl::StatusOr<std::vector<KeyRecord>> txn_rows = states.ReadTxnRows(state);
  if (txn_rows.ok()) restored.txn_rows = *std::move(txn_rows);
  return txn_rows.status();
}

}  // namespace

bool OthersHave(const raft::Configuration& configuration, raft::ReplicaId self) {
  return std::any_of(configuration.voters.begin(), configuration.voters.end(),
                     [self](raft::ReplicaId voter) { return voter != self; });
}

absl::Status LogDamaged(const absl::Status& why) {
  if (!absl::IsDataLoss(why)) return why;
  return absl::DataLossError(
      absl::StrCat(why.message(),
                   "\n  if other nodes have replicas, start this one with --reinitialize: it comes "
                   "back as a new node and gets its data from them"
                   "\n  if none has, or most nodes have lost their logs, run: troupe-node recover DATA_DIR..."));
}

absl::StatusOr<RestoredCopy> Restore(ShardId shard, LogStore& logs, StateStore& states) {
  absl::StatusOr<StoredLog> log = logs.Load(shard);
  if (!log.ok()) return log.status();
  RestoredCopy restored{
      .copy = log->copy,
      .raft = {.hard_state = log->hard_state, .start = log->copy.start, .entries = std::move(log->entries)}};
  restored.damage = RestoreState(shard, states, restored);
  const raft::LogIndex last = restored.raft.start.index + restored.raft.entries.size();
  if (!restored.damage.ok()) return restored;
  const bool partial = restored.applied.partial_requests > 0;
  const raft::LogIndex begun = restored.raft.applied + (partial ? 1 : 0);
  if (begun > last) {
    return absl::DataLossError(absl::StrCat("shard ", shard, ": the state has entry ", begun.value(),
                                            ", but the log ends with entry ", last.value(),
                                            ": the log was lost, or an older one was put in its place"));
  }
  // It must be finished also without a leader, since no snapshot can be taken before.
  if (partial) restored.raft.hard_state.commit = std::max(restored.raft.hard_state.commit, begun);
  return restored;
}

raft::Configuration MembersOf(const raft::Restored& log) {
  const auto last = std::find_if(log.entries.rbegin(), log.entries.rend(), [](const raft::EntryPtr& entry) {
    return entry->kind == raft::EntryKind::kConfiguration;
  });
  return last == log.entries.rend() ? log.start.configuration : (**last).configuration;
}

absl::Status CheckStates(const LogStore& logs, StateStore& states) {
  for (const auto& [shard, copy] : logs.Copies()) {
    const absl::StatusOr<std::optional<AppliedPoint>> applied = states.Applied(copy.state);
    if (!applied.ok()) return applied.status();
    const raft::LogIndex reached = applied->has_value() ? (**applied).point.index : raft::LogIndex();
    if (absl::Status sound = CheckStart(shard, copy.start.index, reached); !sound.ok()) return sound;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> CanFetchStates(LogStore& logs) {
  for (const auto& [shard, copy] : logs.Copies()) {
    if (copy.start.index == raft::LogIndex()) continue;
    const absl::StatusOr<StoredLog> log = logs.Load(shard);
    if (!log.ok()) return log.status();
    if (!OthersHave(MembersOf({.start = log->copy.start, .entries = log->entries}), copy.replica)) return false;
  }
  return true;
}

absl::Status DropOrphans(const LogStore& logs, StateStore& states) {
  std::set<StateId> owned;
  for (const auto& [shard, copy] : logs.Copies()) owned.insert(copy.state);
  for (const auto& [shard, state] : logs.Unfinished()) owned.insert(state);
  absl::StatusOr<std::vector<StateId>> present = states.States();
  if (absl::IsDataLoss(present.status())) {
    // Nobody can tell any more which states there are, but any that is there has a number that was taken.
    present = std::vector<StateId>();
    for (StateId state(1); state <= logs.highest_state(); ++state) present->push_back(state);
  }
  if (!present.ok()) return present.status();
  for (StateId state : *present) {
    if (owned.contains(state)) continue;
    if (absl::Status dropped = states.Drop(state); !dropped.ok()) return dropped;
  }
  return absl::OkStatus();
}

absl::Status FoundCopies(ShardId shards, LogStore& logs) {
  const raft::ReplicaId alone = MakeReplicaId(kFounder, 1);
  std::vector<LogWrite> writes;
  for (ShardId i = 0; i <= shards; ++i) {
    const StateId state(i + uint64_t{1});
    writes.push_back({.shard = i < shards ? i : kMapShard,
                      .begin = Copy{alone, state, {.configuration = {.voters = {alone}}}},
                      .hard_state = raft::HardState(),
                      .take_state = state});
  }
  std::vector<const LogWrite*> round;
  for (const LogWrite& write : writes) round.push_back(&write);
  return logs.Write(round, /*sync=*/true);
}

}  // namespace troupe
