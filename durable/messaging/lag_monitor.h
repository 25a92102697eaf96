// Keeps the lag of the topics' consumers in the shards that this node leads, for `troupe status` and the metrics.
//
// Every few seconds, it measures the shards that are newly led, in which a topic was written, or in which an unread
// message has come near its maximum age. So a commit only updates a counter, and idle topics cost no reads. All results
// come from stored rows, so a new leader reports the same. Read next: consumer_lag.h.
#ifndef TROUPE_DURABLE_MESSAGING_LAG_MONITOR_H_
#define TROUPE_DURABLE_MESSAGING_LAG_MONITOR_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "cluster/health/health.h"
#include "durable/messaging/consumer_lag.h"

namespace troupe {

namespace durable {
class OwnerTable;
}  // namespace durable

// Thread-safe. It must not be used after the node has stopped.
class LagMonitor {
 public:
  static constexpr Duration kInterval = absl::Seconds(5);

  static std::shared_ptr<LagMonitor> Start(ActorSystem& system, Router& router, durable::OwnerTable& owners);

  LagMonitor(Router& router, const durable::OwnerTable& owners) : router_(router), owners_(owners) {}

  LagReport Report() const;
  // Names the first few consumers that are at risk and feeds that are paused, and counts the others.
  std::vector<Problem> Warnings() const;

  // For the actor that Start spawns: measures the shards whose results are outdated.
  Task<> Refresh();

 private:
  // The commits of a shard's topics.
  struct Commits {
    uint64_t count = 0;  // a restored row may have an old revision
    uint64_t revision = 0;
  };
  struct Measurement {
    ActorId owner;  // each term as leader has another
    uint64_t commits = 0;
    LagReport report;
  };

  void OnCommit(ShardId shard, uint64_t revision);
  Commits CommitsOf(ShardId shard);
  bool IsCurrent(ShardId shard, ActorId owner, uint64_t commits) const;
  void Save(ShardId shard, Measurement measurement);
  void KeepOnly(const std::vector<ShardId>& shards);

  Router& router_;
  const durable::OwnerTable& owners_;
  // Replicas take this lock for each commit, so it is not the one that is held while reports are merged.
  Mutex commits_mutex_;
  std::map<ShardId, Commits> commits_ TROUPE_GUARDED_BY(commits_mutex_);
  mutable Mutex mutex_;
  std::map<ShardId, Measurement> measurements_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_LAG_MONITOR_H_
