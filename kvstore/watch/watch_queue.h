// The events that wait for one watcher. They all go into its next message, so no transaction is ever split, and the
// message's cursor is simply where the watcher stands.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_QUEUE_H_
#define TROUPE_KVSTORE_WATCH_WATCH_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/replica/commands/changes.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// The events of one page for one filter, which the queues of all its watchers share. While it exists, its size is part
// of `node_bytes`.
class WatchBatch {
 public:
  WatchBatch(ShardId shard, std::span<const KeyChange* const> changes, std::span<const KeyRecord> initial,
             bool keys_only, size_t& node_bytes);
  ~WatchBatch() { node_bytes_ -= MemoryBytes(); }
  WatchBatch(const WatchBatch&) = delete;
  WatchBatch& operator=(const WatchBatch&) = delete;

  ShardId shard() const { return shard_; }
  std::vector<kv::v1::WatchEvent>& events() { return events_; }
  // At least the size in a message.
  size_t bytes() const { return bytes_; }

 private:
  size_t MemoryBytes() const;

  const ShardId shard_;
  std::vector<kv::v1::WatchEvent> events_;
  size_t bytes_ = 0;
  size_t& node_bytes_;
};

class WatchQueue {
 public:
  explicit WatchQueue(size_t& node_bytes) : node_bytes_(node_bytes) {}
  ~WatchQueue() { Clear(); }
  WatchQueue(const WatchQueue&) = delete;
  WatchQueue& operator=(const WatchQueue&) = delete;

  // `position_before` is where the watcher stands in the batch's shard without it.
  void Push(std::shared_ptr<WatchBatch> batch, uint64_t position_before);
  // Empties the queue. Its events are in `response` while `send` runs, without being copied.
  void Send(kv::v1::WatchResponse& response, absl::FunctionRef<void()> send);
  // Empties the queue, and calls `fall_back` for each batch from the last to the first.
  void Drop(absl::FunctionRef<void(ShardId shard, uint64_t position_before)> fall_back);

  bool empty() const { return entries_.empty(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Queued {
    std::shared_ptr<WatchBatch> batch;
    uint64_t position_before;
  };

  void Clear();

  std::vector<Queued> entries_;
  size_t bytes_ = 0;
  size_t& node_bytes_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_QUEUE_H_
