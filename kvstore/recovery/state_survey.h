// Describes the states of a node that has lost its log, and finds those that are complete.
//
// A state that has an applied point has exactly the rows of that point, also after a crash:
//
//   - Entries are applied in one batch with their point, and the store loses only its latest batches.
//   - A snapshot transfer, a split and a migration write the point with their last rows.
//   - A resumed transfer deletes the point with the first rows that it replaces.
//   - Dropping a state deletes the point durably before it deletes any table.
//
// Stores that releases up to 0.5 have written lack the last two rules. So a state is also refused if it has rows from
// after its point, or if it may have been about to be dropped (state_matching.h).
#ifndef TROUPE_KVSTORE_RECOVERY_STATE_SURVEY_H_
#define TROUPE_KVSTORE_RECOVERY_STATE_SURVEY_H_

#include "absl/status/status.h"
#include "kvstore/recovery/recovery_plan.h"
#include "kvstore/storage/state_store.h"

namespace troupe::recovery {

// Reads all states in full, and adds them to the report. The map group's state provides the report's saved map.
absl::Status SurveyStates(StateStore& states, RecoveryReport& report);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_STATE_SURVEY_H_
