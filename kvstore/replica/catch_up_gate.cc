#include "kvstore/replica/catch_up_gate.h"

#include <algorithm>
#include <cstdint>

#include "kvstore/raft/quorum.h"

namespace troupe::replica {

bool CatchUpGate::Admits(const raft::Raft& raft, const raft::Message& message, Instant now) {
  // A heartbeat's `committed` would not do: a new leader puts the end of its log there.
  if (message.kind == raft::MessageKind::kAppend) committed_ = std::max(committed_, message.commit);
  if (message.kind == raft::MessageKind::kSnapshot) {
    committed_ = std::max(committed_, message.snapshot.at.index);
    // The snapshot may take the last space, so nothing shows yet that the entries after it will fit.
    refuses_entries_ = true;
  }
  if (!IsOutdated(raft)) paused_since_.reset();
  if (message.kind != raft::MessageKind::kAppend || message.entries.empty()) return true;
  if (state_dropped_) return false;
  if (message.index > raft.log().last_index()) return true;  // Raft refuses it, and tells the leader where the log ends
  const Admission admission = AdmitEntries(raft, message, now);
  // Waiting for a measurement does not count as a pause, because a long pause starts a snapshot transfer, and the shard
  // might then wait for the whole snapshot.
  if (admission != Admission::kNoSpace) {
    paused_since_.reset();
  } else if (!paused_since_.has_value()) {
    paused_since_ = now;
  }
  // The leader must hear of that wait too: nodes with such disks keep short logs, so it can end with a snapshot.
  refuses_entries_ = admission != Admission::kGranted;
  return !refuses_entries_;
}

void CatchUpGate::AnnounceRefusal(std::vector<raft::Message>& outgoing) const {
  if (!refuses_entries_ && !state_dropped_) return;
  for (raft::Message& message : outgoing) message.refuses_entries = true;
}

Admission CatchUpGate::AdmitEntries(const raft::Raft& raft, const raft::Message& append, Instant now) const {
  // A failed write to the log would stop the node.
  if (host_.beats != nullptr && host_.beats->own_disk().room == DiskRoom::kNone) return Admission::kNoSpace;
  if (shard_ == kMapShard) return Admission::kGranted;
  const auto granted_or_retry = [](bool fits) { return fits ? Admission::kGranted : Admission::kRetry; };
  SpaceAccount& account = *host_.disk.space;
  uint64_t bytes = 0;
  for (const raft::EntryPtr& entry : append.entries) bytes += entry->bytes();
  // New entries may be needed for the quorum, and the leader has checked that a quorum has the space for them.
  if (append.entries.front()->index > append.commit) return granted_or_retry(account.AdmitNewEntries(bytes));
  if (account.AdmitCatchUp(bytes)) return Admission::kGranted;
  // The later entries are assumed to be like these. If they are larger, their own appends will show that.
  const uint64_t missing_entries = std::max<uint64_t>(append.commit - append.index, append.entries.size());
  const bool lacks_little = account.ShouldCatchUpByLog(shard_, bytes * missing_entries / append.entries.size());
  if (!lacks_little && !MayUseReserve(raft, now)) return Admission::kNoSpace;
  return granted_or_retry(account.AdmitCatchUp(bytes, SpaceLimit::kUsableReserve));
}

// If the others reject writes too, then the shard needs this replica for the deletes that free their space.
bool CatchUpGate::MayUseReserve(const raft::Raft& raft, Instant now) const {
  return host_.beats != nullptr && host_.beats->KnowsLiveNodes(now) && !OthersAcceptWrites(raft, now);
}

Duration CatchUpGate::MaxPause() const {
  const auto space = host_.beats == nullptr ? nullptr : host_.beats->own_space();
  return space != nullptr && space->excess_history.contains(shard_) ? kMaxPauseWithExcessHistory : kMaxPause;
}

bool CatchUpGate::OthersAcceptWrites(const raft::Raft& raft, Instant now) const {
  const raft::Configuration& members = raft.configuration();
  if (host_.beats == nullptr || !members.IsVoter(raft.options().id)) return true;
  if (IsAwaitedByLeader(raft, now)) return false;
  const auto has_space = [&](raft::ReplicaId voter) {
    return voter != raft.options().id && host_.beats->Heard(NodeOf(voter), now) &&
           host_.beats->DiskOf(NodeOf(voter), now).room == DiskRoom::kEnough;
  };
  return static_cast<size_t>(std::ranges::count_if(members.voters, has_space)) >= raft::Majority(members.voters.size());
}

bool CatchUpGate::IsAwaitedByLeader(const raft::Raft& raft, Instant now) const {
  if (host_.beats == nullptr || !raft.configuration().IsVoter(raft.options().id)) return false;
  const std::optional<Beats::Row> leader = host_.beats->RowOf(NodeOf(raft.leader()), shard_, now);
  return leader.has_value() && leader->stall == Beats::Stall::kCommit;
}

std::optional<raft::Message> CatchUpGate::OfferFor(const raft::Raft& raft, const raft::Message& heartbeat,
                                                   Instant now) const {
  if (heartbeat.kind != raft::MessageKind::kHeartbeat || heartbeat.term != raft.term()) return std::nullopt;
  const bool gave_up = state_dropped_ || (paused_since_.has_value() && now - *paused_since_ >= MaxPause());
  if (!gave_up || !IsOutdated(raft)) return std::nullopt;
  return raft::Message{.kind = raft::MessageKind::kSnapshot,
                       .from = heartbeat.from,
                       .to = heartbeat.to,
                       .term = heartbeat.term,
                       .snapshot = {.at = {.index = committed_}}};
}

void CatchUpGate::OnInstalled() {
  paused_since_.reset();
  state_dropped_ = false;
}

}  // namespace troupe::replica
