// The calls of LeaseService, as coroutines.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_
#define TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "actor/base/random.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "kvstore/leases/lease_cleaner.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/store/task_runner.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe::leases {

// The tasks must all run in one actor.
class LeaseCalls {
 public:
  LeaseCalls(const LeaseTable& table, const LeaseCleaner& cleaner, const TaskRunner& shard_runner, Random random)
      : table_(table), cleaner_(cleaner), shard_runner_(shard_runner), random_(random) {}

  Task<kv::v1::GrantLeaseResponse> Grant(kv::v1::GrantLeaseRequest request, Instant deadline);
  Task<kv::v1::KeepLeaseAliveResponse> KeepAlive(kv::v1::KeepLeaseAliveRequest request, Instant deadline) const;
  Task<kv::v1::RevokeLeaseResponse> Revoke(kv::v1::RevokeLeaseRequest request, Instant deadline) const;
  Task<kv::v1::DescribeLeaseResponse> Describe(kv::v1::DescribeLeaseRequest request, Instant deadline) const;
  Task<kv::v1::ListLeasesResponse> List(kv::v1::ListLeasesRequest request, Instant deadline) const;

 private:
  static absl::Status CheckCall(uint64_t lease);
  // Deletes the lease row, and reads the first page of shard records. kNotFound if the lease has ended, and
  // kPermissionDenied if it is another owner's.
  Task<LeaseTable::WrittenAndScanned> End(uint64_t lease, std::string owner, Instant deadline) const;
  uint64_t NewLeaseId(const kv::v1::RequestId* id);
  Task<absl::Status> SetKeys(ShardMap map, uint64_t lease, kv::v1::DescribeLeaseResponse& response,
                             Instant deadline) const;

  const LeaseTable& table_;
  const LeaseCleaner& cleaner_;
  const TaskRunner& shard_runner_;
  Random random_;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_CALLS_H_
