// The rows of an etcd keyspace, which are system rows of one shard. This module reads and changes them synchronously,
// and knows nothing of leaders or links. Read pages.h next for reads, and evaluator.h for writes.
//
//   h{NAME}                          EtcdHead; it outlasts a deletion, so that no revision is used twice
//   k{NAME} key                      LatestRow: metadata, and the value if it has at most 256 bytes
//   o{NAME} length(2) key position   the key's older KeyMetadata
//   e{NAME} position                 EventRow: metadata, the key's preceding position or zeros, key, value
//   l{NAME} lease(8)                 LeaseRecord: renewal(8) seconds(8)
//   a{NAME} lease(8) key             empty; attaches the key to the lease
//
// A position is `revision(8) index(4)`, and metadata is
// `position create_revision(8) version(8) lease(8) value_size(4)`. A purge deletes the tombstones and superseded
// changes below the head's `purge_floor`. Until then, a put counts towards the quota with its value, twice its key, and
// 128 bytes.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_ROWS_H_
#define TROUPE_KVSTORE_ETCD_MODEL_ROWS_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/keyspace/key_bounds.h"
#include "troupe/internal/v1/etcd_rows.pb.h"

namespace troupe::etcd {

using ::troupe::internal::v1::EtcdEventPage;
using ::troupe::internal::v1::EtcdEventQuery;
using ::troupe::internal::v1::EtcdHead;
using ::troupe::internal::v1::EtcdOutcome;
using ::troupe::internal::v1::EtcdPosition;
using ::troupe::internal::v1::EtcdRangePage;
using ::troupe::internal::v1::EtcdRangeQuery;
using ::troupe::internal::v1::EtcdSnapshotPage;
using ::troupe::internal::v1::EtcdSnapshotQuery;

// A change, and its place in its revision. A read at a position sees the changes before it.
struct Position {
  int64_t revision = 0;
  uint32_t index = 0;

  static Position After(int64_t revision) { return {revision + 1, 0}; }
  static Position Of(const EtcdPosition& from) { return {from.revision(), from.index()}; }
  EtcdPosition ToProto() const;
  auto operator<=>(const Position&) const = default;
};

struct KeyMetadata {
  Position position = {};
  int64_t create_revision = 0;
  int64_t version = 0;  // 0 for a tombstone
  int64_t lease = 0;
  uint32_t value_bytes = 0;

  bool live() const { return version != 0; }
};

// These two point into the row that they were decoded from.
struct LatestRow : KeyMetadata {
  std::string_view inline_value = {};  // empty if only the event has the value
};

struct EventRow {
  KeyMetadata metadata;
  Position previous;  // the key's preceding change, which may be purged; revision 0 for none
  std::string_view key;
  std::string_view value;
};

struct LeaseRecord {
  int64_t ttl_seconds = 0;
  // By the shard's clock. None while the grant or renewal is uncommitted.
  std::optional<uint64_t> renewed_ms = std::nullopt;
};

// The row keys of one keyspace.
class RowKeys {
 public:
  static constexpr char kHead = 'h', kLatest = 'k', kOlder = 'o', kEvent = 'e', kLease = 'l', kAttachment = 'a';
  static constexpr std::string_view kDataTypes = "aeklo";  // all but the head, ascending

  explicit RowKeys(std::string_view keyspace) : tag_("{" + std::string(keyspace) + "}") {}

  std::string Prefix(char type) const { return type + tag_; }
  std::string Head() const { return Prefix(kHead); }
  std::string Latest(std::string_view key) const { return Prefix(kLatest).append(key); }
  std::string Older(std::string_view key, Position position) const;
  std::string Event(Position position) const;
  std::string Lease(int64_t lease) const;
  std::string Attachment(int64_t lease, std::string_view key) const;

 private:
  std::string tag_;
};

// Empty if this is no row of a keyspace.
std::string_view KeyspaceOfRow(std::string_view row_key);
// Whether the row is written with WriteKey::stamped.
inline bool IsStampedRow(std::string_view row_key) { return row_key.starts_with(RowKeys::kLease); }

// Decoding gives none for a malformed row.
std::string EncodeMetadata(const KeyMetadata& metadata);
std::optional<KeyMetadata> DecodeMetadata(std::string_view row);
std::string EncodeLatest(const KeyMetadata& metadata, std::string_view value);
std::optional<LatestRow> DecodeLatest(std::string_view row);
std::string EncodeEvent(const EventRow& event);
std::optional<EventRow> DecodeEvent(std::string_view row);
std::string EncodeLeaseRecord(int64_t ttl_seconds);  // without the stamp
std::optional<LeaseRecord> DecodeLeaseRecord(std::string_view row);

// What one change adds to the head's `bytes`: its event, and its `k` or `o` row without an inline value.
inline uint64_t ChangeBytes(size_t key_bytes, size_t value_bytes) { return 2 * key_bytes + value_bytes + 128; }

// An empty keyspace with the default settings and no IDs. The revisions below `first_revision` count as compacted.
EtcdHead EmptyHead(int64_t first_revision = 0);
// Stands for a keyspace that does not exist.
EtcdHead DeletedHead(int64_t first_revision);

// The keys that a request's `key` and `range_end` select.
KeyBounds BoundsOfRange(std::string_view key, std::string_view range_end);
inline bool InBounds(const KeyBounds& bounds, std::string_view key) {
  return key >= bounds.begin && bounds.EndsAfter(key);
}

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_ROWS_H_
