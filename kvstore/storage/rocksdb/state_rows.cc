#include "kvstore/storage/rocksdb/state_rows.h"

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/rows.h"

namespace troupe::state_rows {
namespace {

// The first byte of each record says whether it has the time of its end.
constexpr char kLasts = 1;
constexpr char kEnds = 2;
constexpr size_t kEndBytes = 8;
// What stands before the user's key in that of a record.
constexpr size_t kOrderedHeader = 1 + kStateBytes;
constexpr size_t kDataHeader = kOrderedHeader + 2;

}  // namespace

std::string StateKey(char kind, StateId state) {
  std::string key(1, kind);
  AppendBigEndian(key, state.value(), kStateBytes);
  return key;
}

std::string BucketKey(StateId state, int bucket, std::string_view key) {
  std::string encoded = StateKey(kData, state);
  encoded.reserve(kDataHeader + key.size());
  AppendBigEndian(encoded, static_cast<uint64_t>(bucket), 2);
  return encoded.append(key);
}

std::string OrderedKey(StateId state, std::string_view key) { return StateKey(kOrdered, state).append(key); }

std::string DataKey(StateId state, const RowLayout& layout, std::string_view key) {
  return layout.IsOrdered(key) ? OrderedKey(state, key) : BucketKey(state, SlotOf(key) / kSlotsPerBucket, key);
}

std::string SystemKey(StateId state, SystemKind kind, std::string_view key) {
  std::string encoded = StateKey(kSystem, state);
  encoded.push_back(static_cast<char>(kind));
  return encoded.append(key);
}

std::string AnswersKey(StateId state, raft::LogIndex index) {
  std::string key = StateKey(kAnswers, state);
  AppendBigEndian(key, index.value(), 8);
  return key;
}

std::string ExpiryKey(StateId state, uint64_t at, std::string_view key) {
  std::string encoded = StateKey(kExpiry, state);
  AppendBigEndian(encoded, at, 8);
  return encoded.append(key);
}

std::string_view NameIn(std::string_view key) {
  if (key.front() == kOrdered) return key.substr(kOrderedHeader);
  return key.substr(key.front() == kSystem ? kSystemHeader : kDataHeader);
}

raft::LogIndex IndexOfAnswers(std::string_view key) {
  return raft::LogIndex(ReadBigEndian(key.substr(1 + kStateBytes)));
}

Expiry DecodeExpiry(std::string_view key) {
  const std::string_view end = key.substr(1 + kStateBytes);
  return {ReadBigEndian(end.substr(0, 8)), std::string(end.substr(8))};
}

absl::StatusOr<Record> DecodeRecord(std::string_view row, bool with_value) {
  const bool ends = !row.empty() && row.front() == kEnds;
  if (row.size() < kRecordHeader + (ends ? kEndBytes : 0)) return absl::DataLossError("a record is too short");
  if (row.front() != kLasts && !ends) {
    return absl::DataLossError(
        absl::StrCat("a record has format ", static_cast<uint8_t>(row.front()),
                     ", which this program does not know; was the directory used by a newer one?"));
  }
  Record record{.version = ReadBigEndian(row.substr(1, 8))};
  if (ends) record.expires = ReadBigEndian(row.substr(kRecordHeader, kEndBytes));
  if (with_value) record.value = row.substr(kRecordHeader + (ends ? kEndBytes : 0));
  return record;
}

size_t ValueSize(std::string_view row) {
  const size_t header = kRecordHeader + (row.starts_with(kEnds) ? kEndBytes : 0);
  return row.size() > header ? row.size() - header : 0;
}

std::string EncodeRecordHeader(const KeyWrite& write) {
  std::string row(1, write.expires == 0 ? kLasts : kEnds);
  AppendBigEndian(row, write.revision, 8);
  if (write.expires != 0) AppendBigEndian(row, write.expires, kEndBytes);
  return row;
}

}  // namespace troupe::state_rows
