#include "kvstore/replica/log_truncator.h"

#include <algorithm>
#include <cstdint>

namespace troupe::replica {

void LogTruncator::OnRestored(const raft::Restored& log) {
  for (const raft::EntryPtr& entry : log.entries) {
    if (entry->index <= log.applied) OnApplied(entry->bytes());
  }
}

void LogTruncator::OnApplied(size_t bytes) {
  bytes_ += bytes;
  *host_.uncut_bytes += bytes;
}

void LogTruncator::Release(size_t bytes) {
  bytes_ -= bytes;
  *host_.uncut_bytes -= bytes;
}

// Each log gives up its share of the node's excess, oldest entries first. A follower that is catching up may be past
// those, and dropping more would cost it another snapshot.
raft::LogIndex LogTruncator::LastOverBudget(const raft::Log& log) const {
  // Pinned entries (catch_up_pacer.h) cannot be dropped, and must leave some space for the other followers.
  const auto pinned = static_cast<size_t>(host_.catch_up.pinned->bytes);
  const size_t total = *host_.uncut_bytes, budget = std::max(3 * host_.max_log_bytes, pinned + host_.max_log_bytes);
  raft::LogIndex last = log.start().index;
  if (total <= budget) return last;
  const double share = static_cast<double>(bytes_) / static_cast<double>(total - pinned);
  const auto excess = static_cast<size_t>(share * static_cast<double>(total - budget));
  for (size_t bytes = 0; bytes < excess && last < log.last_index();) bytes += log.At(++last)->bytes();
  return last;
}

void LogTruncator::Truncate(raft::Raft& raft, raft::LogIndex flushed, const std::vector<FollowerPosition>& followers) {
  const raft::LogIndex start = raft.log().start().index;
  const raft::LogIndex point = TruncationPoint(start, flushed, followers, LastOverBudget(raft.log()));
  if (point == start) return;
  size_t bytes = 0;
  for (const raft::EntryPtr& entry : raft.log().From(start + 1, point - start, SIZE_MAX)) bytes += entry->bytes();
  Release(std::min(bytes, bytes_));
  TruncateOnDisk(raft.log(), point);
  raft.Compact(point);
}

void LogTruncator::TruncateOnDisk(const raft::Log& log, raft::LogIndex flushed) {
  if (flushed > log.start().index) host_.disk.writer.Write({.shard = shard_, .compact = log.PointAt(flushed)}, [] {});
}

}  // namespace troupe::replica
