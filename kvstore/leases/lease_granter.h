// Grants leases, alone or together with a key of their own.
//
// Such a key is in the bucket of the lease's row, so that no split parts them. One write creates both, and the write
// that deletes the row also deletes the key (LeaseRemoval). So the key needs neither a participant row nor a cleanup,
// and a lock is taken with one log entry and released with another.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_GRANTER_H_
#define TROUPE_KVSTORE_LEASES_LEASE_GRANTER_H_

#include <cstdint>
#include <string>

#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/leases/lease_table.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe::leases {

// Thread-safe. Each method has sent its write when it returns.
class LeaseGranter {
 public:
  LeaseGranter(const LeaseTable& table, Random random) : table_(table), random_(random) {}

  Future<GrantedLease> Grant(const kv::v1::GrantLeaseRequest& request, Duration timeout);
  // These two are as in LeaseService.
  Future<GrantedLease> GrantWithKey(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix,
                                    std::string value, Duration timeout);
  uint64_t IdFor(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix);

 private:
  // The same for each retry of a request, through any node, so that the retry reaches the shard which knows it.
  Random RandomFor(const kv::v1::GrantLeaseRequest& request);
  // `writes` begins with the lease's row. Once they are done, this node remembers the lease as `seen`.
  Future<GrantedLease> Send(const kv::v1::GrantLeaseRequest& request, uint64_t lease, WriteKeys writes,
                            LeaseTable::SeenLease seen, Duration timeout) const;

  const LeaseTable& table_;
  Mutex mutex_;
  Random random_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_GRANTER_H_
