#include "kvstore/storage/compaction_plan.h"

#include <algorithm>

namespace troupe {
namespace {

// Larger merges are split even if they fit: space comes back sooner, and tables without deletions stay untouched.
constexpr uint64_t kPreferredStepBytes = 128 << 20;

// Tables that are compacted together.
struct TableGroup {
  std::vector<std::string> names;
  std::string smallest;
  std::string largest;
  uint64_t bytes = 0;
  bool busy = false;
  bool may_split = false;
  bool may_shrink = false;

  void Add(const TableFile& table) {
    smallest = names.empty() ? table.smallest : std::min(smallest, table.smallest);
    largest = std::max(largest, table.largest);
    names.push_back(table.name);
    bytes += table.bytes;
    busy |= table.busy;
    may_split |= !table.was_split;
    may_shrink |= table.has_deletions && !table.was_merged;
  }
};

// RocksDB does not separate neighbours that share a boundary key.
std::vector<TableGroup> GroupNeighbours(const std::vector<TableFile>& level) {
  std::vector<TableGroup> groups;
  for (const TableFile& table : level) {
    if (groups.empty() || groups.back().largest < table.smallest) groups.emplace_back();
    groups.back().Add(table);
  }
  return groups;
}

// The tables of level 0 overlap, so none may move down before an older one.
std::vector<TableGroup> GroupOldest(const std::vector<TableFile>& level, uint64_t budget) {
  TableGroup group;
  for (const TableFile& table : level) {
    if (table.busy || group.bytes + table.bytes > budget) break;
    group.Add(table);
  }
  if (group.names.empty()) return {};
  return {group};
}

std::optional<CompactionStep> MoveDown(const TableGroup& upper, int level, const std::vector<TableGroup>& below,
                                       int level_below, uint64_t budget) {
  CompactionStep merge{.inputs = upper.names, .output_level = level_below};
  // Level 0 cannot hold the pieces, so they need an empty level in between.
  CompactionStep split{.inputs = upper.names, .output_level = level == 0 ? level_below - 1 : level};
  uint64_t merge_bytes = upper.bytes;
  for (const TableGroup& lower : below) {
    if (lower.largest < upper.smallest || lower.smallest > upper.largest) continue;
    if (lower.busy) return std::nullopt;
    merge.inputs.insert(merge.inputs.end(), lower.names.begin(), lower.names.end());
    merge_bytes += lower.bytes;
    if (lower.smallest > upper.smallest) split.split_at.push_back(lower.smallest);
  }
  const bool can_split = upper.may_split && !split.split_at.empty() && split.output_level > 0;
  if (can_split && merge_bytes > std::min(budget, kPreferredStepBytes)) return split;
  if (merge_bytes <= budget) return merge;
  return std::nullopt;
}

}  // namespace

std::optional<CompactionStep> PlanCompaction(const TableLevels& levels, uint64_t budget) {
  const int last = static_cast<int>(levels.size()) - 1;
  for (int level = 0; level < last; ++level) {
    if (levels[level].empty()) continue;
    int level_below = level + 1;
    while (level_below < last && levels[level_below].empty()) ++level_below;
    const std::vector<TableGroup> below = GroupNeighbours(levels[level_below]);
    for (const TableGroup& upper : level == 0 ? GroupOldest(levels[0], budget) : GroupNeighbours(levels[level])) {
      if (upper.busy || upper.bytes > budget) continue;
      if (auto step = MoveDown(upper, level, below, level_below, budget)) return step;
    }
  }
  // Deletions that reached the last level while a snapshot was open are still there, with the rows that they delete.
  for (const TableGroup& group : GroupNeighbours(levels[last])) {
    if (group.may_shrink && !group.busy && group.bytes <= budget) return CompactionStep{group.names, last, {}};
  }
  return std::nullopt;
}

std::vector<CompactionStep> PlanSplitsAround(const TableLevels& levels, const std::string& begin,
                                             const std::string& end, uint64_t budget) {
  std::vector<CompactionStep> steps;
  for (const TableGroup& group : GroupNeighbours(levels.back())) {
    const auto spans = [&](const std::string& key) { return group.smallest < key && key <= group.largest; };
    if (group.busy || group.may_shrink || group.bytes > budget || !(spans(begin) || spans(end))) continue;
    steps.push_back({group.names, static_cast<int>(levels.size()) - 1, {begin, end}});
  }
  return steps;
}

}  // namespace troupe
