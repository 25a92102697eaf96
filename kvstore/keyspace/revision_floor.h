// Where revisions continue after a restore or a recovery.
//
// No cluster knows which revisions another restore of the same backup, or another recovery of the same directories, has
// used. So the floor follows the time, in steps that are shorter than a write takes on average. Callers add a fixed gap
// to it, which covers the unknown writes of the original cluster even if the clock is wrong.
#ifndef TROUPE_KVSTORE_KEYSPACE_REVISION_FLOOR_H_
#define TROUPE_KVSTORE_KEYSPACE_REVISION_FLOOR_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe {

// The start of 2026.
inline constexpr absl::Time kRevisionEpoch = absl::FromUnixSeconds(1'767'225'600);
// For shards, topics and state pools. Their numbers stay exact in JavaScript for 285 years.
inline constexpr absl::Duration kRevisionStep = absl::Microseconds(1);
// Lua's JSON encoder keeps 14 digits, which these steps fill in 2057.
inline constexpr absl::Duration kKeyspaceRevisionStep = absl::Microseconds(10);

// At least `known`, which is a revision from the time `known_at`. A later `now` gives a higher result.
inline uint64_t RevisionFloor(uint64_t known, absl::Time known_at, absl::Time now, absl::Duration step) {
  const auto steps_since = [&](absl::Time start) {
    return static_cast<uint64_t>(std::max<int64_t>(0, (now - std::max(start, kRevisionEpoch)) / step));
  };
  // The gap puts a cluster ahead of the time for a while, and two restores of a backup from then must still differ.
  // At half the pace, the time catches up, and then orders the restores of different backups too.
  return std::max(steps_since(kRevisionEpoch), known + steps_since(known_at) / 2);
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_REVISION_FLOOR_H_
