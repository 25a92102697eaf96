// The limits and defaults of etcd's API.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_LIMITS_H_
#define TROUPE_KVSTORE_ETCD_MODEL_LIMITS_H_

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe::etcd {

inline constexpr char kDefaultKeyspace[] = "default";
inline constexpr uint64_t kDefaultQuotaBytes = uint64_t{8} << 30;
inline constexpr absl::Duration kDefaultHistory = absl::Hours(24);

inline constexpr size_t kMaxEtcdRequestBytes = 1536 << 10;
inline constexpr size_t kMaxEtcdKeyBytes = 4000;
inline constexpr size_t kMaxNestedTxnSteps = 4096;  // comparisons and operations at all depths
// An event's row. With `ignore_value`, its key and value still came in one request.
inline constexpr size_t kMaxRowValueBytes = kMaxEtcdRequestBytes + 128;

// Up to this size, a key's latest value is also in its `k` row. Larger ones would slow down the scans that only count.
inline constexpr size_t kMaxInlineValueBytes = 256;

// Leaves room for the gaps of further restores.
inline constexpr int64_t kMaxLoadedRevision = int64_t{1} << 62;

inline constexpr int64_t kMinLeaseSeconds = 2;
inline constexpr int64_t kMaxLeaseSeconds = 9'000'000'000;

inline constexpr size_t kPageBytes = 2 << 20;
// What a KeyValue counts in a page or a reply, besides its key and value.
inline constexpr size_t kItemOverheadBytes = 64;

// Bounds on one step of work. Tests lower them.
struct WorkLimits {
  size_t commit_bytes = 3 << 20;  // as RequestBytes counts, without the head
  size_t page_rows = 10'000;      // visited for one page
  size_t read_rows = 100'000;     // for a step of a deletion, purge or measurement; a Txn counts only live keys
  size_t read_bytes = 64 << 20;
  uint64_t reserve_bytes = 0;      // what a staged deletion may take of a full disk's reserve
  size_t reply_bytes = 256 << 20;  // the ranges and previous values of one write
  size_t purge_events = 1000;
  size_t leases = 100'000;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_LIMITS_H_
