// The validation that the CLI, import, HTTP and gRPC share, so that all of them accept the same keys, values, TTLs and
// conditions. The limits are in limits.h. Every error is INVALID_ARGUMENT, and escapes the input that it quotes.
#ifndef TROUPE_KVSTORE_KEYSPACE_VALIDATION_H_
#define TROUPE_KVSTORE_KEYSPACE_VALIDATION_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "kvstore/keyspace/condition.h"

namespace troupe {

// Parses a duration from 0 to 100 years, such as 500ms, 1.5h, 30d or 1d12h.
std::optional<absl::Duration> ParseDurationWithDays(std::string_view text);

// Parses a TTL from 1 ms to 100 years, and rounds it up to milliseconds so that no key expires early. Zero is an error
// here: a person may mean "now" or "never" by it.
absl::StatusOr<absl::Duration> ParseTtl(std::string_view text);

// Validates one write. `value` is empty if the write carries none. A `ttl_ms` of 0 means no TTL, as on the wire.
absl::Status ValidateWrite(std::string_view key, std::string_view value, uint64_t ttl_ms = 0,
                           const Condition& condition = {});

// Validates a delete outside a batch. It must not require the key to be absent, whereas in a batch such a delete is a
// useful guard for the other writes.
absl::Status ValidateDelete(std::string_view key, const Condition& condition = {});

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_VALIDATION_H_
