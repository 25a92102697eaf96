// Sorts any number of rows by kind and key in limited memory, and keeps only the first that was added for each.
//
// Rows that exceed the memory are sorted and written to a temporary file, a *run*. Runs are merged when they are read,
// and earlier if there are many.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_ROW_SORTER_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_ROW_SORTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/backup/backup_io.h"

namespace troupe {

class RowSorter {
 public:
  struct Row {
    uint32_t kind = 0;
    std::string_view key;
    std::string_view value;
    uint64_t version = 0;
    uint64_t ttl_ms = 0;
  };
  // The row is valid only during the call.
  using RowSink = std::function<absl::Status(const Row&)>;

  explicit RowSorter(size_t max_memory_bytes = 32 << 20) : max_memory_bytes_(max_memory_bytes) {}

  absl::Status Add(const Row& row);
  // Must follow the last Add.
  absl::Status Finish();
  // May be called again. It stops at the sink's first error.
  absl::Status Read(const RowSink& sink) const { return Merge(runs_, sink); }

 private:
  struct Run {
    LocalFile file;
    int merges = 0;  // how often its rows have been merged
  };

  absl::Status Spill();
  absl::Status AddRun(int merges, const std::function<absl::Status(const RowSink&)>& rows);
  static absl::Status Merge(std::span<const Run> runs, const RowSink& sink);

  const size_t max_memory_bytes_;
  std::string buffer_;
  std::vector<uint32_t> offsets_;  // of the rows in `buffer_`
  std::vector<Run> runs_;          // in the order in which their rows were added
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_ROW_SORTER_H_
