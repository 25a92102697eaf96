// What the copies of a node share. A program opens it with NodeDisk (node_disk.h); a simulation has its own in memory.
#ifndef TROUPE_KVSTORE_STORAGE_DISK_H_
#define TROUPE_KVSTORE_STORAGE_DISK_H_

#include <atomic>
#include <cstdint>

#include "kvstore/storage/log_store.h"
#include "kvstore/storage/log_writer.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// All of it outlives the copies, and what they have given to other threads.
struct Disk {
  LogStore& logs;
  LogWriter& writer;
  StateStore& states;
  const LogWriter::Exit& exit;                            // ends the process when the disk cannot be trusted
  const std::atomic<uint64_t>* usable_reserve = nullptr;  // the least UsableReserve of its volumes, if it has any
  const std::atomic<uint64_t>* spare_bytes = nullptr;     // SpareBytes of the volume of the states, if it has one
  const std::atomic<bool>* filled_by_others = nullptr;    // whether each volume that is full HoldsLittleData
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_DISK_H_
