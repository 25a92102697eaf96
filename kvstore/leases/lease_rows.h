// The system rows of SystemKind::kLease, as pure functions. HEX is a lease's ID in 16 digits.
//
//   l/{HEX}      lease row, in the lease's home shard    the shard's clock at the last renewal, then a LeaseRow
//   l/{HEX}/S    shard record, next to it                empty; says that shard S may have keys of the lease
//   p/{T}/HEX    participant row, in shard S             the cluster ID, or kClosedParticipant
//
// A lease's own key (lease_granter.h) is named in the lease row, and needs no other row.
//
// {T} is a tag that routes to S. All other keys are attached only under a guard on the version of the participant row,
// and that row is deleted only when none of them remains.
//
// When S splits, each child gets the participant row under its own tag, and the record stands for both. A child without
// keys of the lease then deletes its row (kvstore/replica/commands/inheritance_cleanup.h).
#ifndef TROUPE_KVSTORE_LEASES_LEASE_ROWS_H_
#define TROUPE_KVSTORE_LEASES_LEASE_ROWS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/leases/lease_expiry.h"

namespace troupe::leases {

// What the keys of lease rows and shard records begin with.
inline constexpr char kHomeRowsPrefix[] = "l/";
inline constexpr char kClosedParticipant[] = "closed";

std::string LeaseRowKey(uint64_t lease);
std::string ShardRecordKey(uint64_t lease, ShardId shard);
std::string ParticipantKey(uint64_t lease, SlotRange slots);
// The first ID from `start` on whose row is in the bucket. That takes kBuckets hashes on average.
uint64_t NextLeaseInBucket(uint64_t start, int bucket);

struct LeaseRowName {
  enum class Type { kLease, kShardRecord, kParticipant };

  Type type = Type::kLease;
  uint64_t lease = 0;
  ShardId recorded_shard = 0;  // for kShardRecord
};
std::optional<LeaseRowName> ParseLeaseRowKey(std::string_view key);

struct LeaseTerms {
  uint64_t ttl_ms = 0;
  std::string owner;
  std::string cluster_id;
  std::string own_key = {};  // empty for none
};
// The value for a write with WriteKey::stamped.
std::string EncodeLeaseTerms(const LeaseTerms& terms);

struct StoredLease {
  // Whether a caller may use the lease. An empty `owner` stands for anybody.
  bool IsLiveFor(std::string_view cluster_id, std::string_view owner = {}) const {
    return terms.cluster_id == cluster_id && (owner.empty() || terms.owner == owner);
  }
  LeaseExpiry expiry() const;
  // What is left of the TTL or its extension when the shard's clock shows `clock`.
  uint64_t RemainingMs(uint64_t clock) const;
  // The same with the margin between two leaders' clocks. At 0 the lease may be expired.
  uint64_t MsUntilOverdue(uint64_t clock) const;

  LeaseTerms terms;
  uint64_t renewed_at = 0;
  uint64_t extended_to = 0;  // 0 unless a new leader has extended it since the renewal
};
// A malformed value gives a lease of no cluster, which has therefore ended.
StoredLease DecodeLease(std::string_view value);
// The value with its stamp.
std::string EncodeLease(const StoredLease& lease);

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_ROWS_H_
