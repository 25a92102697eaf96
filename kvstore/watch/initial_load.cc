#include "kvstore/watch/initial_load.h"

namespace troupe {

std::optional<std::string> InitialLoad::LoadedThrough(const WatchScope& scope, size_t index) const {
  if (index < loaded_shards) return std::nullopt;
  for (std::optional<ShardId> shard = scope.ShardAt(index); shard.has_value(); shard = scope.map.ParentOf(*shard)) {
    if (const auto entry = partial.find(*shard); entry != partial.end()) return entry->second;
  }
  return "";
}

bool InitialLoad::IsAhead(const WatchScope& scope, size_t index) const {
  if (index <= loaded_shards || partial.contains(scope.ShardAt(index))) return false;
  const std::optional<std::string> inherited = LoadedThrough(scope, index);
  return inherited.has_value() && (inherited->empty() || partial.size() >= kMaxSideBySide);
}

void InitialLoad::Apply(const WatchScope& scope, size_t index, const ChangePage& page) {
  const ShardId shard = scope.ShardAt(index);
  if (!page.initial_complete) {
    if (!page.initial.empty()) partial[shard] = page.initial.back().key;
    return;
  }
  partial[shard] = std::nullopt;
  while (loaded_shards < scope.size() && !LoadedThrough(scope, loaded_shards).has_value()) ++loaded_shards;
  if (loaded_shards == scope.size()) return partial.clear();
  const uint16_t next_slot = scope.map.RangeOf(scope.ShardAt(loaded_shards)).first;
  std::erase_if(partial, [&](const auto& entry) { return scope.map.RangeOf(entry.first).last < next_slot; });
}

}  // namespace troupe
