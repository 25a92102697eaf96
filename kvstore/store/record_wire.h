// The fields that several messages of a shard have on the wire.
#ifndef TROUPE_KVSTORE_STORE_RECORD_WIRE_H_
#define TROUPE_KVSTORE_STORE_RECORD_WIRE_H_

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/requests.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::shard_wire {

inline void ToProto(Record record, internal::v1::ShardRecord& out) {
  out.set_value(std::move(record.value));
  out.set_version(record.version);
  if (record.expires != 0) out.set_expires(record.expires);
}

inline Record FromProto(internal::v1::ShardRecord& record) {
  return Record{std::move(*record.mutable_value()), record.version(), record.expires()};
}

inline void ToProto(KeyRecord entry, internal::v1::ShardScanEntry& out) {
  out.set_key(std::move(entry.key));
  ToProto(std::move(entry.record), *out.mutable_record());
  out.set_left_out_bytes(entry.left_out_bytes);
  out.set_kind(static_cast<uint32_t>(entry.kind));
}

inline KeyRecord FromProto(internal::v1::ShardScanEntry& entry) {
  return {std::move(*entry.mutable_key()), FromProto(*entry.mutable_record()),
          std::min<size_t>(entry.left_out_bytes(), kMaxPageBytes), static_cast<SystemKind>(entry.kind())};
}

inline void ToProto(const Freshness& freshness, internal::v1::ShardFreshness& out) {
  if (freshness.max_age_ms.has_value()) out.set_max_age_ms(*freshness.max_age_ms);
  out.set_min_revision(freshness.min_revision);
}

inline Freshness FromProto(const internal::v1::ShardFreshness& freshness) {
  Freshness wanted{.min_revision = freshness.min_revision()};
  if (freshness.has_max_age_ms()) wanted.max_age_ms = freshness.max_age_ms();
  return wanted;
}

// Reads a shard's number from the wire. A number that does not fit belongs to no shard.
inline absl::StatusOr<ShardId> ShardFromProto(uint32_t shard) {
  if (shard > std::numeric_limits<ShardId>::max()) return absl::InvalidArgumentError("there is no such shard");
  return static_cast<ShardId>(shard);
}

inline absl::Status CheckKind(uint32_t kind) {
  return IsKnownKind(kind) ? absl::OkStatus() : absl::InvalidArgumentError("unknown kind of system row");
}

}  // namespace troupe::shard_wire

#endif  // TROUPE_KVSTORE_STORE_RECORD_WIRE_H_
