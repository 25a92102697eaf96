#include "kvstore/recovery/recovery_plan.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/revision_floor.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/recovery/state_matching.h"
#include "kvstore/store/raise_revision.h"
#include "troupe/internal/v1/membership.pb.h"

namespace troupe::recovery {
namespace {

// A replica's ID holds a node number and an epoch. Each may have used half of its range, which leaves room for the gaps
// that a recovery adds.
constexpr uint64_t kMaxEpoch = uint64_t{1} << (kCopyBits - 1);
constexpr uint32_t kMaxNodeNumber = uint32_t{1} << (63 - kCopyBits);

// Cluster IDs and node IDs are hexadecimal. A recovery replaces the first digits of the cluster ID with a nonce, raises
// the next ones as a counter, and keeps the second half.
constexpr size_t kHexIdDigits = 32;
constexpr size_t kIdNonceDigits = 8;
constexpr size_t kIdCounterDigits = 8;

// An intact replica with a log, from which its shard could continue.
struct SourceCandidate {
  const RecoveryReport::Replica* replica = nullptr;  // points into its report
  uint32_t node = 0;
  bool stale = false;  // it was joining or leaving its group, and may be far behind
};

bool IsHexId(const std::string& id) {
  return id.size() == kHexIdDigits && id.find_first_not_of("0123456789abcdef") == std::string::npos;
}

bool IsPrintable(const std::string& text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

uint32_t NodeNumberOf(const RecoveryReport::Replica& replica) { return NodeOf(raft::ReplicaId(replica.id())); }

bool IsWellFormedState(const RecoveryReport::State& state) {
  return state.id() > 0 && std::max({state.term(), state.index(), state.revision()}) <= INT64_MAX &&
         state.first_slot() <= state.last_slot() && state.last_slot() <= UINT16_MAX;
}

// Reports are files that a user may have edited. The planning relies on these bounds, for example to add its gaps.
bool IsWellFormed(const RecoveryReport& report) {
  // A node reports replicas if it has its log, and states if it does not.
  if (HasLostLog(report) ? !report.replicas().empty() : !report.states().empty()) return false;
  if (!std::ranges::all_of(report.states(), IsWellFormedState)) return false;
  std::set<uint32_t> shards;
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    const uint32_t node = NodeNumberOf(replica);
    if (node == 0 || node != NodeNumberOf(report.replicas(0)) || replica.term() > INT64_MAX) return false;
    if (replica.shard() > kMapShard || !shards.insert(replica.shard()).second) return false;
    if (replica.revision() > INT64_MAX) return false;
  }
  return IsHexId(report.cluster_id()) && IsHexId(report.node_id()) && IsPrintable(report.node_name()) &&
         std::ranges::all_of(report.peers(), IsPrintable);
}

absl::Status CheckReports(const std::vector<RecoveryReport>& reports) {
  if (reports.empty()) return absl::InvalidArgumentError("there is no report to plan from");
  std::set<std::string> ids, names;
  for (const RecoveryReport& report : reports) {
    if (!IsWellFormed(report)) {
      return absl::InvalidArgumentError("a report is incomplete or was edited\n  inspect the directories again");
    }
    if (report.format() > kNewestClusterVersion) {
      return absl::InvalidArgumentError(absl::StrCat("node ", report.node_name(), " has format ", report.format(),
                                                     "\n  use its release for all steps of the recovery"));
    }
    if (report.cluster_id() != reports.front().cluster_id()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "node ", reports.front().node_name(), " belongs to cluster ", reports.front().cluster_id(), ", but node ",
          report.node_name(), " to cluster ", report.cluster_id(), "\n  name only survivors of one cluster"));
    }
    if (!ids.insert(report.node_id()).second || !names.insert(report.node_name()).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("node ", report.node_name(), " is given twice\n  name one directory of each node"));
    }
  }
  return absl::OkStatus();
}

