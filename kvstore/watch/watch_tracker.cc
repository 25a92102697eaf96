#include "kvstore/watch/watch_tracker.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// The feed moves on during a read from disk. A read that follows at once is served from memory, and reaches it.
constexpr int kReadsPerTurn = 4;

}  // namespace

WatchTracker::WatchTracker(WatchScope scope, WatchProgress start)
    : scope_(std::move(scope)),
      progress_(std::move(start)),
      modes_(scope_.size(), Mode::kWaiting),
      from_now_(synced() && progress_.positions.front() == 0),
      waiting_(modes_.size()) {}

void WatchTracker::SetMode(size_t index, Mode mode) {
  const Mode former = std::exchange(modes_[index], mode);
  if (former == Mode::kWaiting) --waiting_;
  if (former == Mode::kLagging) --lagging_;
  if (mode == Mode::kLagging) ++lagging_;
}

bool WatchTracker::Place(ShardId shard, uint64_t present, uint64_t feed_position) {
  const size_t index = IndexOf(shard);
  uint64_t& position = progress_.positions[index];
  if (position > present) return false;
  if (from_now_) position = std::max(present, feed_position);
  SetMode(index, index < progress_.loaded_shards && position >= feed_position ? Mode::kLive : Mode::kLagging);
  return true;
}

uint64_t WatchTracker::PositionIn(ShardId shard, uint64_t feed_position) const {
  const uint64_t own = progress_.positions[IndexOf(shard)];
  return IsLive(shard) ? std::max(own, feed_position) : own;
}

void WatchTracker::FallBack(ShardId shard, uint64_t position) {
  progress_.positions[IndexOf(shard)] = position;
  SetMode(IndexOf(shard), Mode::kLagging);
}

std::optional<WatchTracker::CatchUp> WatchTracker::CatchUpOf(size_t index) const {
  if (modes_[index] != Mode::kLagging) return std::nullopt;
  CatchUp read{.shard = ShardAt(index), .after = progress_.positions[index]};
  if (index == progress_.loaded_shards) read.loaded_through = progress_.loaded_through;
  if (index > progress_.loaded_shards) read.loaded_through.emplace();
  return read;
}

std::optional<WatchTracker::CatchUp> WatchTracker::NextCatchUp(absl::FunctionRef<bool(ShardId)> reachable) {
  const size_t first = reads_in_turn_ < kReadsPerTurn ? turn_ : turn_ + 1;
  for (size_t i = first; i < first + modes_.size(); ++i) {
    std::optional<CatchUp> read = CatchUpOf(i % modes_.size());
    if (!read.has_value() || IsAhead(read->shard) || !reachable(read->shard)) continue;
    reads_in_turn_ = i == turn_ ? reads_in_turn_ + 1 : 1;
    turn_ = i % modes_.size();
    return read;
  }
  return std::nullopt;
}

std::optional<WatchTracker::CatchUp> WatchTracker::NextReadAhead(absl::FunctionRef<bool(ShardId)> reachable) const {
  for (size_t i = progress_.loaded_shards + 1; i < modes_.size(); ++i) {
    if (modes_[i] == Mode::kLagging && reachable(ShardAt(i))) return CatchUpOf(i);
  }
  return std::nullopt;
}

void WatchTracker::Apply(const CatchUp& read, const ChangePage& page, uint64_t feed_position) {
  const size_t index = IndexOf(read.shard);
  progress_.positions[index] = page.position;
  if (read.loaded_through.has_value()) {
    if (!page.initial.empty()) progress_.loaded_through = page.initial.back().key;
    if (!page.initial_complete) return;
    ++progress_.loaded_shards;
    progress_.loaded_through.clear();
  }
  if (feed_position != 0 && page.position >= feed_position) SetMode(index, Mode::kLive);
}

void WatchTracker::SaveLoading() {
  saved_loaded_shards_ = progress_.loaded_shards;
  saved_loaded_through_ = progress_.loaded_through;
}

void WatchTracker::RestoreLoading() {
  for (size_t i = saved_loaded_shards_; i < modes_.size() && i <= progress_.loaded_shards; ++i) {
    if (modes_[i] == Mode::kLive) SetMode(i, Mode::kLagging);
    if (i > saved_loaded_shards_) progress_.positions[i] = 0;
  }
  progress_.loaded_shards = saved_loaded_shards_;
  progress_.loaded_through = saved_loaded_through_;
}

std::string WatchTracker::Cursor(absl::FunctionRef<uint64_t(ShardId)> feed_position) const {
  WatchProgress progress = progress_;
  for (ShardId shard = scope_.first_shard; shard < scope_.end_shard; ++shard) {
    progress.positions[IndexOf(shard)] = PositionIn(shard, feed_position(shard));
  }
  return EncodeWatchCursor(scope_, progress);
}

}  // namespace troupe
