#ifndef TROUPE_APPS_CLI_COMMANDS_LEASE_FLAG_H_
#define TROUPE_APPS_CLI_COMMANDS_LEASE_FLAG_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/arguments.h"
#include "clients/cpp/lease_api.h"

namespace troupe {

// The lease that `set` was given with --lease; 0 for none.
inline absl::StatusOr<uint64_t> LeaseFlagOf(const Invocation& set) {
  if (!set.Has("--lease")) return 0;
  if (set.Has("--ttl")) return absl::InvalidArgumentError("--lease and --ttl exclude each other");
  absl::StatusOr<uint64_t> lease = ParseLeaseId(set.ValuesOf("--lease").back());
  if (lease.ok()) return lease;
  return absl::InvalidArgumentError(absl::StrCat("--lease: ", lease.status().message()));
}

// Parses a lease's TTL, from 1 s to 30 days.
absl::StatusOr<absl::Duration> ParseLeaseTtl(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_LEASE_FLAG_H_