// Returns the empty map, of epoch 0, if none was saved. A damaged map is not an error, since a running node would only
// fetch it again.
ClusterMap NewestMap(const std::vector<RecoveryReport>& reports) {
  ClusterMap newest{.version = kOldestClusterVersion};
  for (const RecoveryReport& report : reports) {
    absl::StatusOr<ClusterMap> map = DecodeSavedMap(report.saved_map());
    if (map.ok() && map->epoch > newest.epoch) newest = *std::move(map);
  }
  return newest;
}

// Until a map is saved, the bootstrap node has a replica of every shard, and one of the map group.
uint32_t CountShardsWithoutMap(const std::vector<RecoveryReport>& reports, uint32_t default_shards) {
  for (const RecoveryReport& report : reports) {
    if (report.replicas_size() > 1 && NodeNumberOf(report.replicas(0)) == kFounder) {
      return static_cast<uint32_t>(report.replicas_size()) - 1;
    }
  }
  return default_shards;
}

std::vector<uint32_t> ShardsNamedIn(const RecoveryReport& report) {
  std::vector<uint32_t> shards = {report.highest_erased_shard()};
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    if (replica.shard() != kMapShard) shards.push_back(replica.shard());
  }
  for (const RecoveryReport::State& state : report.states()) shards.push_back(state.shard());
  return shards;
}

// Returns the shards of the new cluster. The saved map may lag behind a split. Any replica of a child proves the split,
// even an empty, damaged or erased one.
absl::StatusOr<ShardMap> ProvenShards(const std::vector<RecoveryReport>& reports, const ClusterMap& old,
                                      uint32_t default_shards) {
  const uint32_t unsaved = CountShardsWithoutMap(reports, default_shards);
  std::optional<ShardMap> shards = old.epoch > 0 ? old.shard_map() : ShardMap::FromCounts(unsaved, unsaved);
  if (!shards.has_value()) return absl::InvalidArgumentError("the number of shards is out of range");
  for (const RecoveryReport& report : reports) {
    const bool may_split = old.epoch > 0 && std::max(old.version, report.format()) >= kSplitVersion;
    for (const uint32_t shard : ShardsNamedIn(report)) {
      if (shard < shards->end()) continue;
      if (!may_split || !shards->IsValid(shard)) {
        return absl::InvalidArgumentError(absl::StrCat("node ", report.node_name(), " has shard ", shard,
                                                       ", but the cluster has ", shards->size(), " shards"));
      }
      shards = shards->WithSize(shards->FirstSizeWith(static_cast<ShardId>(shard)));
    }
  }
  return *shards;
}

// Adds the node to the new map, and raises the map's version and counters to what the node has seen. The node's number
// stays 0 if neither the old map nor a replica tells it.
void AddSurvivorToMap(const RecoveryReport& report, const ClusterMap& old, ClusterMap& map) {
  // A directory's format is raised before anything of that version is written to it. The saved map may lag behind.
  map.version = std::max(map.version, report.format());
  const ClusterMap::Node* known = old.Find(report.node_id());
  ClusterMap::Node& node = map.nodes.emplace_back(known == nullptr ? ClusterMap::Node() : *known);
  node.id = report.node_id();
  node.name = report.node_name();
  node.state = ClusterMap::NodeState::kActive;
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    node.number = NodeNumberOf(replica);
    // Replica IDs are made from the epoch. The new epoch must exceed them all, or a new replica could get a used ID.
    const uint64_t epoch_in_id = replica.id() - MakeReplicaId(node.number, 0).value();
    map.epoch = std::max(map.epoch, epoch_in_id);
  }
  for (const RecoveryReport::State& state : report.states()) map.epoch = std::max(map.epoch, state.target_epoch());
  map.last_node_number = std::max(map.last_node_number, node.number);
}

