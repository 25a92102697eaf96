// The disks of simulated machines.
#ifndef TROUPE_SERVER_TESTING_SIM_DISK_H_
#define TROUPE_SERVER_TESTING_SIM_DISK_H_

#include <functional>
#include <memory>

#include "actor/base/random.h"
#include "actor/executor/executor.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/storage/disk.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe::sim {

// A disk outlives the runs of its node.
class SimDisk {
 public:
  virtual ~SimDisk() = default;

  // Puts the copies on it with which a cluster begins. To be called before the first run.
  virtual void Found(ShardId shards) = 0;
  // Opens the disk for a run. A round of the log takes up to `slowest()`; `exit` is LogWriter's.
  // kDataLoss: the disk is damaged, and says what to do.
  virtual absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                                    std::function<Duration()> slowest) = 0;
  // Makes the disk fail soon, if a run has it open.
  virtual void Fail(Random& random) = 0;
  // Ends the run as the power does when it fails: a part of what was not synced is lost.
  virtual void Crash(Random& random) = 0;
  // Removes everything, as --reinitialize does.
  virtual void Wipe() = 0;
  // A snapshot of the volume, as a crash could leave it. Null if the disk is none in memory.
  virtual std::unique_ptr<SimDisk> Copy(Random& /*random*/) const { return nullptr; }
  // Null if the disk is none in memory.
  virtual const MemoryDisk* content() const = 0;
};

// Both stores as maps in memory. So a cluster of them is fast, and the same seed gives the same run.
std::unique_ptr<SimDisk> NewMemoryDisk();
// The same, but a crash loses all that the state store has not flushed, as RocksDB does without a write-ahead log.
std::unique_ptr<SimDisk> NewMemoryDiskWithVolatileState();
// A planted bug: its log store reports no tombstones.
std::unique_ptr<SimDisk> NewMemoryDiskWithoutTombstones();

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_SIM_DISK_H_
