// Checks the record headers of a RocksDB write-ahead log or manifest.
//
// RocksDB verifies the checksum of each record that it returns. But it takes some damaged headers for the end of the
// file or for padding, and drops later records without an error. Release 0.1 did not record how far its log reached,
// so only the headers can tell such damage from a write that a crash cut short.
#ifndef TROUPE_KVSTORE_MIGRATION_LOG_FRAMING_H_
#define TROUPE_KVSTORE_MIGRATION_LOG_FRAMING_H_

#include <istream>

namespace troupe {

enum class LogFraming {
  kIntact,
  kTornTail,  // the file ends inside a record, or with zeros, as after a crash
  kDamaged,   // or unreadable
};

LogFraming CheckLogFraming(std::istream& file);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_LOG_FRAMING_H_