// The new map, without its groups.
absl::StatusOr<ClusterMap> MapOfSurvivors(const std::vector<RecoveryReport>& reports, const ClusterMap& old,
                                          ShardMap shards) {
  // The recovered cluster regains its replicas through replica moves, which need at least kScaleOutVersion.
  ClusterMap map{.epoch = old.epoch,
                 .version = std::max(old.version, kScaleOutVersion),
                 .replication_factor = old.replication_factor,
                 .paused = old.paused,
                 .last_node_number = old.last_node_number,
                 .auto_split = old.auto_split,
                 .restoring = old.restoring,
                 .origin = reports.front().cluster_id()};
  // Both counts stay 0 in a cluster that has never ordered a split.
  if (old.wanted_shards != 0 || shards.size() > shards.founding()) {
    map.founding_shards = shards.founding();
    map.wanted_shards = std::max(old.wanted_shards, shards.size());
  }
  for (const RecoveryReport& report : reports) AddSurvivorToMap(report, old, map);

  if (map.epoch > kMaxEpoch || map.last_node_number > kMaxNodeNumber) {
    return absl::InvalidArgumentError(
        "the cluster's counters are too high for a recovery\n  restore a backup into a new cluster");
  }
  map.epoch += kEpochGap;
  map.last_node_number += kNodeNumberGap;
  // New numbers are given only after the gap, since a lost node may have any number within it.
  for (ClusterMap::Node& node : map.nodes) {
    if (node.number == 0) node.number = ++map.last_node_number;
  }

  std::ranges::sort(map.nodes, {}, &ClusterMap::Node::number);
  if (std::ranges::adjacent_find(map.nodes, {}, &ClusterMap::Node::number) != map.nodes.end()) {
    return absl::InvalidArgumentError("two reports have replicas of the same node\n  inspect the directories again");
  }
  if (std::ranges::none_of(map.nodes, &ClusterMap::Node::storage)) {
    return absl::InvalidArgumentError(
        "all these nodes run with --storage=off\n  name a node that stores data, or restore a backup into a new "
        "cluster");
  }
  return map;
}

bool IsStale(const RecoveryReport::Replica& replica, const ClusterMap& old) {
  const raft::ReplicaId id(replica.id());
  const ClusterMap::Group* group = old.GroupFor(static_cast<ShardId>(replica.shard()));
  // A standby has no vote either, but follows its voter as closely as any follower.
  if (group != nullptr && id == group->standby) return false;
  // A replica that is newer than the map is missing from the target too, although it is not leaving.
  const bool leaving = group != nullptr && old.Knows(id) && std::ranges::count(group->target, id) == 0;
  const bool votes = std::ranges::count(replica.voters(), replica.id()) > 0;
  return leaving || !votes;
}

internal::v1::LineageFile LineageOf(const RecoveryReport& report) {
  internal::v1::LineageFile file;
  if (!file.ParseFromString(report.lineage()) || file.cluster_id() != report.cluster_id()) file.Clear();
  return file;
}

// Whether a witness has seen a later state of the node than its directory holds. The node may then have forgotten
// writes that it acknowledged. A node makes the same check when it starts (cluster/membership/lineage.h).
bool IsRolledBack(const RecoveryReport& report, const std::vector<RecoveryReport>& witnesses) {
  const internal::v1::LineageFile own = LineageOf(report);
  return std::ranges::any_of(witnesses, [&](const RecoveryReport& witness) {
    const internal::v1::LineageFile file = LineageOf(witness);
    const auto peer = file.peers().find(report.node_id());
    if (peer == file.peers().end()) return false;
    const internal::v1::LineageMark& seen = peer->second.seen();
    const auto run = std::ranges::find(own.runs(), seen.token(), &internal::v1::LineageMark::token);
    if (run != own.runs().end()) return run->progress() < seen.progress();
    // The directory does not know the process that the witness saw. That proves nothing if the process is older than
    // all that the directory remembers.
    const uint64_t oldest_checkable = own.runs().empty() ? report.generation() + 1 : own.runs(0).generation();
    return seen.generation() >= oldest_checkable;
  });
}

// Whether the report has a log or a state of a shard whose only voter is on this node.
bool HasShardWithSoleVoterOn(uint32_t node, const RecoveryReport& report) {
  const auto is_sole_voter = [node](const auto& voters) {
    return voters.size() == 1 && NodeOf(raft::ReplicaId(voters[0])) == node;
  };
  const auto log_counts = [&](const RecoveryReport::Replica& log) {
    return log.shard() != kMapShard && log.last_index() > 0 && is_sole_voter(log.voters());
  };
  const auto state_counts = [&](const RecoveryReport::State& state) {
    return !state.is_map() && state.index() > 0 && is_sole_voter(state.voters());
  };
  return std::ranges::any_of(report.replicas(), log_counts) || std::ranges::any_of(report.states(), state_counts);
}

