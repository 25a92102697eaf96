// What the copies of a node share. A program opens it with NodeDisk (node_disk.h); a simulation has its own in memory.
#ifndef TROUPE_KVSTORE_STORAGE_DISK_H_
#define TROUPE_KVSTORE_STORAGE_DISK_H_

#include <cstdint>
#include <memory>

#include "kvstore/storage/log_store.h"
#include "kvstore/storage/log_writer.h"
#include "kvstore/storage/read_watchdog.h"
#include "kvstore/storage/space_account.h"
#include "kvstore/storage/state_holds.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// All of it outlives the copies, and what they have given to other threads.
struct Disk {
  LogStore& logs;
  LogWriter& writer;
  StateStore& states;
  const LogWriter::Exit& exit;  // ends the process when the disk cannot be trusted
  std::shared_ptr<SpaceAccount> space = std::make_shared<SpaceAccount>();
  std::shared_ptr<StateHolds> holds = std::make_shared<StateHolds>();
  std::shared_ptr<ReadWatchdog> reads = std::make_shared<ReadWatchdog>();
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_DISK_H_
