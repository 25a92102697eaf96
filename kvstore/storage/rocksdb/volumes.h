// The file systems that a node writes to: those of its data directory, of log/ and of state/. Usually they are one.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "kvstore/storage/disk_space.h"

namespace troupe {

// Measures each volume once. What a store has yet to write is pending on its own volume only. May block.
std::vector<Volume> MeasureVolumes(const std::string& directory, uint64_t pending_log_bytes = 0,
                                   uint64_t pending_state_bytes = 0);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_VOLUMES_H_
