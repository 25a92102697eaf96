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

void WatchTracker::FollowSplits(const ShardMap& map) {
  while (scope_.map.size() < map.size()) {
    const std::optional<size_t> index = scope_.SplitNext();
    if (!index.has_value()) continue;
    progress_.initial.OnSplit(*index);
    saved_initial_.OnSplit(*index);
    const auto second_child = static_cast<ptrdiff_t>(*index + 1);
    const uint64_t position = LoadedThrough(*index) == "" ? 0 : progress_.positions[*index];
    progress_.positions.insert(progress_.positions.begin() + second_child, position);
    const Mode mode = modes_[*index];
    modes_.insert(modes_.begin() + second_child, mode);
    if (mode == Mode::kWaiting) ++waiting_;
    if (mode == Mode::kLagging) ++lagging_;
  }
}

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
  SetMode(index, !LoadedThrough(index).has_value() && position >= feed_position ? Mode::kLive : Mode::kLagging);
  return true;
}

uint64_t WatchTracker::PositionIn(ShardId shard, uint64_t feed_position) const {
  const uint64_t own = progress_.positions[IndexOf(shard)];
  return IsLive(shard) ? std::max(own, feed_position) : own;
}

void WatchTracker::FallBack(ShardId shard, uint64_t position) {
  for (const ShardId live : scope_.map.LiveShardsOf(shard)) {
    if (!scope_.Contains(live)) continue;
    progress_.positions[IndexOf(live)] = position;
    SetMode(IndexOf(live), Mode::kLagging);
  }
}

std::optional<WatchTracker::CatchUp> WatchTracker::CatchUpOf(size_t index) const {
  if (modes_[index] != Mode::kLagging) return std::nullopt;
  return CatchUp{.shard = ShardAt(index), .after = progress_.positions[index], .loaded_through = LoadedThrough(index)};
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
  for (size_t i = progress_.initial.loaded_shards + 1; i < modes_.size(); ++i) {
    if (modes_[i] == Mode::kLagging && reachable(ShardAt(i))) return CatchUpOf(i);
  }
  return std::nullopt;
}

void WatchTracker::Apply(const CatchUp& read, const ChangePage& page, uint64_t feed_position) {
  const size_t index = IndexOf(read.shard);
  progress_.positions[index] = page.position;
  if (read.loaded_through.has_value()) {
    progress_.initial.Apply(scope_, index, page);
    if (!page.initial_complete) return;
  }
  if (feed_position != 0 && page.position >= feed_position) SetMode(index, Mode::kLive);
}

void WatchTracker::RestoreLoading() {
  progress_.initial = saved_initial_;
  for (size_t i = saved_initial_.loaded_shards; i < modes_.size(); ++i) {
    const std::optional<std::string> key = LoadedThrough(i);
    if (key.has_value() && modes_[i] == Mode::kLive) SetMode(i, Mode::kLagging);
    if (key == "") progress_.positions[i] = 0;
  }
}

std::string WatchTracker::Cursor(absl::FunctionRef<uint64_t(ShardId)> feed_position) const {
  WatchProgress progress = progress_;
  for (ShardId shard = scope_.first_shard; shard < scope_.end_shard; ++shard) {
    progress.positions[IndexOf(shard)] = PositionIn(shard, feed_position(shard));
  }
  return EncodeWatchCursor(scope_, progress);
}

}  // namespace troupe
