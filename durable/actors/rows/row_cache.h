// Data rows that an actor's instance keeps between turns, so that the owner need not read them again. It holds only
// rows that a batch has carried, and forgets those that a turn writes, so undoing a turn leaves it correct.
//
// Read next: durable/actors/turn_rows.h, through which a handler uses it.
#ifndef TROUPE_DURABLE_ACTORS_ROWS_ROW_CACHE_H_
#define TROUPE_DURABLE_ACTORS_ROWS_ROW_CACHE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::durable {

class RowCache {
 public:
  // Twice the largest value that a state pool returns. A cache that would exceed it starts over.
  static constexpr size_t kMaxBytes = 4 << 20;

  // Empties the cache unless this batch is the one that it saw last, or continues from that one's state.
  void Follow(const internal::v1::TurnBatch& batch);

  // Null if the row is not cached.
  const std::string* Find(uint64_t row) const;
  void Put(uint64_t row, const std::string& value);
  void Erase(uint64_t row);
  void Clear();

  // The actor must report these in its MemoryUsage.
  size_t bytes() const { return bytes_; }

 private:
  std::map<uint64_t, std::string> rows_;
  size_t bytes_ = 0;
  uint64_t state_ = 0;  // the last batch's `state_after`
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ROWS_ROW_CACHE_H_
