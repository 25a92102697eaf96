// What the users of WatchService give and get.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_TYPES_H_
#define TROUPE_KVSTORE_WATCH_WATCH_TYPES_H_

#include <cstddef>
#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "kvstore/store/store_budget.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// Receives the messages of a watch. The callbacks run one at a time, in a turn of an actor or while the actor system
// is destroyed, and must not block. Cancelling is asynchronous, so they must own what they use.
struct WatchCaller {
  // Takes a message, and calls `next` once, on any thread, when there is room for another; never, if the caller has
  // gone.
  std::function<void(const kv::v1::WatchResponse& response, std::function<void()> next)> take;
  // Called exactly once, last, and without waiting for `next`. The status is never OK; after a cancel it is kCancelled.
  std::function<void(const absl::Status& status)> end;
};

struct WatchLimits {
  // Scales the limits with the node's memory.
  static WatchLimits For(const StoreBudget& budget) {
    return {.queued_bytes = budget.raft_inbox_bytes, .catch_up_reads = budget.listings};
  }

  size_t watchers = 20'000;
  // The sum of the shards that the watchers need. Each costs 9 bytes; this matters only beyond 200 shards.
  size_t watched_shards = 4'000'000;
  // Events that wait for one watcher, and for all together. Beyond either, a watcher falls back to the history.
  size_t watcher_bytes = 1 << 20;
  size_t queued_bytes = 64 << 20;
  // Concurrent reads for watchers that load the initial state or catch up. Each gives less than 4 MiB.
  size_t catch_up_reads = 16;
};

struct WatchStats {
  uint64_t watchers = 0;
  // Those that load the initial state or read the history, in at least one shard.
  uint64_t lagging_watchers = 0;
  uint64_t queued_bytes = 0;
  // Counters since the node's start.
  uint64_t events_sent = 0;
  uint64_t compacted_cursors = 0;  // watches that ended with kOutOfRange
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_TYPES_H_
