// The part of a recovery that reads and rewrites one node's stores.
#ifndef TROUPE_KVSTORE_RECOVERY_LOG_REWRITE_H_
#define TROUPE_KVSTORE_RECOVERY_LOG_REWRITE_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/recovery/recovery_plan.h"
#include "kvstore/recovery/state_rewrite.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe::recovery {

// Whether the entry asks to seal its shard for a split.
bool IsSealEntry(const raft::EntryPtr& entry);

// Adds the saved map and the replicas to a report. A replica whose log is damaged is marked.
absl::Status ReportLogs(LogStore& logs, RecoveryReport& report);

// Reads the states of the reported replicas in full, and marks those that cannot be used. `states` is kDataLoss if the
// store cannot be opened. A replica whose log was never truncated needs no state. Also reports their revisions.
absl::Status ReportStates(LogStore& logs, const absl::StatusOr<StateStore*>& states, RecoveryReport& report);

// Whether the logs are as the report describes them.
absl::StatusOr<bool> LogsMatch(LogStore& logs, const RecoveryReport& report);

// Carries out the plan for the node of `report` in one synced write, unless that was done before. The node's next start
// applies the new entries, and drops the states of the erased replicas. If the log was lost, `logs` is a new store.
absl::Status RewriteLogs(const Plan& plan, const RecoveryReport& report, LogStore& logs,
                         const RewrittenStates& rewritten = {});

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_LOG_REWRITE_H_
