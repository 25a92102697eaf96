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

void LogTruncator::Truncate(raft::Raft& raft, raft::LogIndex flushed, const std::vector<FollowerPosition>& followers) {
  const raft::LogIndex start = raft.log().start().index;
  const bool over_budget = *host_.uncut_bytes > 3 * host_.max_log_bytes;
  const raft::LogIndex point = TruncationPoint(start, flushed, followers, over_budget);
  if (point == start) return;
  size_t bytes = 0;
  for (const raft::EntryPtr& entry : raft.log().From(start + 1, point - start, SIZE_MAX)) bytes += entry->bytes();
  Release(std::min(bytes, bytes_));
  raft.Compact(point);
  host_.disk.writer.Write({.shard = shard_, .compact = raft.log().start()}, [] {});
}

}  // namespace troupe::replica
