// What remains of deleted topics and state pools. Pure.
//
// A name never reuses a sequence number or a version, because clients keep those as cursors and conditions. So a
// deletion leaves a tombstone: a head that has only the last number. Later that number moves into the TombstoneTable of
// the name's bucket, and the actor's rows go. ReadHead rebuilds the tombstone from there.
//
// A table is stored as a varint, the floor, and up to 1,000 entries: the XXH3-64 hash of the actor's name in
// little-endian order, and a varint with its number minus the floor.
//
// Read next: durable/actors/tombstone_sweep.h.
#ifndef TROUPE_DURABLE_ACTORS_ROWS_TOMBSTONES_H_
#define TROUPE_DURABLE_ACTORS_ROWS_TOMBSTONES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "durable/actors/rows/actor_rows.h"

namespace troupe::durable {

// The last number of a deleted topic or pool. None if it exists, or has work left.
std::optional<uint64_t> NumberOfTombstone(std::string_view actor, const pb::ActorHead& head);
// The inverse, for a head without a state and a journal.
void RebuildTombstone(std::string_view actor, uint64_t number, pb::ActorHead& head);

// The last numbers of one bucket's names. When it is full, the lowest becomes the floor, which stands for every name
// without an entry. It is by bucket, so that a backup fits any number of shards.
class TombstoneTable {
 public:
  static constexpr size_t kMaxNames = 1000;

  static std::string KeyFor(std::string_view actor);
  static std::optional<TombstoneTable> Decode(const std::string& value);
  std::string Encode() const;

  // At least the highest number that was added for the actor. It is exact while the table has never been full.
  uint64_t NumberOf(std::string_view actor) const;
  void Add(std::string_view actor, uint64_t number);

 private:
  uint64_t floor_ = 0;
  std::map<uint64_t, uint64_t> numbers_;  // by the name's hash; none is below the floor
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ROWS_TOMBSTONES_H_
