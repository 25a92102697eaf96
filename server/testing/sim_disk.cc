#include "server/testing/sim_disk.h"

#include <glog/logging.h>

#include <utility>

#include "kvstore/storage/restore.h"

namespace troupe::sim {
namespace {

class InMemory : public SimDisk {
 public:
  explicit InMemory(bool volatile_state) : volatile_state_(volatile_state) {}

  void Found(ShardId shards) override {
    MemoryLogStore logs(content_.logs);
    CHECK(FoundCopies(shards, logs).ok());
  }
  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    opened_ =
        std::make_unique<MemoryNodeDisk>(content_, executor, std::move(random), std::move(exit), std::move(slowest));
    const Disk disk = opened_->disk();
    CHECK(DropOrphans(disk.logs, disk.states).ok());  // as OpenStores does
    return disk;
  }
  void Fail(Random& random) override {
    if (opened_ == nullptr) return;
    // Half of the time the write has reached the disk all the same.
    opened_->FailNextRound(absl::DataLossError("the simulated disk failed"), random.PerMille(500));
  }
  void Crash(Random& random) override {
    opened_.reset();
    if (volatile_state_) content_.states->Crash(/*kept=*/0);
    content_.Crash(random);
  }
  std::unique_ptr<SimDisk> Copy(Random& random) const override {
    auto copy = std::make_unique<InMemory>(volatile_state_);
    *copy->content_.logs = *content_.logs;
    *copy->content_.states = *content_.states;
    copy->Crash(random);
    return copy;
  }
  void Wipe() override { content_ = MemoryDisk(); }
  const MemoryDisk* content() const override { return &content_; }

 private:
  const bool volatile_state_;
  MemoryDisk content_;
  std::unique_ptr<MemoryNodeDisk> opened_;
};

class WithoutTombstones final : public InMemory {
 public:
  WithoutTombstones() : InMemory(/*volatile_state=*/false) {}

  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    const Disk disk = *InMemory::Open(executor, random, std::move(exit), std::move(slowest));
    return Disk{logs_, disk.writer, disk.states, disk.exit, disk.space, disk.holds, disk.reads};
  }

 private:
  struct Logs final : MemoryLogStore {
    using MemoryLogStore::MemoryLogStore;
    std::map<ShardId, raft::ReplicaId> Tombstones() const override { return {}; }
  } logs_{content()->logs};
};

}  // namespace

std::unique_ptr<SimDisk> NewMemoryDiskWithoutTombstones() { return std::make_unique<WithoutTombstones>(); }

std::unique_ptr<SimDisk> NewMemoryDisk() { return std::make_unique<InMemory>(/*volatile_state=*/false); }

std::unique_ptr<SimDisk> NewMemoryDiskWithVolatileState() {
  return std::make_unique<InMemory>(/*volatile_state=*/true);
}

}  // namespace troupe::sim
