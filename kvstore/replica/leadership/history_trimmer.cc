#include "kvstore/replica/leadership/history_trimmer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kvstore/replica/commands/command.h"

namespace troupe::replica {
namespace {

// Notes beyond both this size and a quarter of their shard save a backup little, and their backup has probably ended.
constexpr uint64_t kLargeNoteBytes = 64 << 20;

uint64_t HistoryOfOtherShards(const NodeSpace& space, ShardId shard) {
  uint64_t bytes = 0;
  for (const auto& [other, size] : space.replicas) bytes += other == shard ? 0 : size.history_bytes;
  return bytes;
}

}  // namespace

bool HistoryTrimmer::Tick(raft::Raft& raft, const AppliedPoint& applied, Instant now) {
  const HistoryExtent& history = applied.history;
  if ((!history.enabled && !applied.tracking.enabled) || now < next_check_) return false;
  next_check_ = now + kInterval;
  const uint64_t clock = host_.shard_clock->Now(now);
  bool proposed = false;
  const auto propose = [&](std::string command) {
    proposed |= raft.Propose(std::move(command)).refusal == raft::Refusal::kNone;
  };
  if (history.enabled) {
    const uint64_t through = std::exchange(position_, history.last);
    if (through > history.trimmed && IsWanted(raft, now)) propose(EncodeTrimHistory(clock, through));
  }
  if (NotesMustGiveWay(raft, applied.tracking, now)) propose(EncodeTrackChanges(clock, {TrackChanges::Step::kGiveWay}));
  return proposed;
}

bool HistoryTrimmer::NotesMustGiveWay(const raft::Raft& raft, const ChangeTracking& tracking, Instant now) const {
  const uint64_t bytes = tracking.note_bytes();
  if (bytes == 0) return false;
  const StateSize size = OwnSize();
  if (bytes > std::max(kLargeNoteBytes, size.bytes / 4)) return true;
  // Where the history of watches takes most of the space, its trims help more, and cost no full copy.
  return bytes >= size.history_bytes / 2 && IsWanted(raft, now);
}

StateSize HistoryTrimmer::OwnSize() const {
  const std::shared_ptr<const NodeSpace> own = host_.beats == nullptr ? nullptr : host_.beats->own_space();
  return own == nullptr ? StateSize() : own->SizeOf(shard_);
}

bool HistoryTrimmer::IsWanted(const raft::Raft& raft, Instant now) const {
  if (host_.beats == nullptr) return false;
  const std::shared_ptr<const NodeSpace> own = host_.beats->own_space();
  if (own == nullptr) return false;
  if (own->excess_history.contains(shard_)) return true;
  const StateSize size = own->SizeOf(shard_);
  return std::ranges::any_of(raft.progress(), [&](const auto& peer) {
    const std::shared_ptr<const NodeSpace> space = host_.beats->SpaceOf(NodeOf(peer.first), now);
    if (space == nullptr) return false;
    if (const SpaceClaim* const transfer = space->WaitingTransferOf(shard_)) {
      // The snapshot includes the history. Watchers lose that only if the snapshot then fits, if need be in the place
      // of the follower's outdated state. The follower asks for trims of its other shards once those are enough.
      const uint64_t saved =
          PeakBytes(size.bytes) - PeakBytes(size.bytes - size.history_bytes) + HistoryOfOtherShards(*space, shard_);
      const uint64_t missing = transfer->missing_bytes, droppable = space->SizeOf(shard_).bytes;
      return missing <= saved || (missing > droppable && missing - droppable <= saved);
    }
    // A follower that is behind would not apply the trim, and so would ask for it again and again.
    return space->excess_history.contains(shard_) && peers_.IsInSync(raft, peer.first, now);
  });
}

}  // namespace troupe::replica
