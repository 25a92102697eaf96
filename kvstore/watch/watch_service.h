// The logic of troupe.kv.v1.WatchService, below gRPC and HTTP. coordination.proto has the contract.
//
// A node polls each watched shard's leader once, however many watchers it has, and fans the changes out through an
// index. A watcher that resumes, loads the initial state or cannot keep up reads the shard's history by itself until it
// has caught up with that feed. So a slow watcher costs bounded memory, and delays neither writes nor other watchers.
//
// The initial state is loaded without a snapshot. Each page brings the changes to the keys of earlier pages, so a
// failover loses nothing. Shards are read in parallel but delivered in order, which keeps a cursor small.
//
// Read next: watch_hub.h (the logic), shard_feed.h, watch_tracker.h, watch_queue.h, watch_cursor.h.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_SERVICE_H_
#define TROUPE_KVSTORE_WATCH_WATCH_SERVICE_H_

#include <memory>

#include "kvstore/watch/watch_types.h"

namespace troupe {

class Cluster;
class Router;
class WatchInbox;

// Destroying the last copy cancels the watch. That is allowed on any thread, and inside the caller's callbacks.
using WatchHandle = std::shared_ptr<void>;

// Thread-safe; nothing blocks. The cluster and the router must outlive the actor system.
class WatchService {
 public:
  WatchService(Cluster& cluster, Router& router, const WatchLimits& limits = {});
  ~WatchService();

  // Spawns the actor. Call it once, before anything else.
  void Start();

  // If the request is rejected, `caller.end` may be called before this returns.
  [[nodiscard]] WatchHandle Watch(const kv::v1::WatchRequest& request, WatchCaller caller);

  // Ends all watches with kUnavailable, and rejects new ones. Stopping the actor system ends them, too.
  void Stop();

  WatchStats stats() const;

 private:
  Cluster& cluster_;
  Router& router_;
  const WatchLimits limits_;
  const std::shared_ptr<WatchInbox> inbox_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_SERVICE_H_
