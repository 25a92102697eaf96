// Serves the keyspaces of the shards that this node leads. The main header of this module.
//
// A KeyspaceClient on any node sends a call to the shard's replica, which passes it here. A write goes on to its
// keyspace's owner. A read has been confirmed already: it is answered at once if its rows are in memory, and otherwise
// by the PageServer. Every node has a host, since any may lead. Without keyspaces, it only looks for heads in the local
// state once in each term, and keeps no actor.
//
// Read next: owner_core.h for the protocol of writes, and page_server.h.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_HOST_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_HOST_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "kvstore/etcd/model/rows.h"
#include "kvstore/etcd/owner/owner_options.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/replica/host/read_budget.h"
#include "kvstore/storage/disk.h"

namespace troupe {

class Cluster;
class Router;

namespace etcd {

class KeyspaceOwner;
class PageServer;
struct ServePage;

struct OwnedKeyspace {
  std::string name;
  ShardId shard = 0;
  EtcdHead head;
};

// Thread-safe, and never blocks. The cluster's actor system must stop before the host is destroyed.
class KeyspaceHost final : public ShardListener {
 public:
  KeyspaceHost(Cluster& cluster, Router& router, Disk disk, Random random, const OwnerOptions& options = {});

  void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) override;
  void OnLeadershipLost(ShardId shard) override;
  void OnClockJumped(ShardId shard) override;
  void OnSystemRowWritten(ShardId shard, const KeyWrite& write) override;
  void OnCall(ShardId shard, const ConfirmedState* confirmed, ListenerCall& call,
              Reply<ListenerAnswer>& reply) override;

  // The keyspaces of the shards that are led here.
  std::vector<OwnedKeyspace> Owned() const;
  // For simulations. Owners that are running keep their options.
  void set_options(const OwnerOptions& options) { options_ = options; }

 private:
  struct HostedKeyspace {
    Address<KeyspaceOwner> owner;
    std::shared_ptr<const EtcdHead> head;  // the last that was written in this term, or null
  };
  struct LongPoll {
    std::string keyspace;
    uint64_t incarnation = 0;
    int64_t revision = 0;
    Reply<void> wake = {};  // destroying it wakes the poll too

    bool WaitsAt(const EtcdHead& head) const;
  };
  struct HostedShard {
    raft::Term term;
    std::map<std::string, HostedKeyspace> keyspaces = {};
    std::vector<LongPoll> polls = {};
  };

  void Write(ShardId shard, const std::string& payload, Reply<ListenerAnswer> reply);
  void Read(ShardId shard, const ConfirmedState& confirmed, const std::string& payload, Reply<ListenerAnswer> reply);
  // In the replica's turn, this is the stored head, or null if that is unknown.
  std::shared_ptr<const EtcdHead> KnownHead(const ServePage& page) const;
  // Starts it on first use.
  Address<PageServer> Pages();
  // Sets `page.ready` unless the keyspace has news for it already.
  absl::Status Subscribe(ServePage& page, Instant deadline);
  bool Leads(ShardId shard, raft::Term term) const TROUPE_REQUIRES(mutex_);
  // Starts an owner unless there is one. The shard must be led here.
  HostedKeyspace& Host(ShardId shard, const std::string& keyspace) TROUPE_REQUIRES(mutex_);
  void OnOwnerFinished(ShardId shard, raft::Term term, const std::string& keyspace);

  Cluster& cluster_;
  Router& router_;
  const Disk disk_;
  OwnerOptions options_;
  const ReadBudget write_memory_;  // for the requests of all owners
  // Once that is used up, for the renewals that are large because they carry their user's ranges.
  const ReadBudget renewal_memory_;

  mutable Mutex mutex_;
  Address<PageServer> pages_ TROUPE_GUARDED_BY(mutex_);
  Random random_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, HostedShard> shards_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_HOST_H_