// A sole voter needs nobody to accept writes, so it may have gone on from its older state. It and its standby then have
// different histories, and choosing the better source for each shard would mix those. The shards are not compared one
// by one, because each history may have split them differently. A shard that has moved away has another voter, and is
// no standby.
absl::Status CheckOneHistory(const RecoveryReport& rolled_back, const std::vector<RecoveryReport>& reports,
                             const ClusterMap& map) {
  const ClusterMap::Node* node = map.Find(rolled_back.node_id());
  CHECK(node != nullptr) << "the new map has every survivor";
  if (!HasShardWithSoleVoterOn(node->number, rolled_back)) return absl::OkStatus();
  for (const RecoveryReport& other : reports) {
    if (&other == &rolled_back || !HasShardWithSoleVoterOn(node->number, other)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the directory of node ", rolled_back.node_name(), " was rolled back, so it and that of node ",
        other.node_name(), " may each have writes that the other lacks\n  name only the one to continue from, and ",
        "keep the other; to read both, recover each by itself and use troupe export"));
  }
  return absl::OkStatus();
}

// A majority of the newest log's voters intersects every quorum that could have committed more.
Plan::Outcome OutcomeOf(const SourceCandidate& best, const std::vector<SourceCandidate>& candidates) {
  const auto& voters = best.replica->voters();
  const auto surviving = std::ranges::count_if(
      candidates, [&](const SourceCandidate& other) { return std::ranges::count(voters, other.replica->id()) > 0; });
  if (surviving > voters.size() / 2) return Plan::OUTCOME_COMPLETE;
  return best.stale ? Plan::OUTCOME_STALE : Plan::OUTCOME_MAY_LACK_WRITES;
}

// A state has only committed entries, so a log that is shorter or ends in an older term lacks some of them.
bool Reaches(const RecoveryReport::Replica& log, const RecoveryReport::State& state) {
  return log.last_term() >= state.term() && log.last_index() >= state.index();
}

// Picks the only voter of each group. Among equals it takes the node with the fewest so far.
class VoterChooser {
 public:
  VoterChooser(const std::vector<RecoveryReport>& reports, const ClusterMap& old, const ClusterMap& map,
               ShardMap shards)
      : map_(map), shards_(shards) {
    for (const RecoveryReport& report : reports) {
      for (const RecoveryReport::Replica& replica : report.replicas()) {
        // A damaged or empty replica cannot be the source, but its term has been used all the same.
        terms_[replica.shard()] = std::max(terms_[replica.shard()], replica.term());
        if (!replica.damage().empty() || replica.last_index() == 0) continue;
        candidates_[replica.shard()].push_back(
            {.replica = &replica, .node = NodeNumberOf(replica), .stale = IsStale(replica, old)});
      }
      if (HasLostLog(report)) AddStates(report, old);
    }
  }

  Plan::Shard Choose(ShardId shard) {
    Plan::Shard choice = ChooseSource(shard);
    // A child inherits its parent's term, so the terms of all ancestors count. The nearest ancestor with data stands in
    // for a shard that has none.
    uint64_t term = std::max(terms_[shard], highest_state_term_);
    for (auto ancestor = shards_.ParentOf(shard); ancestor.has_value(); ancestor = shards_.ParentOf(*ancestor)) {
      term = std::max(term, terms_[*ancestor]);
      if (choice.replica() == 0) choice = ChooseFromAncestor(*ancestor);
    }
    if (choice.replica() == 0) {
      // The shard starts empty. That does not count as lost if a surviving state shows that it was empty.
      choice.set_outcome(empty_.contains(shard) ? Plan::OUTCOME_STATE_ONLY : Plan::OUTCOME_LOST);
      choice.set_replica(NewReplica().value());
    }
    choice.set_shard(shard);
    choice.set_term(term + kTermGap);
    const uint32_t node = NodeOf(raft::ReplicaId(choice.replica()));
    const ClusterMap::Node* survivor = map_.Find(node);
    CHECK(survivor != nullptr) << "the voter is on a node of the new map";
    choice.set_node_name(survivor->name);
    ++load_[node];
    return choice;
  }

