// Limits of requests. The server checks them; a client may check them earlier, to tell its user at once. The public
// protos state the same numbers.
#ifndef TROUPE_KVSTORE_KEYSPACE_LIMITS_H_
#define TROUPE_KVSTORE_KEYSPACE_LIMITS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr size_t kMaxKeyBytes = 4096;
inline constexpr size_t kMaxValueBytes = 1 << 20;

inline constexpr size_t kDefaultPageEntries = 100;
inline constexpr size_t kMaxPageEntries = 1000;
// The limit of a page's keys and values together.
inline constexpr size_t kMaxPageBytes = 2 << 20;

// The limit of one message to a node.
inline constexpr size_t kMaxRequestBytes = 4 << 20;
// A log entry leaves this much of a frame between nodes to the headers around it.
inline constexpr size_t kMaxEntryBytes = (4 << 20) - 128;
// A batch of reads or writes has no more keys, and kMaxPageBytes of keys and values.
inline constexpr size_t kMaxBatchKeys = 1000;

// A transaction has no more comparisons and operations, and kMaxPageBytes of keys and values.
inline constexpr size_t kMaxTxnSteps = 1000;
// The values that its gets return. The deduplication table stores them whole.
inline constexpr size_t kMaxTxnResultBytes = 64 << 10;
// The keys that its range deletes match, in both branches together.
inline constexpr size_t kMaxTxnRangeKeys = 1000;
inline constexpr size_t kMaxTxnRangeKeyBytes = 512 << 10;

// The transactions across shards that may hold locks in one shard, and the bytes of their steps there. The outcome of
// applying an entry depends on these two, so changing one needs a new command format.
inline constexpr size_t kMaxIntents = 1024;
inline constexpr size_t kMaxIntentBytes = 8 << 20;

inline constexpr absl::Duration kMinLeaseTtl = absl::Seconds(1);
inline constexpr absl::Duration kMaxLeaseTtl = absl::Hours(30 * 24);

// Limits of what is under way in one session, and in all sessions of a node.
inline constexpr size_t kMaxSessionCalls = 4096;
inline constexpr size_t kMaxSessionWrites = 1024;
inline constexpr size_t kMaxCallsOfSessions = 16384;
inline constexpr size_t kMaxBytesOfSessions = 64 << 20;

// A request without a deadline gets the default; a longer deadline is cut to the maximum.
inline constexpr absl::Duration kDefaultTimeout = absl::Seconds(5);
inline constexpr absl::Duration kMaxTimeout = absl::Seconds(30);
// The time for a request that gives this one; infinite, or 0 ms, if it gives none.
inline absl::Duration TimeoutOf(absl::Duration given) {
  return given == absl::InfiniteDuration() ? kDefaultTimeout : std::min(given, kMaxTimeout);
}
inline absl::Duration TimeoutOf(uint32_t ms) {
  return TimeoutOf(ms == 0 ? absl::InfiniteDuration() : absl::Milliseconds(ms));
}

// Shards remember the answers to writes for longer than this. So nobody may send a write again later than this after
// the first time: it would be done again.
inline constexpr absl::Duration kWritesComeAgain = absl::Seconds(60);

// Limits of what waits in one shard. A request past them is refused before anything is done. These and the
// limits of intents grow with the shard's width (limit_scale.h).
inline constexpr size_t kMaxWaitingWrites = 1024;
inline constexpr size_t kMaxWaitingWriteBytes = 8 << 20;
inline constexpr size_t kMaxWaitingReads = 1024;
inline constexpr size_t kMaxScans = 16;

// A value this small travels with a failed condition, so that the caller need not ask for it.
inline constexpr size_t kMaxValueBytesInDetails = 1024;

// A key may have an end that is no further away: 100 years.
inline constexpr uint64_t kMaxTtlMs = 100ull * 36525 / 100 * 86'400'000;

absl::Status CheckKey(std::string_view key);
absl::Status CheckValue(std::string_view value);
absl::Status CheckTtl(uint64_t ttl_ms);

// A key as it stands in messages for people: quoted, escaped, and cut to its first 64 bytes.
std::string KeyForPeople(std::string_view key);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_LIMITS_H_
