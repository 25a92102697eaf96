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
#include <memory>
#include <string>
#include <vector>

#include "actor/base/random.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/snapshot_progress.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe {

class Cluster;
class Router;
class ShardListener;
struct Disk;

namespace etcd {

class KeyspaceHost;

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
  void Put(const std::string& keyspace, etcdserverpb::PutRequest request, Duration timeout,
           Done<etcdserverpb::PutResponse> done);
  void DeleteRange(const std::string& keyspace, etcdserverpb::DeleteRangeRequest request, Duration timeout,
                   Done<etcdserverpb::DeleteRangeResponse> done);
  void Txn(const std::string& keyspace, etcdserverpb::TxnRequest request, Duration timeout,
           Done<etcdserverpb::TxnResponse> done);
  void Compact(const std::string& keyspace, etcdserverpb::CompactionRequest request, Duration timeout,
               Done<etcdserverpb::CompactionResponse> done);

  void LeaseGrant(const std::string& keyspace, etcdserverpb::LeaseGrantRequest request, Duration timeout,
                  Done<etcdserverpb::LeaseGrantResponse> done);
  void LeaseRevoke(const std::string& keyspace, etcdserverpb::LeaseRevokeRequest request, Duration timeout,
                   Done<etcdserverpb::LeaseRevokeResponse> done);
  // One message of the stream.
  void LeaseKeepAlive(const std::string& keyspace, etcdserverpb::LeaseKeepAliveRequest request, Duration timeout,
                      Done<etcdserverpb::LeaseKeepAliveResponse> done);
  void LeaseTimeToLive(const std::string& keyspace, etcdserverpb::LeaseTimeToLiveRequest request, Duration timeout,
                       Done<etcdserverpb::LeaseTimeToLiveResponse> done);
  void LeaseLeases(const std::string& keyspace, etcdserverpb::LeaseLeasesRequest request, Duration timeout,
                   Done<etcdserverpb::LeaseLeasesResponse> done);

  // A linearizable read of the header, sizes, quota, term and indexes. `leader` is the number of the node that leads
  // the shard. The versions are left empty.
  void Status(const std::string& keyspace, etcdserverpb::StatusRequest request, Duration timeout,
              Done<etcdserverpb::StatusResponse> done);
  // Needs no quorum. It has no revision or term.
  etcdserverpb::ResponseHeader LocalHeader(const std::string& keyspace) const;

  // Opens a stream, which sends serialized WatchResponses until the session is destroyed, also after a half-close. With
  // `require_leader`, it ends with "no leader" after 5 s without one.
  std::unique_ptr<ClientSession<etcdserverpb::WatchRequest>> Watch(const std::string& keyspace, bool require_leader,
                                                                   std::shared_ptr<ClientSink> sink);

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
