#include "kvstore/replica/state_repair.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::replica {

std::vector<uint32_t> RepairSources(const RestoredCopy& damaged, const std::vector<raft::ReplicaId>& target) {
  std::vector<raft::ReplicaId> replicas = MembersOf(damaged.raft).voters;
  replicas.insert(replicas.end(), target.begin(), target.end());
  std::vector<uint32_t> nodes;
  for (const raft::ReplicaId replica : replicas) {
    const uint32_t node = NodeOf(replica);
    if (node != NodeOf(damaged.copy.replica) && std::ranges::count(nodes, node) == 0) nodes.push_back(node);
  }
  return nodes;
}

bool AdoptSnapshot(RestoredCopy& damaged, FetchedState snapshot) {
  const raft::LogPoint& at = snapshot.applied.point;
  raft::Restored& log = damaged.raft;
  // A new replica that has applied nothing does not even know the members.
  if (at.index < log.start.index || at.configuration.voters.empty()) return false;
  const size_t covered = at.index - log.start.index;
  const bool has_entry = covered > 0 && covered <= log.entries.size() && log.entries[covered - 1]->term == at.term;
  if (covered == 0 || has_entry) {
    log.entries.erase(log.entries.begin(), log.entries.begin() + static_cast<std::ptrdiff_t>(covered));
  } else {
    log.entries.clear();  // they are older than the snapshot, or contradict what was committed (Raft 7)
  }
  log.start = at;
  log.applied = at.index;
  log.hard_state.commit = std::max(log.hard_state.commit, at.index);
  if (at.term > log.hard_state.term) log.hard_state = {at.term, raft::kNobody, log.hard_state.commit};
  damaged.damage = absl::OkStatus();
  damaged.copy.state = snapshot.state;
  damaged.copy.start = at;
  damaged.applied = std::move(snapshot.applied);
  damaged.answers = std::move(snapshot.answers);
  damaged.next_expiry = snapshot.next_expiry;
  damaged.txn_rows = std::move(snapshot.txn_rows);
  return true;
}

// A leader never sends a follower a commit index beyond what the follower has acknowledged in that term. If the log
// ends earlier, the disk has lost synced writes, perhaps in a power failure, which the log's mark does not always show.
absl::Status CheckLogIsComplete(ShardId shard, const raft::Raft& raft, const raft::Message& message) {
  if (message.kind != raft::MessageKind::kHeartbeat || message.term < raft.term()) return absl::OkStatus();
  const raft::LogIndex last = raft.log().last_index();
  // A replica that has acknowledged anything in a term has had that term on its disk.
  if (message.commit <= (message.term == raft.term() ? last : raft::LogIndex())) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the log of ", ShardName(shard), " ends with entry ", last.value(),
                                          ", but had entry ", message.commit.value(), " on the disk"));
}

absl::StatusOr<uint32_t> StateRepair::NextSource(const std::vector<raft::ReplicaId>& target) {
  const std::vector<uint32_t> nodes = RepairSources(*damaged_, target);
  if (nodes.empty()) {
    host_.state_failed(damaged_->damage);
    return damaged_->damage;
  }
  if (attempts_ == 0)
    host_.healed(shard_, absl::StrCat("is being rebuilt from a Raft snapshot, because ", damaged_->damage.message()));
  return nodes[attempts_++ % nodes.size()];
}

LogWrite StateRepair::RepairedLog() const {
  const raft::Restored& log = damaged_->raft;
  return {.shard = shard_, .begin = damaged_->copy, .hard_state = log.hard_state, .append = log.entries, .sync = true};
}

RestoredCopy StateRepair::Finish() {
  busy_ = false;
  host_.healed(shard_, "is repaired");
  return *std::exchange(damaged_, std::nullopt);
}

}  // namespace troupe::replica
