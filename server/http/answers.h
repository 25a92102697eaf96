// What the parts of the HTTP door have in common: answers in JSON and in words.
#ifndef TROUPE_SERVER_HTTP_ANSWERS_H_
#define TROUPE_SERVER_HTTP_ANSWERS_H_

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "server/http/http_server.h"

namespace google::protobuf {
class Message;
}

namespace troupe {

// The fields have the names that they have in the .proto files; 64-bit numbers are strings, and bytes are base64.
std::string ToJson(const google::protobuf::Message& message);
HttpAnswer JsonAnswer(std::string json);
// The reason in a line of text.
HttpAnswer TextAnswer(int code, std::string text);
// 405. `allowed` lists the methods.
HttpAnswer MethodNotAllowed(std::string allowed, std::string text);
// The HTTP code for a status: 404, 412, 400, 401, 403, 429, 503, 504 or 500.
int HttpCodeOf(const absl::Status& status);
// {"error": ...}
HttpAnswer JsonFailure(const absl::Status& status);
// For an error of the access check. It is JSON below /api/, as other errors are there.
HttpAnswer DenialAnswer(const HttpRequest& request, const absl::Status& denial);

inline void RespondWith(const HttpServer::Respond& respond, HttpAnswer answer) {
  respond([answer = std::move(answer)] { return answer; });
}

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ANSWERS_H_
