// A disk in memory whose reads of keys can hang, while its writes work.
//
// A simulation has one thread, so a read that hangs runs the simulator from within its call until the fault ends. A
// test therefore regains control only then, and acts meanwhile through events (Simulator::At) or a plan. It must not
// kill the node during the fault.
#ifndef TROUPE_TESTS_SIM_HARNESS_HANGING_DISK_H_
#define TROUPE_TESTS_SIM_HARNESS_HANGING_DISK_H_

#include <glog/logging.h>

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "actor/executor/deterministic_executor.h"
#include "server/testing/sim_disk.h"

namespace troupe::sim {

class HangingDisk final : public SimDisk {
 public:
  explicit HangingDisk(Simulator& simulator) : states_(disk_->content()->states, simulator) {}

  // Until then no key is in the cache, and no read of a key from the disk returns.
  void HangReadsUntil(Instant end) { states_.hangs_until = end; }
  int hanging_reads() const { return states_.hanging_reads; }
  // A planted bug: the node does not learn of its hung reads.
  void BypassWatchdog() { states_.watchdog = std::make_shared<ReadWatchdog>(); }

  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    const Disk disk = *disk_->Open(executor, random, std::move(exit), std::move(slowest));
    states_.watchdog = disk.reads;
    return Disk{disk.logs, disk.writer, states_, disk.exit, disk.space, disk.holds, disk.reads};
  }
  void Found(ShardId shards) override { disk_->Found(shards); }
  void Fail(Random& random) override { disk_->Fail(random); }
  void Crash(Random& random) override {
    CHECK_EQ(hanging_reads(), 0) << "a read would return into a node that is gone";
    disk_->Crash(random);
  }
  void Wipe() override { LOG(FATAL) << "the state store would keep its content"; }
  const MemoryDisk* content() const override { return disk_->content(); }

 private:
  struct HangingStore final : MemoryStateStore {
    HangingStore(std::shared_ptr<MemoryStateDisk> disk, Simulator& its_simulator)
        : MemoryStateStore(std::move(disk)), simulator(its_simulator) {}

    absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
      if (simulator.Now() < hangs_until) {
        if (from == ReadFrom::kMemory) return absl::UnavailableError("not in memory");
        const ReadWatchdog::Read watched(*watchdog);
        ++hanging_reads;
        simulator.RunFor(hangs_until - simulator.Now());
        --hanging_reads;
      }
      return MemoryStateStore::Read(state, keys, from);
    }

    Simulator& simulator;
    std::shared_ptr<ReadWatchdog> watchdog;
    Instant hangs_until;
    int hanging_reads = 0;
  };

  const std::unique_ptr<SimDisk> disk_ = NewMemoryDisk();
  HangingStore states_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_HANGING_DISK_H_
