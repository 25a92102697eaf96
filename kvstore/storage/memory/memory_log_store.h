// A LogStore in memory, for simulation. Its disk outlives it, and can lose what was not synced.
#ifndef TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_LOG_STORE_H_
#define TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_LOG_STORE_H_

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "kvstore/storage/log_store.h"
#include "kvstore/storage/memory/crash_image.h"

namespace troupe {

struct MemoryLogs {
  std::map<ShardId, StoredLog> logs;
  StateId highest_state;
  std::map<ShardId, StateId> unfinished;
  std::map<ShardId, raft::ReplicaId> tombstones;
  std::string cluster_map;

  // A round is one operation, since it is on disk whole or not at all.
  void Apply(const std::vector<LogWrite>& round);
};
struct MemoryLogDisk : CrashImage<MemoryLogs, std::vector<LogWrite>> {
  uint64_t clock = 0;
  std::optional<std::string> shard_clocks;
};

class MemoryLogStore : public LogStore {
 public:
  explicit MemoryLogStore(std::shared_ptr<MemoryLogDisk> disk) : disk_(std::move(disk)) {}

  absl::Status Write(const std::vector<const LogWrite*>& writes, bool sync) override;
  std::map<ShardId, Copy> Copies() const override;
  StateId highest_state() const override { return disk_->now().highest_state; }
  std::map<ShardId, StateId> Unfinished() const override { return disk_->now().unfinished; }
  std::map<ShardId, raft::ReplicaId> Tombstones() const override { return disk_->now().tombstones; }
  std::string SavedMap() const override { return disk_->now().cluster_map; }
  absl::StatusOr<StoredLog> Load(ShardId shard) override { return disk_->now().logs.at(shard); }
  absl::Status CheckFiles() override { return absl::OkStatus(); }
  absl::Status GiveUp() override { return absl::OkStatus(); }
  uint64_t clock() const override { return disk_->clock; }
  absl::Status KeepClock(uint64_t clock) override {
    disk_->clock = clock;
    return absl::OkStatus();
  }
  std::optional<std::string> SavedShardClocks() const override { return disk_->shard_clocks; }
  absl::Status SaveShardClocks(const std::string& checkpoint) override {
    disk_->shard_clocks = checkpoint;
    return absl::OkStatus();
  }

 private:
  const std::shared_ptr<MemoryLogDisk> disk_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_LOG_STORE_H_
