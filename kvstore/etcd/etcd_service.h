// etcd's KV, Lease and Watch services, below gRPC and HTTP. The main header of this module.
//
// A keyspace looks like one etcd cluster, and lives in one shard as system rows. Any node serves it. A write goes to an
// owner on the shard's leader, which commits it and says at which positions in the history it ran. This node then reads
// what the reply needs, page by page at those positions. Ranges and watches read such pages without the owner.
//
// Read next: model/rows.h, owner/keyspace_host.h, reply_assembly.h, keyspace_feed.h.
#ifndef TROUPE_KVSTORE_ETCD_ETCD_SERVICE_H_
#define TROUPE_KVSTORE_ETCD_ETCD_SERVICE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/snapshot_progress.h"
#include "kvstore/keyspace/key_range_set.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe {

class Cluster;
class Router;
class ShardListener;
struct Disk;

namespace etcd {

class KeyspaceHost;

// Whose request it is. The service checks only the keys of leases, which the caller's own checks cannot know.
struct KeyspaceCaller {
  // A keyspace's name stands for a caller that may use all its leases.
  KeyspaceCaller(std::string name, std::shared_ptr<const KeyRangeSet> permitted = nullptr)  // NOLINT: implicit
      : keyspace(std::move(name)), lease_keys(std::move(permitted)) {}
  KeyspaceCaller(const char* name) : keyspace(name) {}  // NOLINT: implicit

  std::string keyspace;
  // Unless it is null, a request that uses a lease with any other key is denied.
  std::shared_ptr<const KeyRangeSet> lease_keys;
};

// Says whether the stream's caller may read a range. It is called on the service's threads, also after the session has
// been destroyed. Null permits all.
using WatchPermission = std::function<bool(const KeyBounds&)>;

class WatchSession : public ClientSession<etcdserverpb::WatchRequest> {
 public:
  // Replaces the permission, and cancels the watches that it denies. Any thread may call it.
  virtual void SetPermission(WatchPermission may_watch) = 0;
};

// What this node serves now, over all keyspaces.
struct EtcdCounters {
  uint64_t watch_streams = 0;
  uint64_t watches = 0;
  uint64_t events_sent = 0;     // since the node started
  uint64_t events_scanned = 0;  // by leaders, for this node's lagging watches
  uint64_t watch_memory_percent = 0;
};

// Thread-safe, and never blocks. Requests are validated here. Errors have etcd's codes and texts, and responses have
// complete headers. A response counts against the memory budget until `done` returns. Cluster and router must outlive
// the service, and their actor system must stop before it is destroyed.
class EtcdService {
 public:
  EtcdService(Cluster& cluster, Router& router, const Disk& disk, Random random);
  ~EtcdService();

  // Serves the keyspaces whose shards this node leads. It must be among the store's listeners.
  KeyspaceHost& host() const;
  std::shared_ptr<ShardListener> listener() const;

  // Before a large response, `keep` gets its memory, and should hold that until the client has read the response. Other
  // large ranges then wait instead of overflowing the transport. It may be null.
  void Range(const std::string& keyspace, etcdserverpb::RangeRequest request, Duration timeout,
             absl::AnyInvocable<void(std::shared_ptr<void>)> keep, Done<etcdserverpb::RangeResponse> done);
  void Put(const KeyspaceCaller& caller, etcdserverpb::PutRequest request, Duration timeout,
           Done<etcdserverpb::PutResponse> done);
  void DeleteRange(const KeyspaceCaller& caller, etcdserverpb::DeleteRangeRequest request, Duration timeout,
                   Done<etcdserverpb::DeleteRangeResponse> done);
  void Txn(const KeyspaceCaller& caller, etcdserverpb::TxnRequest request, Duration timeout,
           Done<etcdserverpb::TxnResponse> done);
  void Compact(const KeyspaceCaller& caller, etcdserverpb::CompactionRequest request, Duration timeout,
               Done<etcdserverpb::CompactionResponse> done);

  void LeaseGrant(const KeyspaceCaller& caller, etcdserverpb::LeaseGrantRequest request, Duration timeout,
                  Done<etcdserverpb::LeaseGrantResponse> done);
  void LeaseRevoke(const KeyspaceCaller& caller, etcdserverpb::LeaseRevokeRequest request, Duration timeout,
                   Done<etcdserverpb::LeaseRevokeResponse> done);
  // One message of the stream.
  void LeaseKeepAlive(const KeyspaceCaller& caller, etcdserverpb::LeaseKeepAliveRequest request, Duration timeout,
                      Done<etcdserverpb::LeaseKeepAliveResponse> done);
  void LeaseTimeToLive(const KeyspaceCaller& caller, etcdserverpb::LeaseTimeToLiveRequest request, Duration timeout,
                       Done<etcdserverpb::LeaseTimeToLiveResponse> done);
  void LeaseLeases(const KeyspaceCaller& caller, etcdserverpb::LeaseLeasesRequest request, Duration timeout,
                   Done<etcdserverpb::LeaseLeasesResponse> done);

  // A linearizable read of the header, sizes, quota, term and indexes. `leader` is the number of the node that leads
  // the shard. The versions are left empty.
  void Status(const KeyspaceCaller& caller, etcdserverpb::StatusRequest request, Duration timeout,
              Done<etcdserverpb::StatusResponse> done);
  // Needs no quorum. It has no revision or term.
  etcdserverpb::ResponseHeader LocalHeader(const std::string& keyspace) const;

  // Opens a stream, which sends serialized WatchResponses until the session is destroyed, also after a half-close. With
  // `require_leader`, it ends with "no leader" after 5 s without one. A watch that is not permitted is cancelled.
  std::unique_ptr<WatchSession> Watch(const std::string& keyspace, bool require_leader,
                                      std::shared_ptr<ClientSink> sink, WatchPermission may_watch = nullptr);

  // Sends the keyspace as serialized SnapshotResponses, and finishes the sink. Releasing the result cancels that.
  std::shared_ptr<void> Snapshot(const std::string& keyspace, std::shared_ptr<ClientSink> sink);

  EtcdCounters counters() const;
  std::vector<SnapshotProgress> snapshots() const;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_KVSTORE_ETCD_ETCD_SERVICE_H_
