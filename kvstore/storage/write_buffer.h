// The deferred changes of one state, merged into one. It has the last write of each key, one row of answers and one
// applied point, so it costs a store much less than the changes would one by one.
#ifndef TROUPE_KVSTORE_STORAGE_WRITE_BUFFER_H_
#define TROUPE_KVSTORE_STORAGE_WRITE_BUFFER_H_

#include <cstddef>

#include "kvstore/keyspace/record.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

class WriteBuffer {
 public:
  static constexpr size_t kMaxBytes = 16 << 10;

  // Whether the change is deferrable, small, and no more than writes, answers and an applied point. Its writes must
  // leave the expiry index alone, which is therefore always current in the store.
  static bool Accepts(const StateChange& change);

  bool empty() const { return !merged_.applied.has_value(); }
  bool HasSpaceFor(const StateChange& change) const;
  void Add(const StateChange& change);
  void Clear() { *this = WriteBuffer(); }

  // The last write of the key, or null.
  const KeyWrite* Find(const RowKey& key) const;
  const StateChange& merged() const { return merged_; }

 private:
  StateChange merged_;  // its writes are sorted by kind and key, which also speeds up their insertion into a memtable
  size_t bytes_ = 0;    // counts all changes that were added
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_WRITE_BUFFER_H_
