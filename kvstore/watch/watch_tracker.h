// Where one watcher stands in each of its shards, counting the events in its queue as delivered.
//
// In a shard it first waits for the shard's position. Then it is either live, and gets the feed's pages, or it lags and
// reads by itself. A live watcher is at the feed's position or at its own, whichever is later. So a page costs nothing
// for a watcher that it does not match, and a watcher that has overtaken the feed can join it.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_TRACKER_H_
#define TROUPE_KVSTORE_WATCH_WATCH_TRACKER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/watch/watch_cursor.h"

namespace troupe {

class WatchTracker {
 public:
  // One page for a lagging watcher.
  struct CatchUp {
    ShardId shard = 0;
    uint64_t after = 0;
    std::optional<std::string> loaded_through = std::nullopt;

    bool operator==(const CatchUp&) const = default;
  };

  WatchTracker(WatchScope scope, WatchProgress start);

  // Moves on to a later map. In each child, the watcher stands where it stood in the parent.
  void FollowSplits(const ShardMap& map);

  // Ends the wait for a shard. `present` was read after the watcher arrived. Returns false if its cursor lies beyond.
  [[nodiscard]] bool Place(ShardId shard, uint64_t present, uint64_t feed_position);

  bool IsWaiting(ShardId shard) const { return modes_[IndexOf(shard)] == Mode::kWaiting; }
  bool IsLive(ShardId shard) const { return modes_[IndexOf(shard)] == Mode::kLive; }
  uint64_t PositionIn(ShardId shard, uint64_t feed_position) const;
  // For a live shard.
  void Advance(ShardId shard, uint64_t position) { progress_.positions[IndexOf(shard)] = position; }
  // Makes the watcher read the changes after `position` by itself. The shard may have split since.
  void FallBack(ShardId shard, uint64_t position);

  // Takes the lagging shards in turn.
  std::optional<CatchUp> NextCatchUp(absl::FunctionRef<bool(ShardId)> reachable);
  // The first page of a shard whose turn in the initial state has not come. It cannot be applied while IsAhead.
  std::optional<CatchUp> NextReadAhead(absl::FunctionRef<bool(ShardId)> reachable) const;
  bool IsAhead(ShardId shard) const { return progress_.initial.IsAhead(scope_, IndexOf(shard)); }
  // False if the watcher was set back since.
  bool IsCurrent(const CatchUp& read) const { return CatchUpOf(IndexOf(read.shard)) == read; }
  // Joins the feed if the page reaches it.
  void Apply(const CatchUp& read, const ChangePage& page, uint64_t feed_position);

  // Saves how far the initial state has got, and goes back there. The positions are set back with FallBack first.
  void SaveLoading() { saved_initial_ = progress_.initial; }
  void RestoreLoading();

  // A watch from now has no cursor before it knows all positions.
  bool has_cursor() const { return !from_now_ || waiting_ == 0; }
  std::string Cursor(absl::FunctionRef<uint64_t(ShardId)> feed_position) const;

  const WatchScope& scope() const { return scope_; }
  bool synced() const { return progress_.initial.loaded_shards == modes_.size(); }
  bool waits() const { return waiting_ > 0; }
  bool lags() const { return lagging_ > 0; }

 private:
  enum class Mode : uint8_t { kWaiting, kLagging, kLive };

  size_t IndexOf(ShardId shard) const { return scope_.IndexOf(shard); }
  ShardId ShardAt(size_t index) const { return scope_.ShardAt(index); }
  std::optional<std::string> LoadedThrough(size_t index) const {
    return progress_.initial.LoadedThrough(scope_, index);
  }
  void SetMode(size_t index, Mode mode);
  std::optional<CatchUp> CatchUpOf(size_t index) const;

  WatchScope scope_;
  WatchProgress progress_;
  std::vector<Mode> modes_;
  const bool from_now_;
  size_t waiting_;
  size_t lagging_ = 0;
  size_t turn_ = 0;  // the shard that was read last
  int reads_in_turn_ = 0;
  InitialLoad saved_initial_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_TRACKER_H_
