#include "server/http/answers.h"

#include "absl/strings/str_cat.h"
#include "proto/json_mapping.h"
#include "support/text.h"

namespace troupe {

std::string ToJson(const google::protobuf::Message& message) {
  absl::StatusOr<std::string> json = MessageAsJson(message);
  return json.ok() ? *std::move(json) : JsonObject().Text("error", "this cannot be written as JSON").ToString();
}

HttpAnswer JsonAnswer(std::string json) {
  return {200, std::move(json) + "\n", {{"Content-Type", "application/json"}}};
}

HttpAnswer TextAnswer(int code, std::string text) {
  return {code, std::move(text) + "\n", {{"Content-Type", "text/plain; charset=utf-8"}}};
}

HttpAnswer MethodNotAllowed(std::string allowed, std::string text) {
  HttpAnswer answer = TextAnswer(405, std::move(text));
  answer.headers["Allow"] = std::move(allowed);
  return answer;
}

int HttpCodeOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kOk:
      return 200;
    case absl::StatusCode::kNotFound:
      return 404;
    case absl::StatusCode::kFailedPrecondition:
      return 412;
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kOutOfRange:
      return 400;
    case absl::StatusCode::kUnauthenticated:
      return 401;
    case absl::StatusCode::kPermissionDenied:
      return 403;
    case absl::StatusCode::kResourceExhausted:
      return 429;
    case absl::StatusCode::kUnavailable:
      return 503;
    case absl::StatusCode::kDeadlineExceeded:
      return 504;
    default:
      return 500;
  }
}

HttpAnswer JsonFailure(const absl::Status& status) {
  const absl::string_view message = status.message();
  HttpAnswer answer = JsonAnswer(JsonObject().Text("error", {message.data(), message.size()}).ToString());
  answer.code = HttpCodeOf(status);
  return answer;
}

HttpAnswer DenialAnswer(const HttpRequest& request, const absl::Status& denial) {
  HttpAnswer answer = request.path.starts_with("/api/") ? JsonFailure(denial)
                                                        : TextAnswer(HttpCodeOf(denial), std::string(denial.message()));
  if (answer.code == 401) answer.headers["WWW-Authenticate"] = "Bearer realm=\"troupe\"";
  if (answer.code == 503) answer.headers["Retry-After"] = "1";
  return answer;
}

}  // namespace troupe
