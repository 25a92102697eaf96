// Tells an operator what a recovery plan keeps and what it may lose.
#ifndef TROUPE_KVSTORE_RECOVERY_PLAN_SUMMARY_H_
#define TROUPE_KVSTORE_RECOVERY_PLAN_SUMMARY_H_

#include <string>
#include <vector>

#include "kvstore/recovery/recovery_plan.h"

namespace troupe::recovery {

// The lines may contain text from the reports, which is not escaped.
std::vector<std::string> SummarizePlan(const Plan& plan);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_PLAN_SUMMARY_H_
