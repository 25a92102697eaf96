#include "kvstore/storage/rocksdb/volumes.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <utility>

namespace troupe {

std::vector<Volume> MeasureVolumes(const std::string& directory, StoreBytes logs, StoreBytes states) {
  std::vector<Volume> volumes;
  // Directories with a quota share a device, but have sizes of their own.
  std::map<std::pair<dev_t, uint64_t>, size_t> positions;
  const auto add = [&](const std::string& path, StoreBytes bytes, bool holds_states) {
    struct stat found {};
    const DiskUse use = UseOfDisk(path);
    if (stat(path.c_str(), &found) != 0) return;
    const auto [position, is_new] = positions.try_emplace({found.st_dev, use.total}, volumes.size());
    if (is_new) volumes.push_back({.directory = path, .use = use});
    DiskUse& shared = volumes[position->second].use;
    shared.free = std::min(shared.free, use.free);
    shared.pending += bytes.pending;
    shared.stored += bytes.stored;
    volumes[position->second].holds_states |= holds_states;
  };
  add(directory, {}, /*holds_states=*/false);
  add(directory + "/log", logs, /*holds_states=*/false);
  add(directory + "/state", states, /*holds_states=*/true);
  return volumes;
}

}  // namespace troupe
