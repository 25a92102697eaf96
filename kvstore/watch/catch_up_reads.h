// The reads with which one watcher loads its initial state or catches up. They run in parallel, one for each shard.
//
// A page is held here until the watcher's queue has room. A cursor describes the initial state shard by shard, so a
// page that was read ahead also waits for the shards before it. Held pages count in the node's budget, but not in the
// watcher's position, so they can be dropped at any time.
#ifndef TROUPE_KVSTORE_WATCH_CATCH_UP_READS_H_
#define TROUPE_KVSTORE_WATCH_CATCH_UP_READS_H_

#include <cstddef>
#include <map>
#include <memory>
#include <set>

#include "actor/base/time.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/watch/watch_queue.h"
#include "kvstore/watch/watch_tracker.h"

namespace troupe {

struct HeldPage {
  WatchTracker::CatchUp read;
  std::shared_ptr<WatchBatch> batch;
  ChangePage extent;  // without changes, and with only the last initial key
  Instant read_ahead_at = Instant::Never();
};

struct CatchUpReads {
  bool Has(ShardId shard) const { return running.contains(shard) || held.contains(shard); }
  void Forget(ShardId shard) {
    running.erase(shard);
    held.erase(shard);
  }
  size_t HeldBytes() const {
    size_t bytes = 0;
    for (const auto& [shard, page] : held) bytes += page.batch->bytes();
    return bytes;
  }

  std::set<ShardId> running;
  std::map<ShardId, HeldPage> held;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_CATCH_UP_READS_H_
