// The records that a shard holds under its keys: plain values, whether they come from a disk, a message or a test.
#ifndef TROUPE_KVSTORE_KEYSPACE_RECORD_H_
#define TROUPE_KVSTORE_KEYSPACE_RECORD_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {

// The clocks of two nodes differ by less than this, in milliseconds. So a key ends so much later than it was asked to,
// and never early, whoever leads its shard then.
inline constexpr uint64_t kClocksDiffer = 100;

// A lease's ID is between 1 and this.
inline constexpr uint64_t kMaxLeaseId = std::numeric_limits<int64_t>::max();

// A key expires by its TTL or with its lease, never both, so one field holds either. A lease is stored as a time that
// no clock reaches. The expiry index therefore also lists the keys of each lease.
constexpr uint64_t ExpiresWithLease(uint64_t lease) { return kMaxLeaseId + 1 + lease; }
// 0 if `expires` is a time.
constexpr uint64_t LeaseOfExpires(uint64_t expires) { return expires > kMaxLeaseId ? expires - kMaxLeaseId - 1 : 0; }

// Names a row of a shard. A string alone names a user's key.
struct RowKey {
  RowKey(std::string name, SystemKind of = SystemKind::kNone) : kind(of), key(std::move(name)) {}
  RowKey(const char* name) : key(name) {}

  SystemKind kind = SystemKind::kNone;
  std::string key;

  auto operator<=>(const RowKey&) const = default;
};

// One key's last write.
struct Record {
  std::string value;
  // The shard's revision after that write; no other write of the shard has the same version.
  uint64_t version = 0;
  // When the key ends, by the shard's clock (replica/shard_clock.h); 0 for never. See also ExpiresWithLease.
  uint64_t expires = 0;

  // 0 if the key is attached to none.
  uint64_t lease() const { return LeaseOfExpires(expires); }
  // A key that has reached its end is as good as gone. The store removes it a little later.
  bool HasEnded(uint64_t clock) const { return expires != 0 && expires <= clock; }
  // The time that the key has left; 0 if it has no end.
  uint64_t TtlAt(uint64_t clock) const {
    if (expires == 0 || lease() != 0) return 0;
    return expires > clock + kClocksDiffer ? expires - clock - kClocksDiffer : 1;
  }
  bool operator==(const Record&) const = default;
};

// A write of one key. Without a value the key is removed.
struct KeyWrite {
  std::string key;
  std::optional<std::string> value;
  // The shard's revision after this write. It is above the revision of the shard's previous write; gaps are allowed.
  uint64_t revision = 0;
  uint64_t expires = 0;         // as in Record
  uint64_t former_expires = 0;  // that of the record which this write replaces, if it is known
  SystemKind kind = SystemKind::kNone;
  bool expired = false;  // the key is removed by its TTL or its lease
};

// The end of a key, as the store finds it in the order of time.
struct Expiry {
  uint64_t at = 0;
  std::string key;

  bool operator==(const Expiry&) const = default;
};

struct KeyRecord {
  std::string key;
  Record record;
  // If the value was left out for its size: about that size.
  size_t left_out_bytes = 0;
  SystemKind kind = SystemKind::kNone;
};

// Restricts and orders a scan.
struct ScanRange {
  std::string from = {};  // included
  std::string to = {};    // excluded; empty for no bound
  bool reverse = false;

  bool operator==(const ScanRange&) const = default;
};

struct ScanRequest {
  ShardId shard = 0;
  // Only keys that begin with this are scanned.
  std::string prefix = {};
  // Only keys after this one, in the order of the scan, are scanned.
  std::optional<std::string> after = std::nullopt;
  // The scan ends at max_entries, or before the entry with which its keys and values would exceed max_bytes; the
  // first entry is given whatever its size.
  size_t max_entries = 0;
  size_t max_bytes = 0;
  // Whether the values are left out; they do not count towards max_bytes then.
  bool keys_only = false;
  // Larger values are left out, too.
  size_t max_value_bytes = std::numeric_limits<size_t>::max();
  // Scans the system rows of this kind instead of users' keys.
  SystemKind kind = SystemKind::kNone;
  ScanRange range = {};
  // So many keys are only counted, and the entries are those that follow them. This is a hint: a node of release 0.7
  // counts none.
  size_t count_first = 0;
};

// A place in the changes that a shard notes for backups (replica/commands/change_notes.h).
struct ChangePosition {
  uint64_t offset = 0;  // about the bytes of all notes up to here; 0 for no position
  // The shard's clock at the last change. A cluster that was started from old copies of its disks passes the same
  // offsets again, but at other times.
  uint64_t stamp = 0;

  bool operator==(const ChangePosition&) const = default;
};

// A stretch of a shard's keys, as it stood at one moment.
struct ScanResult {
  // The shard's revision at that moment; 0 before its first write.
  uint64_t revision = 0;
  // The records, in the order of the scan.
  std::vector<KeyRecord> entries;
  // Whether keys of the request's range remain after the last entry.
  bool more = false;
  // Names that moment if it is held (ScanShard).
  uint64_t view = 0;
  // The shard's clock at that moment.
  uint64_t clock = 0;
  // Set only on request (ScanShard).
  bool has_system_rows = false;
  // Set only for a view of a cluster's snapshot, while the shard notes its changes.
  ChangePosition changes = {};
  // The keys before `entries` (ScanRequest::count_first).
  size_t counted = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_RECORD_H_
