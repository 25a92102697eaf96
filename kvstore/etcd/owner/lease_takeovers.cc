#include "kvstore/etcd/owner/lease_takeovers.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "kvstore/leases/lease_expiry.h"

namespace troupe::etcd {
namespace {

// Every commit rewrites the head.
constexpr size_t kMaxTakeovers = 16;

// Opening a keyspace restarts the TTL.
leases::LeaseExpiry EndOfTtl(const LeaseRecord& lease, uint64_t now, const EtcdHead& head) {
  const uint64_t ttl_ms = static_cast<uint64_t>(lease.ttl_seconds) * 1000;
  const uint64_t start = std::max(lease.renewed_ms.value_or(now), head.opened_ms());
  return {.ttl_ms = ttl_ms, .time = std::min(start, now) + ttl_ms};
}

}  // namespace

void RecordTakeover(const std::map<int64_t, LeaseRecord>& all_leases, uint64_t now, EtcdHead& head) {
  head.add_takeovers_ms(now);
  std::set<uint64_t> needed;
  for (const auto& [id, lease] : all_leases) {
    leases::LeaseExpiry expiry = EndOfTtl(lease, now, head);
    for (const uint64_t takeover : head.takeovers_ms()) {
      // A later one is by another cluster's clock, and came with a restore.
      if (takeover <= now && expiry.ExtendFor(takeover)) needed.insert(takeover);
    }
  }
  // The newest then extends its predecessor's leases. The oldest stay, so that their leases expire and make room.
  if (needed.size() > kMaxTakeovers) needed.erase(std::prev(needed.end(), 2));
  head.mutable_takeovers_ms()->Assign(needed.begin(), needed.end());
}

uint64_t ExpiryTime(const LeaseRecord& lease, uint64_t now, const EtcdHead& head) {
  leases::LeaseExpiry expiry = EndOfTtl(lease, now, head);
  for (const uint64_t takeover : head.takeovers_ms()) expiry.ExtendFor(takeover);
  return expiry.time;
}

}  // namespace troupe::etcd
