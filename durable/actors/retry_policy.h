// When a message whose turn has failed is tried again. Pure.
#ifndef TROUPE_DURABLE_ACTORS_RETRY_POLICY_H_
#define TROUPE_DURABLE_ACTORS_RETRY_POLICY_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "cluster/app/virtual_calls.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

actor::v1::RetryPolicy RetryPolicyToProto(const RetryPolicy& policy);
RetryPolicy RetryPolicyFromProto(const actor::v1::RetryPolicy& proto);

// The pause after the latest of `failures`, of which the first was `elapsed` ago. None if the policy gives up.
// `random` chooses the jitter.
std::optional<Duration> NextRetryPause(const RetryPolicy& policy, uint32_t failures, Duration elapsed, uint64_t random);

// Whether a handler that has returned this error may succeed with the same message.
bool IsTransientCode(absl::StatusCode code);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_RETRY_POLICY_H_
