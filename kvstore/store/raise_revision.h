// How restore and recovery keep versions, and so fencing tokens, from being assigned twice.
#ifndef TROUPE_KVSTORE_STORE_RAISE_REVISION_H_
#define TROUPE_KVSTORE_STORE_RAISE_REVISION_H_

#include <cstdint>
#include <string>

#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

// The margin for the writes that a backup or a surviving replica has not seen.
inline constexpr uint64_t kRevisionGap = uint64_t{1} << 32;

// A request that raises the revision of the shard with these slots above `revision`, which is not 0, and leaves its
// rows as they are. It restores a row with that version and deletes it again, which works at every cluster version. If
// a user's key has the row's name, the conditions fail and nothing happens.
inline WriteKeys RaiseRevisionAbove(uint64_t revision, SlotRange slots, uint32_t cluster_version) {
  const std::string key = TagWithin(slots) + '\0' + "raise-revision";
  // Watches would report a user's key. But a directory that is recovered at a lower version has no system rows yet.
  const SystemKind kind = cluster_version >= kCoordinationVersion ? SystemKind::kLease : SystemKind::kNone;
  const WriteKey restore{
      .key = key, .value = "", .condition = Condition::IfAbsent(), .restored_version = revision, .kind = kind};
  const WriteKey remove{.key = key, .condition = Condition::IfVersion(revision), .kind = kind};
  return {.writes = {restore, remove}, .all_or_none = true};
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_RAISE_REVISION_H_
