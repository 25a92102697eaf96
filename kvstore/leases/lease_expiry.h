// When a lease expires, by its shard's clock. Native leases and those of etcd keyspaces share this rule.
//
// Holders cannot renew while a shard has no leader, and may try only once in a third of the TTL. A new leader does not
// know how long the outage was, so it leaves each lease half its TTL. An abandoned lease must expire however often the
// leader changes, so that happens once between two renewals, unless the extension itself runs out in an outage.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_EXPIRY_H_
#define TROUPE_KVSTORE_LEASES_LEASE_EXPIRY_H_

#include <algorithm>
#include <cstdint>

namespace troupe::leases {

// A new leader expires nothing for this long, so that holders who were cut off by the election can renew.
inline constexpr uint64_t kGracePeriodMs = 3000;
// Long leases mostly serve as the TTLs of keys, and are never renewed.
inline constexpr uint64_t kMaxExtensionMs = 300'000;

struct LeaseExpiry {
  // Accounts for a leader that began at `takeover`, and returns whether that put the expiry off.
  bool ExtendFor(uint64_t takeover) {
    const uint64_t extension = std::min(ttl_ms / 2, kMaxExtensionMs);
    if (extension <= kGracePeriodMs || takeover + extension <= time) return false;
    if (extended && takeover <= time + kGracePeriodMs) return false;
    time = takeover + extension;
    extended = true;
    return true;
  }

  uint64_t ttl_ms = 0;
  uint64_t time = 0;
  bool extended = false;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_EXPIRY_H_
