// A user with roles on ranges may use only leases whose keys are all within its ranges. The receiving node does not
// know those keys, so it sends the ranges to the keyspace's owner, which checks them in the same step as the request.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_LEASE_PERMISSION_H_
#define TROUPE_KVSTORE_ETCD_OWNER_LEASE_PERMISSION_H_

#include "absl/status/status.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/etcd/owner/messages.h"
#include "kvstore/keyspace/key_range_set.h"

namespace troupe::etcd {

// On the receiving node. It adds nothing if the request names no lease, or if `permitted` is null.
void RestrictLeaseKeys(const KeyRangeSet* permitted, EtcdWrite& request);

// On the owner, before the request is evaluated. The errors are those of Evaluator.
absl::Status CheckLeaseKeys(const EtcdWrite& request, Evaluator& evaluator);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_LEASE_PERMISSION_H_
