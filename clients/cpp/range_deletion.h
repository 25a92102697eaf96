// CoordinationApi::DeleteRange over the network.
#ifndef TROUPE_CLIENTS_CPP_RANGE_DELETION_H_
#define TROUPE_CLIENTS_CPP_RANGE_DELETION_H_

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/coordination_api.h"
#include "clients/cpp/failover_calls.h"

namespace troupe {

absl::StatusOr<uint64_t> DeleteRangeInSteps(FailoverCalls& calls, std::string_view prefix,
                                            const DeleteRangeOptions& options, absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_RANGE_DELETION_H_
