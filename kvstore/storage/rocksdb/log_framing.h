// Checks the record headers of a RocksDB write-ahead log or manifest.
//
// RocksDB verifies the checksum of each record that it returns. But it takes some damaged headers for the end of the
// file or for padding, and drops later records without an error. Release 0.1 did not record how far its log reached,
// so only the headers can tell such damage from a write that a crash cut short.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_LOG_FRAMING_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_LOG_FRAMING_H_

#include <cstddef>
#include <istream>
#include <string_view>

namespace troupe {

inline constexpr size_t kLogBlockBytes = 32 << 10;

enum class LogFraming {
  kIntact,
  kTornTail,  // the file ends inside a record, or with zeros, as after a crash
  kDamaged,   // or unreadable
};

// For the files of release 0.1.
LogFraming CheckLogFraming(std::istream& file);

// Whether a record in this block of a file has a type that only recycled logs use. One flipped bit gives it such a
// type, and RocksDB 9 then reads it in an endless loop.
bool HasRecycledRecord(std::string_view block);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_LOG_FRAMING_H_
