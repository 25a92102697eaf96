// Lists the leases in shard order.
//
// A page token is "SHARD.LEASE" in every release: the listing continues in that shard, after that lease. Knowing an ID
// is enough to attach keys to a lease, so LEASE is 0 or one that the caller has been given. If SHARD has split,
// its descendants are listed as one.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_LISTING_H_
#define TROUPE_KVSTORE_LEASES_LEASE_LISTING_H_

#include <cstdint>
#include <string>

#include "actor/base/time.h"
#include "actor/message/task.h"
#include "kvstore/keyspace/shard_map.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class Router;

namespace leases {

struct StoredLease;

void FillInfo(uint64_t id, const StoredLease& lease, uint64_t clock, kv::v1::LeaseInfo& info);
Task<kv::v1::ListLeasesResponse> ListLeases(Router& router, std::string cluster_id, kv::v1::ListLeasesRequest request,
                                            Instant deadline);
// Continues a listing after any lease of a page, which began at `page_token` and was listed under `map`.
std::string PageTokenAfter(uint64_t lease, const std::string& page_token, const ShardMap& map);

}  // namespace leases

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_LEASE_LISTING_H_
