// What sessions and unary calls agree on about retries.
#ifndef TROUPE_CLIENTS_CPP_RETRY_RULES_H_
#define TROUPE_CLIENTS_CPP_RETRY_RULES_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace troupe {

// Whether a later attempt may succeed, for a request that is safe to repeat.
bool IsRetryable(const absl::Status& error);

// The result of a write whose earlier attempt may have been applied: a later refusal says nothing about that.
absl::Status AfterUnknown(const absl::Status& last);

// The randomness of RequestIds. Clients' IDs must never collide, so it comes from the operating system.
uint64_t BitsForId();

// Pauses that double from 20 ms to 1 s, with jitter, so that callers who failed together do not return together.
class RetryBackoff {
 public:
  // Follows the error's retry hint, if that is longer.
  absl::Duration PauseAfter(const absl::Status& error);

 private:
  absl::Duration pause_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_RETRY_RULES_H_
