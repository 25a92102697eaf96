// A disk for tests of latency. The usual simulated state store refuses one apply in fifty, which then waits for a tick
// and would decide every p99.
#ifndef TROUPE_TESTS_SIM_HARNESS_STEADY_DISK_H_
#define TROUPE_TESTS_SIM_HARNESS_STEADY_DISK_H_

#include <glog/logging.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "server/testing/sim_disk.h"

namespace troupe::sim {

class SteadyDisk final : public SimDisk {
 public:
  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    const Disk disk = *disk_->Open(executor, random, std::move(exit), std::move(slowest));
    return Disk{disk.logs, disk.writer, states_, disk.exit};
  }
  void Found(ShardId shards) override { disk_->Found(shards); }
  void Fail(Random& random) override { disk_->Fail(random); }
  void Crash(Random& random) override { disk_->Crash(random); }
  void Wipe() override { LOG(FATAL) << "the state store would keep its content"; }
  const MemoryDisk* content() const override { return disk_->content(); }

  uint64_t lookups() const { return states_.lookups; }

 private:
  struct CountingStore final : MemoryStateStore {
    using MemoryStateStore::MemoryStateStore;
    absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
      lookups += keys.size();
      return MemoryStateStore::Read(state, keys, from);
    }
    uint64_t lookups = 0;
  };

  const std::unique_ptr<SimDisk> disk_ = NewMemoryDisk();
  CountingStore states_{disk_->content()->states};
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_STEADY_DISK_H_
