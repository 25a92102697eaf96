// Notices the commits of durable actors in a simulation, by reading the nodes' disks between two steps.
#ifndef TROUPE_SERVER_TESTING_COMMIT_WATCHER_H_
#define TROUPE_SERVER_TESTING_COMMIT_WATCHER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/testing/sim_machines.h"

namespace troupe::sim {

class CommitWatcher {
 public:
  CommitWatcher(SimMachines& machines, std::vector<std::string> nodes)
      : machines_(machines), nodes_(std::move(nodes)) {}

  // Replaces the actor's callback. An empty one ends the watch.
  void Watch(const std::string& actor, std::function<void()> callback);
  // Calls back for each actor whose head has a new version on any node.
  void Poll();

 private:
  struct Watched {
    std::vector<RowKey> head;
    // The replicas of its shard, by node. Finding them at every step would take most of a test's time.
    std::vector<std::pair<std::string, StateId>> replicas;
    Instant located = Instant::Never();
    uint64_t version = 0;
    std::shared_ptr<std::function<void()>> callback;
  };

  void Locate(const std::string& actor, Watched& watched);
  uint64_t HighestVersion(const std::string& actor, Watched& watched);

  SimMachines& machines_;
  const std::vector<std::string> nodes_;
  std::map<std::string, Watched> watched_;
};

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_COMMIT_WATCHER_H_
