// How far the logs of a node certainly reach, in a small file beside them.
//
// RocksDB cannot tell every damage from a log that a crash has cut off: if the length of a record near the end is
// damaged, all that follows it is dropped without a word. So each round of the log has a number, and this file has the
// number of the last round that was synced. A log that ends before that has lost something.
//
// The file is written after each round, which costs no sync, and synced once a second: a process that is killed leaves
// it as new as the log, and a power failure leaves it a few seconds older. It has two places, which are written in
// turns, each with a checksum. So a flipped bit or a write that was cut off costs one round.
//
// By offset, it has these numbers of 8 bytes, in the machine's byte order:
//
//   0, 512  the round, the cluster clock in milliseconds, and their checksum with seed 1; the highest valid ones count
//   1024    the size and the checksum of a ShardClockCheckpoint, which follows. Losing it only delays expiry.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_MARK_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_MARK_H_

#include <rocksdb/env.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"

namespace troupe {

// Thread-safe.
class LogMark {
 public:
  // Opens the file, and makes it if it is missing. One that cannot be read counts as missing: then the log is believed.
  static absl::StatusOr<std::unique_ptr<LogMark>> Open(const std::string& path, rocksdb::Env& env);

  uint64_t round() const;
  // The cluster's clock (replica/cluster_clock.h), which a node must not forget either.
  uint64_t clock() const;

  absl::Status SetRound(uint64_t round);
  absl::Status SetClock(uint64_t clock);
  // The trailer follows the two places, and a file of format 5 may lack it: size, checksum, then the caller's bytes.
  // Reading gives none if there is no trailer, and an empty string if it is damaged.
  std::optional<std::string> ReadTrailer() const;
  absl::Status WriteTrailer(const std::string& content);
  // Makes durable what was set. Does nothing while only the clock has gone on a little, so that an idle disk has peace.
  absl::Status Sync();

 private:
  LogMark(std::string path, std::unique_ptr<rocksdb::RandomRWFile> file)
      : path_(std::move(path)), file_(std::move(file)) {}
  void Read();
  absl::Status Write() TROUPE_REQUIRES(mutex_);

  const std::string path_;
  const std::unique_ptr<rocksdb::RandomRWFile> file_;

  mutable Mutex mutex_;
  uint64_t round_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t clock_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t writes_ TROUPE_GUARDED_BY(mutex_) = 0;
  // What is durable.
  uint64_t synced_round_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t synced_clock_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LOG_MARK_H_
