// Reports and plans as JSON files.
#ifndef TROUPE_KVSTORE_RECOVERY_RECOVERY_FILES_H_
#define TROUPE_KVSTORE_RECOVERY_RECOVERY_FILES_H_

#include <string>

#include "absl/status/statusor.h"
#include "kvstore/recovery/recovery_plan.h"

namespace troupe::recovery {

std::string ToJson(const google::protobuf::Message& message);

// Each error names the file.
absl::StatusOr<RecoveryReport> ReadReport(const std::string& path);
// The plan has passed CheckPlan.
absl::StatusOr<Plan> ReadPlan(const std::string& path);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_RECOVERY_FILES_H_
