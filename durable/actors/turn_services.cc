#include "durable/actors/turn_services.h"

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {

absl::Status SetRequestTimeout(pb::QueuedMessage& request, Duration timeout) {
  if (timeout <= absl::ZeroDuration() || timeout > kMaxRequestTimeout) {
    return Undelivered(CallError::MALFORMED,
                       absl::StrCat("invalid request to ", request.call().actor(), ": its timeout is ",
                                    absl::FormatDuration(timeout), ", but must be positive and at most 365 days"));
  }
  request.set_timeout_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(absl::Ceil(timeout, absl::Milliseconds(1)))));
  return absl::OkStatus();
}

}  // namespace troupe::durable
