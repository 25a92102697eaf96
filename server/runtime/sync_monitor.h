// Feeds a SyncCheck (kvstore/admin/sync_check.h) until the node is synced. That takes a question to every shard and
// node, so a probe does not wait for it, and cannot cause it.
#ifndef TROUPE_SERVER_RUNTIME_SYNC_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_SYNC_MONITOR_H_

#include <memory>
#include <string>

namespace troupe {

class TroupeNode;

// Thread-safe.
class SyncMonitor {
 public:
  SyncMonitor();

  // To be called once a second.
  void Tick(TroupeNode& node);
  // Empty once the node is synced.
  std::string WhyNotSynced() const;

 private:
  struct State;
  const std::shared_ptr<State> state_;  // shared with the observation that is under way
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_SYNC_MONITOR_H_
