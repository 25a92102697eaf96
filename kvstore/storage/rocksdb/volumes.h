// The file systems that a node writes to: those of its data directory, of log/ and of state/. Usually they are one.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "kvstore/storage/disk_space.h"

namespace troupe {

// One store's part of the DiskUse fields with these names.
struct StoreBytes {
  uint64_t pending = 0;
  uint64_t stored = 0;
};

// Measures each volume once. A store's bytes count on its own volume only. May block.
std::vector<Volume> MeasureVolumes(const std::string& directory, StoreBytes logs = {}, StoreBytes states = {});

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_