  // An ID for an empty replica, on the storage node that has the fewest voters so far.
  raft::ReplicaId NewReplica() {
    const auto cost = [this](const ClusterMap::Node& node) { return std::pair(!node.storage, load_[node.number]); };
    return NewReplicaOn(std::ranges::min_element(map_.nodes, {}, cost)->number);
  }

 private:
  // The ID of a replica that the new map's own epoch places. ClusterMap::NewReplicaId is for the epoch after it.
  raft::ReplicaId NewReplicaOn(uint32_t node) const { return MakeReplicaId(node, map_.epoch + 1); }

  // This and ChooseFromAncestor leave `replica` at 0 if no data of that shard survives.
  Plan::Shard ChooseSource(ShardId shard) {
    const SourceCandidate* log = BestLog(shard);
    const MatchedState* state = BestState(shard);
    Plan::Shard choice;
    if (log != nullptr && (state == nullptr || Reaches(*log->replica, *state->state))) {
      choice.set_outcome(OutcomeOf(*log, candidates_[shard]));
      choice.set_replica(log->replica->id());
      choice.set_unseal(log->replica->sealed());
    } else if (state != nullptr) {
      choice.set_outcome(Plan::OUTCOME_STATE_ONLY);
      choice.set_replica(state->replica.value());
      choice.set_state(state->state->id());
      choice.set_unseal(state->state->sealed());
    }
    return choice;
  }

  Plan::Shard ChooseFromAncestor(ShardId ancestor) {
    Plan::Shard choice = ChooseSource(ancestor);
    if (choice.replica() == 0) return choice;
    choice.set_outcome(Plan::OUTCOME_FROM_ANCESTOR);
    choice.set_ancestor(ancestor);
    choice.clear_unseal();
    // The node may have an empty replica or a tombstone with the ancestor's ID, so the child gets a new ID.
    choice.set_replica(NewReplicaOn(NodeOf(raft::ReplicaId(choice.replica()))).value());
    return choice;
  }

  void AddStates(const RecoveryReport& report, const ClusterMap& old) {
    MatchedStates matched = MatchStates(report, old);
    for (const auto& [shard, state] : matched.usable) states_[shard].push_back(state);
    empty_.merge(matched.empty);
    for (const auto& state : report.states()) highest_state_term_ = std::max(highest_state_term_, state.term());
  }

  // Logs are compared as in a Raft election, so that the best one has every entry that a surviving quorum committed.
  const SourceCandidate* BestLog(ShardId shard) {
    const auto rank = [this](const SourceCandidate& each) {
      return std::tuple(each.replica->last_term(), each.replica->last_index(), !each.stale, -load_[each.node]);
    };
    return candidates_[shard].empty() ? nullptr : &*std::ranges::max_element(candidates_[shard], {}, rank);
  }

  const MatchedState* BestState(ShardId shard) {
    const auto rank = [this](const MatchedState& each) {
      return std::tuple(each.state->term(), each.state->index(), -load_[NodeOf(each.replica)]);
    };
    return states_[shard].empty() ? nullptr : &*std::ranges::max_element(states_[shard], {}, rank);
  }

  const ClusterMap& map_;  // the new one
  const ShardMap shards_;

  // What the survivors have, by shard. The constructor collects it.
  std::map<uint32_t, std::vector<SourceCandidate>> candidates_;
  std::map<ShardId, std::vector<MatchedState>> states_;  // the usable states of nodes that have lost their logs
  std::set<ShardId> empty_;                              // the shards that such a node shows to have been empty
  std::map<uint32_t, uint64_t> terms_;                   // the highest term of any replica, usable or not
  uint64_t highest_state_term_ = 0;                      // counts for all shards, since not every state can be matched

