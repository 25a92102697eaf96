// The logic of troupe.kv.v1.LeaseService, below gRPC.
//
// Leases have no replication of their own: every step is a transaction on system rows. A lease is alive exactly while
// its row exists in its home shard. Before a key of another shard is attached, that shard gets a participant row and
// the home records the shard. When the lease has ended, those records say where keys remain to be deleted. The leader
// of each shard expires its leases and finishes interrupted cleanups.
//
// Read next: lease_rows.h, lease_granter.h, lease_attacher.h, lease_cleaner.h, lease_reaper.h.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_SERVICE_H_
#define TROUPE_KVSTORE_LEASES_LEASE_SERVICE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "actor/base/random.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "cluster/operators/done.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class Cluster;
class LeaseGuards;
class Router;
class ShardListener;

struct GrantedLease {
  uint64_t lease = 0;
  uint64_t version = 0;  // that of its own key, or else of its row
};

struct LeaseCounters {
  uint64_t led_here = 0;  // the leases whose home shard this node leads now
  uint64_t expired = 0;   // by this node, since it started
};

// Thread-safe, and never blocks. Cluster and router must outlive it, and their actor system must stop before it is
// destroyed.
class LeaseService {
 public:
  LeaseService(Cluster& cluster, Router& router, Random random);
  ~LeaseService();

  // For StoreSurroundings::listener.
  std::shared_ptr<ShardListener> listener() const;
  // For TxnWriter::UseLeases.
  LeaseGuards& guards();

  void Grant(const kv::v1::GrantLeaseRequest& request, Duration timeout, Done<kv::v1::GrantLeaseResponse> done);
  // Grants a lease and attaches a key in one write, which has been sent when this returns. The key is `key_prefix`,
  // which has a complete {tag}, followed by the lease's ID. Needs kOwnKeyVersion.
  Future<GrantedLease> GrantWithKey(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix,
                                    std::string value, Duration timeout);
  // The ID that the request gets from GrantWithKey, or with an empty prefix from Grant. Without a request ID it is
  // random.
  uint64_t IdFor(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix);
  void KeepAlive(const kv::v1::KeepLeaseAliveRequest& request, Duration timeout,
                 Done<kv::v1::KeepLeaseAliveResponse> done);
  void Revoke(const kv::v1::RevokeLeaseRequest& request, Duration timeout, Done<kv::v1::RevokeLeaseResponse> done);
  void Describe(const kv::v1::DescribeLeaseRequest& request, Duration timeout,
                Done<kv::v1::DescribeLeaseResponse> done);
  void List(const kv::v1::ListLeasesRequest& request, Duration timeout, Done<kv::v1::ListLeasesResponse> done);

  LeaseCounters counters() const;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_LEASE_SERVICE_H_
