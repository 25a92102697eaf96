// Counts the live keys of the state store, with a KeySample for each state that every write keeps up to date.
//
// Samples are not stored. After a restart, or when most keys of a state were deleted, Count rebuilds the sample by one
// scan, spread over as many calls as it takes. Until then it extrapolates from the part that it has read. Thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_KEY_COUNTER_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_KEY_COUNTER_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "kvstore/storage/key_sample.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

class KeyCounter {
 public:
  // Counts the rows of one kind. The states from `first_empty` on have no rows yet, and need no scan.
  KeyCounter(rocksdb::DB& db, StateId first_empty, SystemKind kind = SystemKind::kNone)
      : db_(db), first_empty_(first_empty), kind_(kind) {}

  // To be called after the change was written, or the state dropped. Neither waits for the disk.
  void Record(StateId state, const StateChange& change);
  void Forget(StateId state);

  // The totals of these states. Scans in small steps, and begins no further step after `scan_time`.
  absl::StatusOr<StateStats> Count(const std::vector<StateId>& states, absl::Duration scan_time);
  // The bytes of the state's live keys and values, if it has so few that they are known. Does not block.
  std::optional<uint64_t> ExactBytes(StateId state);

 private:
  struct Rebuild {
    KeySample sample;
    std::string next;  // the row at which the scan continues
    uint64_t rows = 0;
    // Set during a step: the hashes of keys written meanwhile, of which the step may have read older versions.
    std::optional<std::unordered_set<uint64_t>> written;
  };
  // At least one of the two is set.
  struct Samples {
    std::optional<KeySample> complete;
    std::optional<Rebuild> rebuild;
  };

  // Where the counted rows of a state lie, in ascending order.
  std::vector<std::pair<std::string, std::string>> RangesOf(StateId state) const;
  Rebuild NewRebuild(StateId state) const { return {.next = RangesOf(state).front().first}; }
  // The size of the counted rows before the row `until`.
  uint64_t StoredBytes(StateId state, const std::string& until, bool with_memtables) const;
  Samples& SamplesOf(StateId state) TROUPE_REQUIRES(mutex_);
  // Returns whether the state needs another step.
  absl::StatusOr<bool> ScanStep(StateId state) TROUPE_REQUIRES(scan_mutex_);
  StateStats Estimate(const std::vector<StateId>& states);

  rocksdb::DB& db_;
  const StateId first_empty_;
  const SystemKind kind_;
  Mutex scan_mutex_;  // taken before mutex_, and held while the disk is read
  Mutex mutex_;
  std::map<StateId, Samples> samples_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_KEY_COUNTER_H_