  std::map<uint32_t, int> load_;  // by node number: how many voters Choose has put there
};

// Each recovery makes the revisions jump by kRevisionGap. A lost log may have held such jumps that no state had
// flushed. The node was started after each recovery, so the number of its starts limits the number of jumps.
uint64_t UnflushedJumps(const std::vector<RecoveryReport>& reports) {
  uint64_t starts = 0;
  for (const RecoveryReport& report : reports) {
    if (HasLostLog(report)) starts = std::max(starts, report.generation());
  }
  constexpr uint64_t kMaxRecoveries = kMaxEpoch / kEpochGap;
  return std::min(starts, kMaxRecoveries) * kRevisionGap;
}

// Damaged and discarded replicas count, too. So do other shards: a restore or recovery has raised all of them alike,
// which tells where a lost shard, or one whose survivor has missed that, had got to.
uint64_t HighestRevision(const std::vector<RecoveryReport>& reports, const ClusterMap& map) {
  // Each recovery has added kEpochGap to the epoch, including this one.
  CHECK_GE(map.epoch, kEpochGap);
  const uint64_t earlier_recoveries = map.epoch / kEpochGap - 1;
  uint64_t highest = std::max<uint64_t>(1, earlier_recoveries * kRevisionGap);
  for (const RecoveryReport& report : reports) {
    for (const RecoveryReport::Replica& replica : report.replicas()) {
      if (replica.shard() != kMapShard) highest = std::max(highest, replica.revision());
    }
    for (const RecoveryReport::State& state : report.states()) highest = std::max(highest, state.revision());
  }
  return highest + UnflushedJumps(reports);
}

// Copies of these directories may have been recovered before, so the revisions follow the time.
uint64_t FloorOfRecovery(uint64_t highest_revision, const ClusterMap& old, const PlanOptions& options) {
  const absl::Time now = absl::FromUnixMicros(options.unix_micros);
  // A directory does not record its age, but the floor tells when the revisions last jumped.
  const absl::Time jumped_at =
      old.number_floor < kRevisionGap ? now : kRevisionEpoch + (old.number_floor - kRevisionGap) * kRevisionStep;
  return RevisionFloor(std::max(highest_revision, old.number_floor), jumped_at, now, kRevisionStep);
}

ClusterMap::Group GroupOf(raft::ReplicaId voter, uint64_t epoch) {
  return {.target = {voter}, .epoch = epoch, .members = {voter}, .leader = voter};
}

// No directory records its own address. But a survivor's is missing from its own list, and a lost node's from none.
std::vector<std::string> AddressesOfSurvivors(const std::vector<RecoveryReport>& reports) {
  std::map<std::string, size_t> lists;
  for (const RecoveryReport& report : reports) {
    for (const std::string& peer : std::set(report.peers().begin(), report.peers().end())) ++lists[peer];
  }
  std::vector<std::string> addresses;
  for (const auto& [address, count] : lists) {
    if (count < reports.size()) addresses.push_back(address);
  }
  return addresses;
}

// Gossip recognizes a successor by the raised counter and the unchanged second half (cluster/swim/join.cc).
std::string SuccessorId(const std::string& id, uint32_t nonce) {
  const std::string old_counter = id.substr(kIdNonceDigits, kIdCounterDigits);
  const auto counter = static_cast<uint32_t>(std::stoul(old_counter, nullptr, /*base=*/16) + 1);
  return absl::StrFormat("%08x%08x%s", nonce, counter, id.substr(kIdNonceDigits + kIdCounterDigits));
}

