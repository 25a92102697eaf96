// How BackupService names shards. Released CLIs count from 0, so its requests carry positions in slot order.
//
// A split shifts the later positions, and a caller that counts to the old number would omit the last shard. HoldShard
// cannot refuse that caller, which may be a restore that only looks for users and actors. It marks the moment instead,
// even that of an empty shard, and no keys are read from a marked moment.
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
absl::StatusOr<ShardId> ShardOfMoment(const Routes& routes, uint64_t moment, uint32_t position);

// Whether positions may have shifted for a caller that knows of `counted` shards. 0 stands for an unknown number.
bool MayHaveShifted(ShardMap map, uint32_t counted);
// No released CLI retries this error, or falls back to another method after it.
absl::Status ShiftedError();

// A moment is a view's ID, with or without the mark.
uint64_t MarkShifted(uint64_t view);
bool IsShifted(uint64_t moment);
uint64_t ViewOfMoment(uint64_t moment);

// The place of a verification is a log index, and is void once the positions have shifted: its index is then 0.
uint64_t PlaceOfIndex(ShardMap map, uint64_t index);
uint64_t IndexOfPlace(ShardMap map, uint64_t place);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_POSITIONS_H_
