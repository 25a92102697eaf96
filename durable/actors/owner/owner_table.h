// Keeps a ShardOwner for each shard that this node leads.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_OWNER_TABLE_H_
#define TROUPE_DURABLE_ACTORS_OWNER_OWNER_TABLE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "durable/actors/activation/owner_settings.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/replica/commands/shard_listener.h"

namespace troupe {

class Router;
class TaskRunner;

namespace durable {

class BacklogMemory;
class CensusTaker;
class HostDirectory;
class ShardCensus;
class ShardOwner;
class TypeStatsTable;
class TellSender;
class VirtualRouter;
struct ActorMemory;

// What the owners of a node share. All of it is thread-safe.
struct OwnerEnv {
  Router& router;
  VirtualRouter& calls;
  TellSender& tells;
  HostDirectory& hosts;
  const TaskRunner& runner;
  TypeStatsTable& stats;
  ActorMemory& memory;
  BacklogMemory& backlog_memory;
  std::function<uint64_t()> new_token;                        // unique in the cluster
  std::function<std::optional<uint64_t>()> spare_disk_bytes;  // as in NodeCounts
};

// Thread-safe.
class OwnerTable final : public ShardListener, public LocalOwners {
 public:
  OwnerTable(ActorSystem& system, const OwnerEnv& env) : system_(system), env_(env) {}

  void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) override;
  void OnLeadershipLost(ShardId shard) override;
  void OnSystemRowWritten(ShardId shard, const KeyWrite& write) override;

  // For simulations: replaces kMaxQueueMessages as the limit of inboxes and outboxes, in the terms that begin later.
  void set_queue_limit(size_t messages) { settings_.queue_limit = messages; }
  void set_retry_jitter(bool enabled) { settings_.retry_jitter = enabled; }

  // Empty unless this node leads the shard.
  Address<ShardOwner> Find(uint32_t shard) const;
  std::vector<ShardId> Shards() const;
  pb::NodeCounts Counts() const override;
  void Forward(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply) const override;
  void Forward(pb::CycleProbe probe) const override;

  // From now on, `observer` gets the head's row after each commit of an actor of this type in a shard that is led here.
  // It runs in the replica's turn and under this table's lock.
  using CommitObserver = std::function<void(ShardId shard, const KeyWrite& head)>;
  void ObserveCommits(const std::string& type, CommitObserver observer);

 private:
  struct Owned {
    Address<ShardOwner> owner;
    std::shared_ptr<std::atomic<bool>> leads;
    std::shared_ptr<ShardCensus> census;
    Address<CensusTaker> census_taker;
  };

  ActorSystem& system_;
  const OwnerEnv& env_;
  OwnerSettings settings_;
  mutable Mutex mutex_;
  std::map<uint32_t, Owned> owners_ TROUPE_GUARDED_BY(mutex_);
  std::vector<std::pair<std::string, CommitObserver>> observers_ TROUPE_GUARDED_BY(mutex_);  // with a key prefix
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_OWNER_OWNER_TABLE_H_
