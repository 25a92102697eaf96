// How much of a watch's initial state has been sent.
//
// Shards are loaded one after the other, so a count and one key usually say it all. If a shard splits in its turn, both
// children inherit its key. They then load side by side, since one that waited could fall behind its history.
#ifndef TROUPE_KVSTORE_WATCH_INITIAL_LOAD_H_
#define TROUPE_KVSTORE_WATCH_INITIAL_LOAD_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "kvstore/replica/commands/changes.h"
#include "kvstore/watch/watch_scope.h"

namespace troupe {

// Each `index` is that of a shard of `scope`.
struct InitialLoad {
  // Bounds a cursor. Further entries are made only for the shard whose turn it is, so at most one for each generation.
  static constexpr size_t kMaxSideBySide = 8;
  static constexpr size_t kMaxPartialShards = kMaxSideBySide + 11;

  // The last key that was sent of a shard: empty before the first, and none once all were.
  std::optional<std::string> LoadedThrough(const WatchScope& scope, size_t index) const;
  // Whether the shard must wait for earlier ones.
  bool IsAhead(const WatchScope& scope, size_t index) const;
  void Apply(const WatchScope& scope, size_t index, const ChangePage& page);
  // Takes the result of WatchScope::SplitNext.
  void OnSplit(size_t index) { loaded_shards += index < loaded_shards ? 1 : 0; }

  // So many shards are complete, and it is the turn of the next.
  size_t loaded_shards = 0;
  // LoadedThrough for those of the others that have begun. A shard without an entry has that of its nearest ancestor.
  std::map<ShardId, std::optional<std::string>> partial = {};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_INITIAL_LOAD_H_
