#include "kvstore/recovery/log_rewrite.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/storage/restore.h"
#include "kvstore/store/raise_revision.h"

namespace troupe::recovery {
namespace {

constexpr size_t kReadBytes = 4 << 20;
// A stamp of 0 leaves the shard's clock as it is.
constexpr uint64_t kNoStamp = 0;

// Damage disqualifies the replica. Any other error ends the inspection.
absl::Status NoteDamage(const absl::Status& status, RecoveryReport::Replica& replica) {
  if (!absl::IsDataLoss(status)) return status;
  replica.set_damage(absl::CHexEscape(status.message()));
  return absl::OkStatus();
}

absl::Status CheckState(ShardId shard, LogStore& logs, StateStore& states) {
  const absl::StatusOr<RestoredCopy> restored = Restore(shard, logs, states);
  if (!restored.ok()) return restored.status();
  if (!restored->damage.ok()) return restored->damage;
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(restored->copy.state);
  if (!view.ok()) return view.status();
  std::string from;
  do {
    absl::StatusOr<StateView::Piece> piece = (*view)->Read(from, kReadBytes);
    if (!piece.ok()) return piece.status();
    from = std::move(piece->next);
  } while (!from.empty());
  return absl::OkStatus();
}

// Follows the jumps of restores and recoveries, and counts each write as one. kRevisionGap covers the error.
uint64_t EstimateRevision(const AppliedPoint& applied, const std::vector<raft::EntryPtr>& entries) {
  uint64_t revision = applied.revision;
  for (const raft::EntryPtr& entry : entries) {
    if (entry->index <= applied.point.index || entry->kind != raft::EntryKind::kCommand) continue;
    const absl::StatusOr<LogCommand> command = DecodeCommand(entry->data);
    if (!command.ok()) continue;
    KeyRecords no_records;
    StateChange change{.applied = AppliedPoint{.revision = revision}};
    for (const auto& operation : command->operations) operation->Apply(no_records, change);
    revision = change.applied->revision;
    for (const WriteKeys& request : command->requests) {
      for (const WriteKey& write : request.writes) revision = std::max(revision + 1, write.restored_version);
    }
  }
  return revision;
}

// Uses whichever of the state and the log can be read.
void DescribeEnd(StateId state, LogStore& logs, const absl::StatusOr<StateStore*>& states,
                 RecoveryReport::Replica& replica) {
  AppliedPoint applied;
  if (states.ok()) applied = (*states)->Applied(state).value_or(std::nullopt).value_or(applied);
  const StoredLog log = logs.Load(static_cast<ShardId>(replica.shard())).value_or(StoredLog());
  replica.set_revision(EstimateRevision(applied, log.entries));
  replica.set_sealed(applied.sealed.has_value() || std::ranges::any_of(log.entries, IsSealEntry));
}

// Raises the shard above the revisions of all shards, and then by the gap.
std::vector<std::string> RevisionCommands(const Plan& plan, const ClusterMap& map, ShardId shard) {
  const SlotRange slots = map.shard_map().RangeOf(shard);
  const WriteKeys raise = RaiseRevisionAbove(plan.highest_revision(), slots, map.version);
  return {EncodeCommand(kNoStamp, {&raise}), EncodeSkipRevisions(kNoStamp, kRevisionGap)};
}

// Appends and commits the entries that make the group's replica its only voter, and then `commands`.
void AppendTakeover(const ClusterMap::Group& group, raft::LogIndex last, raft::Term term,
                    std::vector<std::string> commands, LogWrite& write) {
  const auto append = [&](raft::Entry entry) {
    entry.index = ++last;
    entry.term = term;
    write.append.push_back(std::make_shared<const raft::Entry>(std::move(entry)));
  };
  append({.kind = raft::EntryKind::kConfiguration, .configuration = {.voters = group.target}});
  append({.data = EncodeTarget(kNoStamp, {group.epoch, group.target})});
  for (std::string& command : commands) append({.data = std::move(command)});
  write.hard_state = raft::HardState{.term = term, .commit = last};
}

// Replicas that join later replay the log from the founder's configuration, so this one begins there, too.
LogWrite BeginReplica(ShardId shard, raft::ReplicaId id, StateId state) {
  return {.shard = shard,
          .begin = Copy{id, state, {.configuration = {.voters = {MakeReplicaId(kFounder, 1)}}}},
          .take_state = state};
}

// Begins a log at the state's applied point, as after a snapshot transfer.
LogWrite AdoptState(const Plan::Shard& choice, const RecoveryReport& report) {
  const auto& state = *std::ranges::find(report.states(), choice.state(), &RecoveryReport::State::id);
  raft::LogPoint start{.index = raft::LogIndex(state.index()), .term = raft::Term(state.term())};
  for (const uint64_t id : state.voters()) start.configuration.voters.emplace_back(id);
  for (const uint64_t id : state.learners()) start.configuration.learners.emplace_back(id);
  return {.shard = static_cast<ShardId>(choice.shard()),
          .begin = Copy{raft::ReplicaId(choice.replica()), StateId(state.id()), std::move(start)}};
}

// A log that was never truncated rebuilds its state under a new number, so damage to the old state does not matter.
absl::Status ReplayIfComplete(LogStore& logs, StateId& last_state, LogWrite& write) {
  absl::StatusOr<StoredLog> log = logs.Load(write.shard);
  if (!log.ok() || log->copy.start.index != raft::LogIndex()) return log.status();
  write.take_state = ++last_state;
  write.begin = Copy{log->copy.replica, last_state, log->copy.start};
  write.append = std::move(log->entries);
  return absl::OkStatus();
}

// Begins or keeps the log of a shard's chosen replica, and returns its last index.
absl::StatusOr<raft::LogIndex> PrepareLog(const Plan::Shard& choice, const RecoveryReport& report,
                                          const RewrittenStates& rewritten, LogStore& logs, StateId& last_state,
                                          LogWrite& write) {
  if (const auto made = rewritten.find(write.shard); made != rewritten.end()) {
    write.begin = made->second;
    write.take_state = made->second.state;
  } else if (choice.state() != 0) {
    write = AdoptState(choice, report);
  } else if (choice.outcome() == Plan::OUTCOME_LOST || choice.outcome() == Plan::OUTCOME_STATE_ONLY) {
    write = BeginReplica(write.shard, raft::ReplicaId(choice.replica()), ++last_state);
  } else {
    if (absl::Status loaded = ReplayIfComplete(logs, last_state, write); !loaded.ok()) return loaded;
    return raft::LogIndex(
        std::ranges::find(report.replicas(), choice.shard(), &RecoveryReport::Replica::shard)->last_index());
  }
  return write.begin->start.index;
}

// The epoch of the map is the version of its row.
std::string MapCommand(const ClusterMap& map) {
  const WriteKeys request = OneWrite({.key = kMapKey, .value = EncodeClusterMap(map), .restored_version = map.epoch});
  return EncodeCommand(kNoStamp, {&request});
}

}  // namespace

bool IsSealEntry(const raft::EntryPtr& entry) {
  if (entry->kind != raft::EntryKind::kCommand) return false;
  const absl::StatusOr<LogCommand> command = DecodeCommand(entry->data);
  return command.ok() && std::ranges::any_of(command->operations, [](const auto& each) { return each->Seals(); });
}

absl::Status ReportLogs(LogStore& logs, RecoveryReport& report) {
  report.set_saved_map(logs.SavedMap());
  for (const auto& [shard, erased] : logs.Tombstones()) {
    if (shard != kMapShard) report.set_highest_erased_shard(shard);
  }
  for (const auto& [shard, copy] : logs.Copies()) {
    RecoveryReport::Replica& replica = *report.add_replicas();
    replica.set_shard(shard);
    replica.set_id(copy.replica.value());
    const absl::StatusOr<StoredLog> log = logs.Load(shard);
    if (absl::Status noted = NoteDamage(log.status(), replica); !noted.ok()) return noted;
    if (!log.ok()) continue;
    replica.set_term(log->hard_state.term.value());
    replica.set_last_term((log->entries.empty() ? copy.start.term : log->entries.back()->term).value());
    replica.set_last_index(copy.start.index.value() + log->entries.size());
    const raft::Configuration members = MembersOf({.start = copy.start, .entries = log->entries});
    for (const raft::ReplicaId voter : members.voters) replica.add_voters(voter.value());
  }
  return absl::OkStatus();
}

absl::Status ReportStates(LogStore& logs, const absl::StatusOr<StateStore*>& states, RecoveryReport& report) {
  const std::map<ShardId, Copy> copies = logs.Copies();
  for (RecoveryReport::Replica& replica : *report.mutable_replicas()) {
    const auto shard = static_cast<ShardId>(replica.shard());
    DescribeEnd(copies.at(shard).state, logs, states, replica);
    const bool replayable = copies.at(shard).start.index == raft::LogIndex();
    if (replayable || !replica.damage().empty()) continue;
    const absl::Status checked = states.ok() ? CheckState(shard, logs, **states) : states.status();
    if (absl::Status noted = NoteDamage(checked, replica); !noted.ok()) return noted;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> LogsMatch(LogStore& logs, const RecoveryReport& report) {
  RecoveryReport now;
  if (absl::Status read = ReportLogs(logs, now); !read.ok()) return read;
  const auto position = [](const RecoveryReport::Replica& replica) {
    return std::tuple(replica.shard(), replica.id(), replica.term(), replica.last_term(), replica.last_index());
  };
  return now.saved_map() == report.saved_map() &&
         std::ranges::equal(now.replicas(), report.replicas(), {}, position, position);
}

absl::Status RewriteLogs(const Plan& plan, const RecoveryReport& report, LogStore& logs,
                         const RewrittenStates& rewritten) {
  if (logs.SavedMap() == plan.saved_map()) return absl::OkStatus();
  const absl::StatusOr<ClusterMap> map = DecodeSavedMap(plan.saved_map());
  if (!map.ok()) return map.status();
  std::vector<LogWrite> writes;
  StateId state = LastStateOf(report, logs);
  // A new log store must not reuse the numbers.
  if (HasLostLog(report)) writes.push_back({.shard = kMapShard, .take_state = state, .only_reserves = true});
  for (const auto& [shard, copy] : rewritten) state = std::max(state, copy.state);
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    const auto shard = static_cast<ShardId>(replica.shard());
    const bool chosen = map->groups.contains(shard) && map->groups.at(shard).leader.value() == replica.id();
    if (!chosen) writes.push_back({.shard = shard, .erase = true});
  }
  for (const Plan::Shard& choice : plan.shards()) {
    if (choice.node_name() != report.node_name()) continue;
    const auto shard = static_cast<ShardId>(choice.shard());
    LogWrite& write = writes.emplace_back(LogWrite{.shard = shard});
    const absl::StatusOr<raft::LogIndex> last = PrepareLog(choice, report, rewritten, logs, state, write);
    if (!last.ok()) return last.status();
    AppendTakeover(map->groups.at(shard), *last, raft::Term(choice.term()), RevisionCommands(plan, *map, shard), write);
  }
  if (const ClusterMap::Group& group = map->groups.at(kMapShard);
      NodeOf(group.leader) == map->Find(report.node_id())->number) {
    // The map group's terms count from 0, so it also skips the gaps of earlier recoveries.
    const uint64_t recoveries = map->epoch / kEpochGap;
    AppendTakeover(group, raft::LogIndex(), raft::Term(recoveries * kTermGap), {MapCommand(*map)},
                   writes.emplace_back(BeginReplica(kMapShard, group.leader, ++state)));
  }
  writes.push_back({.shard = kMapShard, .cluster_map = plan.saved_map()});
  std::vector<const LogWrite*> batch;
  batch.reserve(writes.size());
  for (const LogWrite& write : writes) batch.push_back(&write);
  return logs.Write(batch, /*sync=*/true);
}

}  // namespace troupe::recovery
