// The parameters and headers that several routes have in common.
#ifndef TROUPE_SERVER_HTTP_REQUEST_OPTIONS_H_
#define TROUPE_SERVER_HTTP_REQUEST_OPTIONS_H_

#include <cstddef>
#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "server/http/http_server.h"

namespace troupe {

inline constexpr size_t kMaxQuotedParameterBytes = 100;
// The answer has to be sent within HttpServer::kMaxTime, too.
inline constexpr Duration kMaxHttpTimeout = absl::Seconds(28);
static_assert(kMaxHttpTimeout < HttpServer::kMaxTime);

// The time that a parameter gives; none if it is not there.
absl::StatusOr<std::optional<Duration>> TimeIn(const HttpRequest& request, const std::string& name);
// The parameter `timeout` or its default, up to kMaxHttpTimeout.
absl::StatusOr<Duration> TimeoutIn(const HttpRequest& request);
// kInvalidArgument for any other parameter than these, and for a repeated one.
absl::Status CheckParameterNames(const HttpRequest& request, const std::set<std::string>& known);
// Refuses a body that is not the value itself, but a part or an encoding of it (RFC 9110, sections 14.5 and 8.4).
std::optional<HttpAnswer> CheckBody(const HttpRequest& request);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_REQUEST_OPTIONS_H_
