// The keys and rows of the state store (rocksdb_state_store.h lists them).
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROWS_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/storage/copy.h"
#include "kvstore/storage/state_store.h"

namespace troupe::state_rows {

// The first letters of the keys. The number of a state follows.
inline constexpr char kLayout = 'L';
inline constexpr char kApplied = 'a';
inline constexpr char kAnswers = 'b';
inline constexpr char kOrdered = kOrderedPlaces;
inline constexpr char kData = kBucketPlaces;
inline constexpr char kSystem = 's';
inline constexpr char kExpiry = 'x';
inline constexpr int kStateBytes = 5;
// The bytes before the name in the key of a system row. The last one is its kind.
inline constexpr size_t kSystemHeader = 1 + kStateBytes + 1;
// What stands before the value in the row of a record that has no end.
inline constexpr size_t kRecordHeader = 9;

std::string StateKey(char kind, StateId state);
std::string BucketKey(StateId state, int bucket, std::string_view key);
std::string OrderedKey(StateId state, std::string_view key);
std::string DataKey(StateId state, const RowLayout& layout, std::string_view key);
std::string SystemKey(StateId state, SystemKind kind, std::string_view key);
std::string AnswersKey(StateId state, raft::LogIndex index);
std::string ExpiryKey(StateId state, uint64_t at, std::string_view key);

// The user's key, or the name of a system row, within the key of a record.
std::string_view NameIn(std::string_view key);
// Takes the key and the row of some answers apart, or those of an end.
raft::LogIndex IndexOfAnswers(std::string_view key);
Expiry DecodeExpiry(std::string_view key);

// A row of an unknown format is kDataLoss.
absl::StatusOr<Record> DecodeRecord(std::string_view row, bool with_value);
// The size of the value in the row of a record.
size_t ValueSize(std::string_view row);
// What precedes the value in the row of a record.
std::string EncodeRecordHeader(const KeyWrite& write);

}  // namespace troupe::state_rows

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_STATE_ROWS_H_
