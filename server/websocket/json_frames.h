// The frames of the WebSocket protocol troupe.v1, which is a public API. docs/reference/http.md has an example.
//
// The client sends `hello` first, within 10 s, and need not wait for the reply. If the node rejects the caller, it
// sends a `status` without an `id`, and closes the connection without having started any call. If the hello has
// `identify: true`, a frame with the ID of the node's `cluster` precedes either reply. That frame also has the ID
// of the cluster that this one `replaces`, after a restore or a recovery. A client's other frames have:
//
//   id       the call, from 1 to 2^53; each new call has a higher one
//   method   starts any public method except reflection, optionally with timeout_ms, traceparent and tracestate
//   message  a request in protobuf's JSON form; unknown and null fields are ignored
//   end      all requests are sent. Implied for a single request, which is the message beside `method`, or else empty.
//   cancel   abandons the call, which gets no status
//   taken    how many messages of this stream the client has consumed in all, including empty ones
//
// The node's frames have `id`, and:
//
//   message  a response, with the .proto file's field names and without default values. Bytes are base64, 64-bit
//            integers are strings, and enums are names.
//   status   ends the call, after any message in the same frame. It has a gRPC `code`, a `message` and `details`, such
//            as [{"@type": "type.googleapis.com/troupe.kv.v1.NotApplied"}].
//
// Frames for a call that has ended are ignored. If the connection closes before a call's status, its outcome is
// unknown. A message that does not fit its type fails only its call, with INVALID_ARGUMENT. That includes an unknown
// enum name (case matters), null or a list inside a list, a field under both of its names, and half a surrogate pair.
//
// Flow control: a browser cannot pause a socket, so the node pauses a stream while 256 KiB of its messages are not
// taken. It cancels the stream after 30 s for each 256 KiB, unless it is a scan. A client reports `taken` whenever it
// has consumed all that it has received, and at least every 64 messages.
//
// Heartbeats: the node sends {} every 2 s, and a client closes a connection that has been silent for 10 s. The client
// sends some frame at least every 30 s, or answers pings, and is disconnected after 40 s of silence. Streams also have
// their own heartbeats. A browser cannot see the progress of a frame, so the node sends {} more often while it receives
// one, and precedes one of 32 KiB or more with `{"next_bytes": SIZE}`. The TypeScript SDK then waits 1 s longer for
// each 16 kB, and sends {} meanwhile.
//
// Close codes:
//
//   1001              the node is stopping or cut off; reconnect, and retry
//   1002, 1003, 1007  a frame breaks the protocol, is binary, or is not JSON in UTF-8
//   1008              the caller was rejected, its credentials are no longer valid, or it missed a deadline
//   1009              a frame exceeds a limit
//   1013              the node is overloaded; use another, or retry after a pause
//
// A node asks every TLS client for an optional certificate, and Chromium then cancels a WebSocket unless an HTTPS
// request came first. So a page must begin with
// `fetch("https://HOST:PORT/v1/rpc", { mode: "no-cors", credentials: "include" })`.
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
#include "server/rpc/cluster_names.h"

namespace troupe {

inline constexpr size_t kMaxFrameDepth = 32;
inline constexpr size_t kMaxFrameValues = 250'000;

// A frame with neither a token nor an ID is a heartbeat.
struct JsonFrame {
  std::optional<std::string> hello_token;  // set in a hello, and empty if that has none
  bool identify = false;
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

std::string ClusterFrame(const ClusterNames& cluster);
std::string HelloFrame(const std::string& node);
// Leaves out an ID of 0, an empty message and a null status.
std::string ReplyFrame(uint64_t id, std::string_view message_json, const absl::Status* status);

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_JSON_FRAMES_H_
