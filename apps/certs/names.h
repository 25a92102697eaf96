// Checks the names that go into certificates and file names.
#ifndef TROUPE_APPS_CERTS_NAMES_H_
#define TROUPE_APPS_CERTS_NAMES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "apps/certs/certs.h"

namespace troupe::certs {

inline constexpr char kCaName[] = "ca";
inline constexpr char kAdminName[] = "admin";

absl::Status CheckRequest(const Request& request);

// All that a node's certificate must be valid for, in canonical form and without duplicates.
absl::StatusOr<std::vector<std::string>> HostsFor(const std::string& node, const std::vector<std::string>& patterns);

bool IsIpAddress(const std::string& host);

}  // namespace troupe::certs

#endif  // TROUPE_APPS_CERTS_NAMES_H_
