// The calls of LeaseService, as coroutines.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_
#define TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "kvstore/leases/lease_cleaner.h"
#include "kvstore/leases/lease_granter.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/store/task_runner.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe::leases {

// Thread-safe.
class LeaseCalls {
 public:
  LeaseCalls(const LeaseTable& table, LeaseGranter& granter, const LeaseCleaner& cleaner,
             const TaskRunner& shard_runner)
      : table_(table), granter_(granter), cleaner_(cleaner), shard_runner_(shard_runner) {}

  Task<kv::v1::GrantLeaseResponse> Grant(kv::v1::GrantLeaseRequest request, Instant deadline) const;
  Task<kv::v1::KeepLeaseAliveResponse> KeepAlive(kv::v1::KeepLeaseAliveRequest request, Instant deadline) const;
  Task<kv::v1::RevokeLeaseResponse> Revoke(kv::v1::RevokeLeaseRequest request, Instant deadline) const;
  Task<kv::v1::DescribeLeaseResponse> Describe(kv::v1::DescribeLeaseRequest request, Instant deadline) const;
  Task<kv::v1::ListLeasesResponse> List(kv::v1::ListLeasesRequest request, Instant deadline) const;

 private:
  static absl::Status CheckCall(uint64_t lease);
  // Deletes the lease row and its own key, and reads the first page of shard records. kNotFound if the lease has ended,
  // and kPermissionDenied if it is another owner's.
  Task<LeaseTable::WrittenAndScanned> End(uint64_t lease, std::string owner, Instant deadline) const;
  Task<absl::Status> SetKeys(ShardMap map, uint64_t lease, kv::v1::DescribeLeaseResponse& response,
                             Instant deadline) const;

  const LeaseTable& table_;
  LeaseGranter& granter_;
  const LeaseCleaner& cleaner_;
  const TaskRunner& shard_runner_;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_
