// How gRPC writes a status, a deadline and a message's length into HTTP/2. Source: gRPC over HTTP2 (PROTOCOL-HTTP2.md
// in gRPC's documentation).
#ifndef TROUPE_SERVER_RPC_RPC_WIRE_H_
#define TROUPE_SERVER_RPC_RPC_WIRE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace google::protobuf {
class MessageLite;
}  // namespace google::protobuf

namespace troupe {

// A message is a byte that says whether it is compressed, its length in four bytes (the highest first), and its bytes.
inline constexpr size_t kMessagePrefix = 5;
struct MessageStart {
  bool compressed = false;
  size_t size = 0;
};
// `prefix` has kMessagePrefix bytes.
MessageStart ReadMessageStart(std::string_view prefix);
// The message with its prefix.
std::string WriteMessage(const google::protobuf::MessageLite& message);
std::string WriteMessage(std::string_view serialized);

// The time in a grpc-timeout header, such as "100m"; nothing if it is none.
std::optional<absl::Duration> ReadTimeout(std::string_view text);

// The values of the trailers: grpc-message, and grpc-status-details-bin, which is empty without payloads.
std::string WriteStatusMessage(const absl::Status& status);
std::string WriteStatusDetails(const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RPC_WIRE_H_
