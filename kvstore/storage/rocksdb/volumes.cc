#include "kvstore/storage/rocksdb/volumes.h"

#include <sys/stat.h>

namespace troupe {
namespace {

dev_t DeviceOf(const std::string& path) {
  struct stat found;
  return stat(path.c_str(), &found) == 0 ? found.st_dev : 0;
}

double FreeShare(const DiskUse& use) { return static_cast<double>(use.free) / static_cast<double>(use.total); }

}  // namespace

std::vector<DiskUse> MeasureVolumes(const std::string& directory, uint64_t pending_log_bytes,
                                    uint64_t pending_state_bytes) {
  const std::string log = directory + "/log", state = directory + "/state";
  const dev_t log_device = DeviceOf(log), state_device = DeviceOf(state);
  const auto measure = [&](const std::string& path, dev_t device) {
    DiskUse use = UseOfDisk(path);
    use.pending = (device == log_device ? pending_log_bytes : 0) + (device == state_device ? pending_state_bytes : 0);
    return use;
  };
  return {measure(directory, DeviceOf(directory)), measure(log, log_device), measure(state, state_device)};
}

DiskUse FullestVolume(const std::vector<DiskUse>& volumes) {
  DiskUse fullest;
  for (const DiskUse& use : volumes) {
    if (use.total > 0 && (fullest.total == 0 || FreeShare(use) < FreeShare(fullest))) fullest = use;
  }
  return fullest;
}

}  // namespace troupe
