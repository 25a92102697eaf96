// The JSON of docs/reference/http.md: a client's frames, the node's frames, and the messages in them.
#ifndef TROUPE_SERVER_WEBSOCKET_JSON_FRAMES_H_
#define TROUPE_SERVER_WEBSOCKET_JSON_FRAMES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr size_t kMaxFrameDepth = 32;
inline constexpr size_t kMaxFrameValues = 250'000;

// A frame with neither a token nor an ID is a heartbeat.
struct JsonFrame {
  std::optional<std::string> hello_token;  // set in a hello, and empty if that has none
  uint64_t id = 0;
  std::optional<std::string> method;
  absl::Duration timeout = absl::InfiniteDuration();
  std::string traceparent;
  std::string tracestate;
  std::optional<absl::StatusOr<std::string>> message;  // as JSON, or an error that fails only this call
  bool end = false;
  bool cancel = false;
  std::optional<uint64_t> taken;
};

// Fails with kDataLoss if the text is not JSON, with kOutOfRange above the two limits, or else with kInvalidArgument.
absl::StatusOr<JsonFrame> ParseJsonFrame(std::string_view text);

// Splits a sequence of JSON values. kInvalidArgument if it is malformed, or as a whole exceeds the limits of a frame.
absl::StatusOr<std::vector<std::string>> SplitJsonValues(const std::string& text, size_t max_count);

// The type URLs of a method's messages.
struct MethodTypes {
  std::string request;
  std::string response;
};
// Nothing if the descriptor pool has no method with this path.
std::optional<MethodTypes> FindMethodTypes(const std::string& path);

// These convert between JSON and the serialized form.
absl::StatusOr<std::string> MessageFromJson(const std::string& type_url, const std::string& json);
absl::StatusOr<std::string> MessageToJson(const std::string& type_url, const std::string& serialized);

std::string HelloFrame(const std::string& node);
// Leaves out an ID of 0, an empty message and a null status.
std::string ReplyFrame(uint64_t id, std::string_view message_json, const absl::Status* status);

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_JSON_FRAMES_H_
