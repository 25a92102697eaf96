#include "kvstore/leases/lease_rows.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/system_kind.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/lease_rows.pb.h"

namespace troupe::leases {
namespace {

constexpr size_t kHexDigits = 16;

template <typename Number>
bool ParseWhole(std::string_view text, int base, Number& number) {
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && stop == text.data() + text.size();
}

internal::v1::LeaseRow RowOfTerms(const LeaseTerms& terms) {
  internal::v1::LeaseRow row;
  row.set_ttl_ms(terms.ttl_ms);
  row.set_owner(terms.owner);
  row.set_cluster_id(terms.cluster_id);
  row.set_own_key(terms.own_key);
  return row;
}

}  // namespace

std::string LeaseRowKey(uint64_t lease) { return absl::StrCat(kHomeRowsPrefix, "{", FormatLeaseId(lease), "}"); }

std::string ShardRecordKey(uint64_t lease, ShardId shard) { return absl::StrCat(LeaseRowKey(lease), "/", shard); }

std::string ParticipantKey(uint64_t lease, SlotRange slots) {
  return absl::StrCat(kParticipantRowPrefix, TagWithin(slots), "/", FormatLeaseId(lease));
}

uint64_t NextLeaseInBucket(uint64_t start, int bucket) {
  for (uint64_t lease = start;; lease = lease % kMaxLeaseId + 1) {
    // The row's tag, as FormatLeaseId gives it, but without an allocation.
    const absl::AlphaNum tag(absl::Hex(lease, absl::kZeroPad16));
    if (SlotOf({tag.data(), tag.size()}) / kSlotsPerBucket == bucket) return lease;
  }
}

std::optional<LeaseRowName> ParseLeaseRowKey(std::string_view key) {
  LeaseRowName name;
  const std::string_view last_part = key.substr(key.rfind('/') + 1);
  if (key.starts_with(kParticipantRowPrefix)) {
    name.type = LeaseRowName::Type::kParticipant;
    return ParseWhole(last_part, 16, name.lease) ? std::optional(name) : std::nullopt;
  }
  const std::string_view tag = TagOf(key);
  if (!key.starts_with(kHomeRowsPrefix) || tag.size() != kHexDigits || !ParseWhole(tag, 16, name.lease)) {
    return std::nullopt;
  }
  if (key.ends_with('}')) return name;
  name.type = LeaseRowName::Type::kShardRecord;
  return ParseWhole(last_part, 10, name.recorded_shard) ? std::optional(name) : std::nullopt;
}

std::string EncodeLeaseTerms(const LeaseTerms& terms) { return RowOfTerms(terms).SerializeAsString(); }

std::string EncodeLease(const StoredLease& lease) {
  internal::v1::LeaseRow row = RowOfTerms(lease.terms);
  row.set_extended_to(lease.extended_to);
  std::string stamp;
  AppendBigEndian(stamp, lease.renewed_at, kStampBytes);
  return stamp + row.SerializeAsString();
}

LeaseExpiry StoredLease::expiry() const {
  return {
      .ttl_ms = terms.ttl_ms, .time = std::max(renewed_at + terms.ttl_ms, extended_to), .extended = extended_to != 0};
}

uint64_t StoredLease::RemainingMs(uint64_t clock) const {
  const uint64_t end = expiry().time;
  return end - std::min(end, std::max(clock, renewed_at));
}

uint64_t StoredLease::MsUntilOverdue(uint64_t clock) const {
  const uint64_t overdue_at = expiry().time + kClocksDiffer;
  return overdue_at - std::min(overdue_at, clock);
}

StoredLease DecodeLease(std::string_view value) {
  internal::v1::LeaseRow row;
  const int row_bytes = static_cast<int>(value.size()) - kStampBytes;
  if (row_bytes < 0 || !row.ParseFromArray(value.data() + kStampBytes, row_bytes)) return {};
  return {.terms = {row.ttl_ms(), row.owner(), row.cluster_id(), row.own_key()},
          .renewed_at = ReadBigEndian(value.substr(0, kStampBytes)),
          .extended_to = row.extended_to()};
}

}  // namespace troupe::leases
