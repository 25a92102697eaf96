#include "kvstore/storage/rocksdb/volumes.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <utility>

namespace troupe {

std::vector<Volume> MeasureVolumes(const std::string& directory, uint64_t pending_log_bytes,
                                   uint64_t pending_state_bytes) {
  std::vector<Volume> volumes;
  // Directories with a quota share a device, but have sizes of their own.
  std::map<std::pair<dev_t, uint64_t>, size_t> positions;
  const auto add = [&](const std::string& path, uint64_t pending) {
    struct stat found {};
    const DiskUse use = UseOfDisk(path);
    if (stat(path.c_str(), &found) != 0) return;
    const auto [position, is_new] = positions.try_emplace({found.st_dev, use.total}, volumes.size());
    if (is_new) volumes.push_back({.directory = path, .use = use});
    DiskUse& shared = volumes[position->second].use;
    shared.free = std::min(shared.free, use.free);
    shared.pending += pending;
  };
  add(directory, 0);
  add(directory + "/log", pending_log_bytes);
  add(directory + "/state", pending_state_bytes);
  return volumes;
}

}  // namespace troupe
