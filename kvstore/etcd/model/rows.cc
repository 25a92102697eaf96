#include "kvstore/etcd/model/rows.h"

#include <type_traits>

#include "kvstore/etcd/model/limits.h"
#include "kvstore/storage/rows.h"

namespace troupe::etcd {
namespace {

constexpr size_t kPositionBytes = 12;
constexpr size_t kMetadataBytes = kPositionBytes + 28;

void AppendPosition(std::string& out, Position position) {
  AppendBigEndian(out, position.revision, 8);
  AppendBigEndian(out, position.index, 4);
}

void AppendMetadata(std::string& out, const KeyMetadata& metadata) {
  AppendPosition(out, metadata.position);
  AppendBigEndian(out, metadata.create_revision, 8);
  AppendBigEndian(out, metadata.version, 8);
  AppendBigEndian(out, metadata.lease, 8);
  AppendBigEndian(out, metadata.value_bytes, 4);
}

// The caller has checked the row's size. Unlike ReadBigEndian, this is inlined, which matters to a scan.
template <typename Number>
Number Consume(std::string_view& row) {
  std::make_unsigned_t<Number> number = 0;
  for (const char byte : row.substr(0, sizeof(Number))) number = number << 8 | static_cast<uint8_t>(byte);
  row.remove_prefix(sizeof(Number));
  return static_cast<Number>(number);
}

Position ConsumePosition(std::string_view& row) { return {Consume<int64_t>(row), Consume<uint32_t>(row)}; }

KeyMetadata ConsumeMetadata(std::string_view& row) {
  return {.position = ConsumePosition(row),
          .create_revision = Consume<int64_t>(row),
          .version = Consume<int64_t>(row),
          .lease = Consume<int64_t>(row),
          .value_bytes = Consume<uint32_t>(row)};
}

}  // namespace

EtcdPosition Position::ToProto() const {
  EtcdPosition out;
  out.set_revision(revision);
  out.set_index(index);
  return out;
}

std::string RowKeys::Older(std::string_view key, Position position) const {
  std::string row_key = Prefix(kOlder);
  AppendBigEndian(row_key, key.size(), 2);
  AppendPosition(row_key.append(key), position);
  return row_key;
}

std::string RowKeys::Event(Position position) const {
  std::string row_key = Prefix(kEvent);
  AppendPosition(row_key, position);
  return row_key;
}

std::string RowKeys::Lease(int64_t lease) const {
  std::string row_key = Prefix(kLease);
  AppendBigEndian(row_key, lease, 8);
  return row_key;
}

std::string RowKeys::Attachment(int64_t lease, std::string_view key) const {
  std::string row_key = Prefix(kAttachment);
  AppendBigEndian(row_key, lease, 8);
  row_key.append(key);
  return row_key;
}

std::string_view KeyspaceOfRow(std::string_view row_key) {
  const size_t end = row_key.find('}', 2);
  if (end == std::string_view::npos || row_key[1] != '{') return {};
  const bool known = row_key[0] == RowKeys::kHead ? end + 1 == row_key.size()
                                                  : RowKeys::kDataTypes.find(row_key[0]) != std::string_view::npos;
  return known ? row_key.substr(2, end - 2) : std::string_view();
}

std::string EncodeMetadata(const KeyMetadata& metadata) {
  std::string row;
  row.reserve(kMetadataBytes);
  AppendMetadata(row, metadata);
  return row;
}

std::optional<KeyMetadata> DecodeMetadata(std::string_view row) {
  if (row.size() != kMetadataBytes) return std::nullopt;
  return ConsumeMetadata(row);
}

std::string EncodeLatest(const KeyMetadata& metadata, std::string_view value) {
  if (value.size() > kMaxInlineValueBytes) value = {};
  std::string row;
  row.reserve(kMetadataBytes + value.size());
  AppendMetadata(row, metadata);
  row.append(value);
  return row;
}

std::optional<LatestRow> DecodeLatest(std::string_view row) {
  if (row.size() < kMetadataBytes) return std::nullopt;
  const KeyMetadata metadata = ConsumeMetadata(row);
  if (!row.empty() && row.size() != metadata.value_bytes) return std::nullopt;
  return LatestRow{metadata, row};
}

std::string EncodeEvent(const EventRow& event) {
  std::string row;
  row.reserve(kMetadataBytes + kPositionBytes + event.key.size() + event.value.size());
  AppendMetadata(row, event.metadata);
  AppendPosition(row, event.previous);
  row.append(event.key).append(event.value);
  return row;
}

std::optional<EventRow> DecodeEvent(std::string_view row) {
  if (row.size() < kMetadataBytes + kPositionBytes) return std::nullopt;
  const KeyMetadata metadata = ConsumeMetadata(row);
  const Position previous = ConsumePosition(row);
  if (row.size() <= metadata.value_bytes || previous >= metadata.position) return std::nullopt;
  const size_t key_bytes = row.size() - metadata.value_bytes;
  return EventRow{metadata, previous, row.substr(0, key_bytes), row.substr(key_bytes)};
}

std::string EncodeLeaseRecord(int64_t ttl_seconds) {
  std::string row;
  AppendBigEndian(row, ttl_seconds, 8);
  return row;
}

std::optional<LeaseRecord> DecodeLeaseRecord(std::string_view row) {
  LeaseRecord lease;
  if (row.size() == 16) lease.renewed_ms = Consume<uint64_t>(row);
  if (row.size() != 8) return std::nullopt;
  lease.ttl_seconds = Consume<int64_t>(row);
  return lease;
}

EtcdHead EmptyHead(int64_t first_revision) {
  EtcdHead head;
  head.set_revision(1);
  head.set_quota_bytes(kDefaultQuotaBytes);
  head.set_history_ms(absl::ToInt64Milliseconds(kDefaultHistory));
  if (first_revision == 0) return head;
  head.set_first_revision(first_revision);
  head.set_revision(first_revision);
  head.set_compacted(first_revision);
  head.set_purge_floor(first_revision);
  *head.mutable_purged() = Position::After(first_revision).ToProto();
  return head;
}

EtcdHead DeletedHead(int64_t first_revision) {
  EtcdHead head;
  head.set_closed(EtcdHead::DELETED);
  head.set_first_revision(first_revision);
  return head;
}

KeyBounds BoundsOfRange(std::string_view key, std::string_view range_end) {
  // Further bytes change no comparison with a key.
  KeyBounds bounds{std::string(key.substr(0, kMaxEtcdKeyBytes + 1))};
  if (range_end.empty()) {
    bounds.end = bounds.begin + '\0';
  } else if (range_end != std::string_view("\0", 1)) {
    bounds.end = range_end.substr(0, kMaxEtcdKeyBytes + 1);
  }
  return bounds;
}

}  // namespace troupe::etcd
