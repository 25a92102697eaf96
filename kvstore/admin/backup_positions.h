// How BackupService names shards: by their positions in slot order, from 0. A split shifts the later positions.
#ifndef TROUPE_KVSTORE_ADMIN_BACKUP_POSITIONS_H_
#define TROUPE_KVSTORE_ADMIN_BACKUP_POSITIONS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/store/routes.h"

namespace troupe {

// The error for a position beyond the last shard.
absl::Status NoSuchPosition(const Routes& routes, uint32_t position);
// The shard that a moment was given for, which may have split since.
absl::StatusOr<ShardId> ShardOfMoment(const Routes& routes, uint64_t moment);

// The place of a verification is a log index, and is void once the positions have shifted: its index is then 0.
uint64_t PlaceOfIndex(ShardMap map, uint64_t index);
uint64_t IndexOfPlace(ShardMap map, uint64_t place);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_POSITIONS_H_
