// Applies a replica's log while its node is stopped.
#ifndef TROUPE_KVSTORE_RECOVERY_LOG_REPLAY_H_
#define TROUPE_KVSTORE_RECOVERY_LOG_REPLAY_H_

#include "absl/status/status.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe::recovery {

// Brings `state` to the end of the shard's log, whether that is committed or not. It is the replica's own state, or an
// empty one if the log was never truncated. Blocks, and does not flush.
absl::Status ReplayLog(ShardId shard, SlotRange slots, LogStore& logs, StateStore& states, StateId state);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_LOG_REPLAY_H_
