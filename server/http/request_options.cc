#include "server/http/request_options.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "server/http/answers.h"
#include "support/text.h"

namespace troupe {

absl::StatusOr<std::optional<Duration>> TimeIn(const HttpRequest& request, const std::string& name) {
  const std::string text = request.Query(name);
  if (text.empty()) return std::nullopt;
  const std::optional<Duration> time = ParseDurationWithDays(text);
  if (time.has_value()) return time;
  return absl::InvalidArgumentError(
      absl::StrCat(name, " must be a duration of at most 100 years, such as 90s, 24h or 30d"));
}

absl::StatusOr<Duration> TimeoutIn(const HttpRequest& request) {
  const absl::StatusOr<std::optional<Duration>> given = TimeIn(request, "timeout");
  if (!given.ok()) return given.status();
  const Duration timeout = std::min(given->value_or(kDefaultTimeout), kMaxHttpTimeout);
  if (timeout < absl::Milliseconds(1)) return absl::InvalidArgumentError("timeout must be at least 1ms");
  return timeout;
}

absl::Status CheckParameterNames(const HttpRequest& request, const std::set<std::string>& known) {
  for (const auto& [name, value] : request.query) {
    if (!known.contains(name)) {
      return absl::InvalidArgumentError(
          absl::StrCat("there is no parameter ", Quoted(name, kMaxQuotedParameterBytes),
                       known.empty() ? "" : "; the parameters are: ", absl::StrJoin(known, ", ")));
    }
    if (request.repeated_parameters.contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat("give ", name, " only once"));
    }
  }
  return absl::OkStatus();
}

std::optional<HttpAnswer> CheckBody(const HttpRequest& request) {
  if (request.headers.contains("content-range")) {
    return TextAnswer(400, "Content-Range is not supported; send the whole value");
  }
  const std::string encoding = request.Header("content-encoding");
  if (encoding.empty() || absl::EqualsIgnoreCase(encoding, "identity")) return std::nullopt;
  HttpAnswer answer =
      TextAnswer(415, "Content-Encoding is not supported; send the bytes to store, without this header");
  answer.headers["Accept-Encoding"] = "identity";
  return answer;
}

}  // namespace troupe
