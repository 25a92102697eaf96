#include "kvstore/replica/leadership/history_trimmer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/replica/commands/command.h"

namespace troupe::replica {

bool HistoryTrimmer::Tick(raft::Raft& raft, const HistoryExtent& history, Instant now) {
  if (!history.enabled || now < next_check_) return false;
  next_check_ = now + kInterval;
  const uint64_t through = std::exchange(position_, history.last);
  if (through <= history.trimmed || !IsWanted(raft, now)) return false;
  return raft.Propose(EncodeTrimHistory(host_.shard_clock->Now(now), through)).refusal == raft::Refusal::kNone;
}

bool HistoryTrimmer::IsWanted(const raft::Raft& raft, Instant now) const {
  if (host_.beats == nullptr || host_.map->cluster_version < kHistoryTrimVersion) return false;
  const auto has_excess = [this](const std::shared_ptr<const NodeSpace>& space) {
    return space != nullptr && space->excess_history.contains(shard_);
  };
  // A follower that is behind would not apply the trim, and so would ask for it again and again.
  return has_excess(host_.beats->own_space()) || std::ranges::any_of(raft.progress(), [&](const auto& peer) {
           return has_excess(host_.beats->SpaceOf(NodeOf(peer.first), now)) && peers_.IsCaughtUp(raft, peer.first, now);
         });
}

}  // namespace troupe::replica