// Adds each shard's voter to the plan, and all groups to the new map. The plan must have its `rolled_back_nodes`.
void ChooseVoters(const std::vector<RecoveryReport>& reports, const ClusterMap& old, const ShardMap& shards,
                  ClusterMap& map, Plan& plan) {
  VoterChooser chooser(reports, old, map, shards);
  for (const ShardId shard : shards.shards()) {
    Plan::Shard choice = chooser.Choose(shard);
    // A quorum with a member that has forgotten writes proves nothing.
    if (choice.outcome() == Plan::OUTCOME_COMPLETE && !plan.rolled_back_nodes().empty()) {
      choice.set_outcome(Plan::OUTCOME_MAY_LACK_WRITES);
    }
    map.groups[shard] = GroupOf(raft::ReplicaId(choice.replica()), map.epoch);
    *plan.add_shards() = std::move(choice);
  }
  // The map group holds nothing but the map, so it is always reinitialized.
  map.groups[kMapShard] = GroupOf(chooser.NewReplica(), map.epoch);
}

}  // namespace

absl::StatusOr<Plan> PlanRecovery(std::vector<RecoveryReport> reports, const PlanOptions& options) {
  // The plan must not depend on the order in which the user names the reports.
  std::ranges::sort(reports, {}, [](const RecoveryReport& report) { return report.node_name(); });
  if (absl::Status valid = CheckReports(reports); !valid.ok()) return valid;
  const ClusterMap old = NewestMap(reports);
  if (old.epoch == 0 && std::ranges::all_of(reports, HasLostLog)) {
    return absl::FailedPreconditionError(
        "the Raft logs are lost, and no state has the cluster map, which tells the shards apart\n  add more survivors, "
        "or keep the directories and restore a backup into a new cluster");
  }
  const absl::StatusOr<ShardMap> shards = ProvenShards(reports, old, options.default_shards);
  if (!shards.ok()) return shards.status();
  absl::StatusOr<ClusterMap> map = MapOfSurvivors(reports, old, *shards);
  if (!map.ok()) return map.status();

  Plan plan;
  for (const RecoveryReport& report : reports) {
    if (!IsRolledBack(report, reports)) continue;
    if (absl::Status one = CheckOneHistory(report, reports, *map); !one.ok()) return one;
    plan.add_rolled_back_nodes(report.node_name());
  }
  ChooseVoters(reports, old, *shards, *map, plan);
  plan.set_highest_revision(FloorOfRecovery(HighestRevision(reports, *map), old, options));
  if (map->version >= kNumberFloorVersion) map->number_floor = plan.highest_revision() + kRevisionGap;
  plan.set_saved_map(EncodeSavedMap(*map));
  plan.set_new_cluster_id(SuccessorId(reports.front().cluster_id(), options.nonce));
  for (const std::string& address : AddressesOfSurvivors(reports)) plan.add_peers(address);
  for (const ClusterMap::Node& node : old.nodes) {
    if (map->Find(node.id) == nullptr && !node.removed()) plan.add_fenced_nodes(node.name);
  }

  // The plan carries its inputs, so that CheckPlan can compute it again.
  plan.set_default_shards(options.default_shards);
  plan.set_nonce(options.nonce);
  plan.set_unix_micros(options.unix_micros);
  for (const RecoveryReport& report : reports) *plan.add_reports() = report;
  return plan;
}

absl::Status CheckPlan(const Plan& plan) {
  const absl::StatusOr<Plan> expected =
      PlanRecovery({plan.reports().begin(), plan.reports().end()},
                   {.default_shards = plan.default_shards(), .nonce = plan.nonce(), .unix_micros = plan.unix_micros()});
  if (expected.ok() && expected->SerializeAsString() == plan.SerializeAsString()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the plan is incomplete, was edited, or was made by another release\n  use the unchanged output of: troupe-node "
      "recover plan");
}

bool LosesShards(const Plan& plan) {
  return std::ranges::any_of(plan.shards(),
                             [](const Plan::Shard& shard) { return shard.outcome() == Plan::OUTCOME_LOST; });
}

bool UsesStatesWithoutLogs(const Plan& plan) {
  return std::ranges::count(plan.shards(), Plan::OUTCOME_STATE_ONLY, &Plan::Shard::outcome) > 0;
}

bool UsesAncestors(const Plan& plan) {
  return std::ranges::count(plan.shards(), Plan::OUTCOME_FROM_ANCESTOR, &Plan::Shard::outcome) > 0;
}

}  // namespace troupe::recovery
