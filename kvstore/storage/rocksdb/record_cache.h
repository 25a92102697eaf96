// The small records of users' keys that were read recently, in a hash table of a fixed size. A hit spares a read the
// searches in the memtable and in the tables. RocksDB's own row cache would spare only the second.
//
// Reads fill it, and writes update the records that it has. So a replica that is only written to pays nothing for it.
//
//   Threads: any. One caller at a time writes to a state, as in StateStore.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_RECORD_CACHE_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_RECORD_CACHE_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

class RecordCache {
 public:
  // A bucket holds as many rows as fit, and evicts its oldest for a new one. A larger row is not cached.
  static constexpr size_t kBucketBytes = 512;

  explicit RecordCache(size_t max_bytes);

  std::optional<Record> Find(StateId state, std::string_view key);

  // After a miss, take a ticket, read the store, and pass both to Add. Add ignores the record if the state was written
  // meanwhile, because the record may be outdated.
  enum class Ticket : uint64_t {};
  Ticket BeginRead(StateId state);
  void Add(StateId state, Ticket ticket, std::string_view key, const Record& record);

  // These two follow the write to the store.
  void OnWritten(StateId state, const StateChange& change);
  void Forget(StateId state);

  uint64_t hits() const;

 private:
  class Bucket {
   public:
    struct Header {
      uint64_t state, epoch, version, expires;
      uint32_t key_bytes, value_bytes;

      size_t row_bytes() const { return sizeof(Header) + key_bytes + value_bytes; }
    };
    struct Row {
      Header header;
      size_t offset;
    };

    std::optional<Row> Find(StateId state, std::string_view key) const;
    std::string_view ValueOf(const Row& row) const;
    void Erase(const Row& row);
    void Append(const Header& header, std::string_view key, std::string_view value);

   private:
    Row RowAt(size_t offset) const;

    std::vector<char> rows_;  // the header, key and value of each row, the oldest first
  };

  struct Stripe {
    mutable Mutex mutex;
    std::vector<Bucket> buckets TROUPE_GUARDED_BY(mutex);  // empty until the first use
    uint64_t hits TROUPE_GUARDED_BY(mutex) = 0;
  };

  // States may share these, which only costs them some hits.
  struct StateCounters {
    std::atomic<uint64_t> writes = 0;
    std::atomic<uint64_t> epoch = 0;  // rows of an earlier one are forgotten
    std::atomic<bool> was_read = false;
  };

  static constexpr size_t kStripes = 64;

  StateCounters& CountersOf(StateId state) { return counters_[state.value() % counters_.size()]; }
  Bucket& BucketOf(Stripe& stripe, uint64_t hash) const TROUPE_REQUIRES(stripe.mutex);

  const size_t buckets_per_stripe_;
  std::array<Stripe, kStripes> stripes_;
  std::array<StateCounters, 256> counters_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_RECORD_CACHE_H_
