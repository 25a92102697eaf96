// Applies kvstore/leases/lease_expiry.h to a keyspace. The head lists the takeovers that have extended a lease, so a
// new owner extends all leases without writing their rows. Times are by the shard's clock.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_LEASE_TAKEOVERS_H_
#define TROUPE_KVSTORE_ETCD_OWNER_LEASE_TAKEOVERS_H_

#include <cstdint>
#include <map>

#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// Adds a takeover at `now`, and drops those that extend none of these leases.
void RecordTakeover(const std::map<int64_t, LeaseRecord>& all_leases, uint64_t now, EtcdHead& head);

uint64_t ExpiryTime(const LeaseRecord& lease, uint64_t now, const EtcdHead& head);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_LEASE_TAKEOVERS_H_
