// A cache of the keys under prefixes that have few keys and many tombstones, such as the queue of a busy lock. A scan
// of such a prefix looks those keys up, so its cost does not depend on how many were deleted since the last compaction.
//
// The cache follows each state's writes. Only a view at exactly the same applied point may use it or add to it.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_SPARSE_PREFIXES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_SPARSE_PREFIXES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Thread-safe. It covers users' keys only.
class SparsePrefixes {
 public:
  static constexpr size_t kMaxPrefixesPerState = 16;
  static constexpr size_t kMaxBytesPerPrefix = 4 << 10;

  // To be called after each write, in their order.
  void Record(StateId state, const StateChange& change);
  void Forget(StateId state);

  // `rows` are all that the prefix has at `applied`. The oldest prefix makes way.
  void Add(StateId state, const AppliedPoint& applied, const std::string& prefix, const std::vector<KeyRecord>& rows);
  std::optional<std::set<std::string>> KeysOf(StateId state, const AppliedPoint& applied, const std::string& prefix);

 private:
  // The log index, and the requests of the next entry that are applied.
  using Position = std::pair<raft::LogIndex, uint64_t>;
  struct Prefix {
    // Returns false if the keys no longer fit.
    bool Set(const std::string& key, bool exists);

    std::string prefix;
    std::set<std::string> keys = {};
    size_t bytes = 0;
  };
  struct Tracked {
    Position position;
    std::vector<Prefix> prefixes;
  };

  static Position PositionOf(const AppliedPoint& applied) { return {applied.point.index, applied.partial_requests}; }
  // Null unless the state is at `applied`.
  std::vector<Prefix>* PrefixesAt(StateId state, const AppliedPoint& applied) TROUPE_REQUIRES(mutex_);

  Mutex mutex_;
  std::map<StateId, Tracked> states_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_SPARSE_PREFIXES_H_
