#include "tests/sim/harness/quorum_tracker.h"

#include <algorithm>

#include "tests/sim/harness/move_checker.h"

namespace troupe::sim {
namespace {

// A replica that is behind and appends nothing for this long is waiting, for space or for a snapshot.
constexpr Duration kTimeUntilStuck = absl::Seconds(2);

std::pair<raft::Term, raft::LogIndex> LastEntryOf(const StoredLog& log) {
  if (log.entries.empty()) return {log.copy.start.term, log.copy.start.index};
  return {log.entries.back()->term, log.entries.back()->index};
}

}  // namespace

void QuorumTracker::Look(const std::map<std::string, const MemoryDisk*>& disks,
                         const std::set<std::string>& unavailable, Instant now) {
  std::map<ShardId, LogsByNode> shards;
  for (const auto& [node, disk] : disks) {
    for (const auto& [shard, log] : disk->logs->now().logs) shards[shard][node] = &log;
  }
  for (const auto& [shard, logs] : shards) LookAtShard(shard, logs, unavailable, now);
}

void QuorumTracker::LookAtShard(ShardId shard, const LogsByNode& logs, const std::set<std::string>& unavailable,
                                Instant now) {
  const StoredLog& newest =
      *std::ranges::max_element(logs, {}, [](const auto& each) { return LastEntryOf(*each.second); })->second;
  const raft::Configuration& members = LastConfiguration(newest);
  std::set<std::string> working_voters;
  for (const auto& [node, log] : logs) {
    Replica& replica = replicas_[{node, shard}];
    const raft::LogIndex last_index = LastEntryOf(*log).second;
    const bool has_grown = std::exchange(replica.last_index, last_index) != last_index;
    if (has_grown || LastEntryOf(*log) == LastEntryOf(newest)) replica.progressed = now;
    const bool works = !unavailable.contains(node) && !IsStuck(node, shard, now);
    if (works && members.IsVoter(log->copy.replica)) working_voters.insert(node);
  }
  for (const auto& [node, log] : logs) {
    const size_t others = working_voters.size() - working_voters.count(node);
    if (members.IsVoter(log->copy.replica) && others <= members.voters.size() / 2)
      replicas_[{node, shard}].needed = now;
  }
}

bool QuorumTracker::WasNeeded(const std::string& node, ShardId shard, Instant since) const {
  const auto replica = replicas_.find({node, shard});
  return replica != replicas_.end() && replica->second.needed > since;
}

bool QuorumTracker::IsStuck(const std::string& node, ShardId shard, Instant now) const {
  const auto replica = replicas_.find({node, shard});
  return replica != replicas_.end() && now - replica->second.progressed >= kTimeUntilStuck;
}

}  // namespace troupe::sim
