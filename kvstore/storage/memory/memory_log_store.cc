#include "kvstore/storage/memory/memory_log_store.h"

#include <glog/logging.h>

#include <algorithm>

namespace troupe {

void MemoryLogs::Apply(const std::vector<LogWrite>& round) {
  for (const LogWrite& write : round) {
    if (write.cluster_map) cluster_map = *write.cluster_map;
    if (write.erase) {
      tombstones[write.shard] = logs.at(write.shard).copy.replica;
      logs.erase(write.shard);
      unfinished.erase(write.shard);
    }
    if (write.take_state && *write.take_state > highest_state) {
      highest_state = *write.take_state;
      if (!write.only_reserves) unfinished[write.shard] = highest_state;
    }
    if (write.begin) unfinished.erase(write.shard);
    if (write.begin) logs[write.shard] = {*write.begin, {}, {}};
    if (!write.compact && !write.hard_state && write.append.empty()) continue;
    StoredLog& log = logs.at(write.shard);
    std::vector<raft::EntryPtr>& entries = log.entries;
    if (write.compact && write.compact->index > log.copy.start.index) {
      const uint64_t dropped = write.compact->index - log.copy.start.index;
      CHECK_LE(dropped, entries.size()) << "shard " << write.shard << " compacts past the end of its log";
      entries.erase(entries.begin(), entries.begin() + static_cast<std::ptrdiff_t>(dropped));
      log.copy.start = *write.compact;
    }
    if (write.hard_state) log.hard_state = *write.hard_state;
    if (write.append.empty()) continue;
    const raft::LogIndex first = write.append.front()->index;
    CHECK(first > log.copy.start.index && first <= log.copy.start.index + entries.size() + 1)
        << "shard " << write.shard << " leaves a gap in its log";
    entries.resize(first - log.copy.start.index - 1);
    entries.insert(entries.end(), write.append.begin(), write.append.end());
  }
}

absl::Status MemoryLogStore::Write(const std::vector<const LogWrite*>& writes, bool sync) {
  std::vector<LogWrite> round;
  for (const LogWrite* write : writes) round.push_back(*write);
  disk_->Do(std::move(round));
  if (sync) disk_->Sync();
  return absl::OkStatus();
}

std::map<ShardId, Copy> MemoryLogStore::Copies() const {
  std::map<ShardId, Copy> copies;
  for (const auto& [shard, log] : disk_->now().logs) copies[shard] = log.copy;
  return copies;
}

}  // namespace troupe
