// The disk of a node in memory, for simulation. Its content outlives the runs of the node, and a crash takes a part of
// what was not synced.
#ifndef TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_DISK_H_
#define TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_DISK_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "actor/executor/executor.h"
#include "kvstore/storage/buffered_state_store.h"
#include "kvstore/storage/disk.h"
#include "kvstore/storage/memory/memory_log_store.h"
#include "kvstore/storage/memory/memory_state_store.h"

namespace troupe {

struct MemoryDisk {
  std::shared_ptr<MemoryLogDisk> logs = std::make_shared<MemoryLogDisk>();
  std::shared_ptr<MemoryStateDisk> states = std::make_shared<MemoryStateDisk>();

  void Crash(Random& random) {
    logs->Crash(random.Below(logs->unsynced() + 1));
    states->Crash(random.Below(states->unsynced() + 1));
  }
};

// What one run of a node has of its disk.
class MemoryNodeDisk {
 public:
  // A round of the log takes up to `slowest()`. `exit` is LogWriter's.
  MemoryNodeDisk(
      const MemoryDisk& content, Executor& executor, Random random, LogWriter::Exit exit,
      std::function<Duration()> slowest = [] { return absl::Milliseconds(2); });

  Disk disk() { return {logs_, writer_, states_, writer_.exit(), space_, holds_, reads_}; }
  // The number of rounds that the log was written in.
  int rounds() const { return rounds_; }

  // Makes the next round of the log fail, after it has reached the disk or before.
  void FailNextRound(absl::Status status, bool written) { logs_.fault = {std::move(status), written}; }

 private:
  struct FailingLogStore final : MemoryLogStore {
    using MemoryLogStore::MemoryLogStore;
    absl::Status Write(const std::vector<const LogWrite*>& writes, bool sync) override {
      if (fault.has_value() && !fault->second) return fault->first;
      const absl::Status written = MemoryLogStore::Write(writes, sync);
      return fault.has_value() ? fault->first : written;
    }
    std::optional<std::pair<absl::Status, bool>> fault;
  };

  // Now and then the disk is behind with its flushes, or a key is not in memory.
  struct BusyStateStore final : MemoryStateStore {
    BusyStateStore(std::shared_ptr<MemoryStateDisk> disk, Random chance)
        : MemoryStateStore(std::move(disk)), random(std::move(chance)) {}
    absl::Status Apply(StateId state, const StateChange& change) override {
      if (random.PerMille(20)) return absl::UnavailableError("the disk is behind");
      return MemoryStateStore::Apply(state, change);
    }
    absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
      if (from == ReadFrom::kMemory && random.PerMille(50)) return absl::UnavailableError("not in memory");
      return MemoryStateStore::Read(state, keys, from);
    }
    Random random;
  };

  Executor& executor_;
  Random random_;
  FailingLogStore logs_;
  BufferedStateStore states_;
  int rounds_ = 0;
  LogWriter writer_;
  const std::shared_ptr<SpaceAccount> space_ = std::make_shared<SpaceAccount>();
  const std::shared_ptr<StateHolds> holds_ = std::make_shared<StateHolds>();
  const std::shared_ptr<ReadWatchdog> reads_ = std::make_shared<ReadWatchdog>();
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_DISK_H_
