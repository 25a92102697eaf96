// The names and IDs that follow from a run's entries. They are stored, and other systems deduplicate by the IDs, so
// they must never change.
#ifndef TROUPE_DURABLE_WORKFLOWS_RUN_NAMES_H_
#define TROUPE_DURABLE_WORKFLOWS_RUN_NAMES_H_

#include <cstdint>
#include <string>

#include "durable/workflows/run_log.h"

namespace troupe::durable {

// The only message in a run's inbox, and the one that brings the outcome of a call or a child.
inline constexpr char kReplayMessage[] = "replay";
inline constexpr char kStepDoneMessage[] = "step_done";
// A child tells its parent whether it owes a compensation, as the JSON true or false.
inline constexpr char kChildOwesMessage[] = "child_owes";

// In these, `name` is that of the run, and `made` is a call or a child.

// The actor that gets the entry's request.
std::string TargetOf(const std::string& name, const pb::StoredRun& run, const pb::RunRecord::Made& made);
std::string StepIdOf(const std::string& name, const pb::StoredRun& run, const pb::RunRecord::Made& made);
// The JSON by which an outcome or a withdrawal names its request.
std::string RequestContextOf(const pb::StoredRun& run, uint32_t entry);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_RUN_NAMES_H_
