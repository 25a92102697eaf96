// The part of a recovery that changes states, which only splits make necessary.
//
// A log that still had a seal would make its replica divide, and so would each replica that joins and replays it. So
// the whole log is applied here, and the new one begins after it, as after a snapshot transfer.
#ifndef TROUPE_KVSTORE_RECOVERY_STATE_REWRITE_H_
#define TROUPE_KVSTORE_RECOVERY_STATE_REWRITE_H_

#include <map>

#include "absl/status/statusor.h"
#include "kvstore/recovery/recovery_plan.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe::recovery {

// The replicas whose logs must begin anew, at the points of their durable states.
using RewrittenStates = std::map<ShardId, Copy>;

// Whether RewriteStates has anything to do for the node of `report`.
bool RewritesStates(const Plan& plan, const RecoveryReport& report);

// Unseals shards, and makes the states of children. Comes before RewriteLogs, and may be repeated after a crash at any
// point. It only reads `logs`.
absl::StatusOr<RewrittenStates> RewriteStates(const Plan& plan, const RecoveryReport& report, LogStore& logs,
                                              StateStore& states);

// The highest number that the node had given to a state before the recovery.
StateId LastStateOf(const RecoveryReport& report, const LogStore& logs);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_STATE_REWRITE_H_
