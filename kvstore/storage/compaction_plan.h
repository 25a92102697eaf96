// Plans compactions for a disk with little free space. Pure.
//
// A compaction frees its input only after it has written all its output. A table of recent deletions spans the whole
// key range, so merging it into the next level would need space for a second copy of that level. Instead, such a table
// is first split at the boundaries of the tables below it, and the pieces are merged one at a time.
#ifndef TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_
#define TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

struct TableFile {
  std::string name;
  std::string smallest;  // the key range, both ends included
  std::string largest;
  uint64_t bytes = 0;
  bool has_deletions = false;
  bool busy = false;        // another compaction has it, or a snapshot still reads what it deletes
  bool was_split = false;   // splitting it again would not help
  bool was_merged = false;  // rewriting it alone would not help
};

// The tables by level: level 0 from oldest to newest, the others in key order.
using TableLevels = std::vector<std::vector<TableFile>>;

struct CompactionStep {
  std::vector<std::string> inputs;
  int output_level = 0;
  std::vector<std::string> split_at;  // ascending keys at which a new output table begins; empty for a merge
};

// The next step towards having all rows in the last level, with at most `budget` bytes of input. None if that is
// reached, or if no step fits.
std::optional<CompactionStep> PlanCompaction(const TableLevels& levels, uint64_t budget);

// The steps after which no table of the last level has keys both inside and outside [begin, end). It leaves out the
// tables that are busy, exceed `budget`, or have deletions, which PlanCompaction removes first.
std::vector<CompactionStep> PlanSplitsAround(const TableLevels& levels, const std::string& begin,
                                             const std::string& end, uint64_t budget);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_
