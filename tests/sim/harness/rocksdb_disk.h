// Simulated machines with the product's own stores, on a file system that forgets in a crash what was not synced.
#ifndef TROUPE_TESTS_SIM_HARNESS_ROCKSDB_DISK_H_
#define TROUPE_TESTS_SIM_HARNESS_ROCKSDB_DISK_H_

#include <memory>

#include "kvstore/storage/testing/forgetful_file_system.h"
#include "server/testing/sim_disk.h"

namespace troupe::sim {

class RocksDbSimDisk : public SimDisk {
 public:
  // To be touched only while no run has the disk open.
  virtual ForgetfulFileSystem& files() = 0;
};

// RocksDB has threads of its own, so the same seed does not always give the same run.
std::unique_ptr<RocksDbSimDisk> NewRocksDbDisk();

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_ROCKSDB_DISK_H_
