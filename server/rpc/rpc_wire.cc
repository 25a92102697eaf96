#include "server/rpc/rpc_wire.h"

#include <google/protobuf/message_lite.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "proto/rpc_status.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {
namespace {

// The prefix of a message, with capacity for the rest.
std::string WritePrefix(size_t size) {
  std::string bytes;
  bytes.reserve(kMessagePrefix + size);
  bytes.push_back(0);
  for (int shift = 24; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(size >> shift));
  return bytes;
}

}  // namespace

MessageStart ReadMessageStart(std::string_view prefix) {
  const auto byte = [prefix](size_t i) { return size_t{static_cast<unsigned char>(prefix[i])}; };
  return {.compressed = prefix[0] != 0, .size = byte(1) << 24 | byte(2) << 16 | byte(3) << 8 | byte(4)};
}

std::string WriteMessage(const google::protobuf::MessageLite& message) {
  std::string bytes = WritePrefix(message.ByteSizeLong());
  (void)message.AppendToString(&bytes);
  return bytes;
}

std::string WriteMessage(std::string_view serialized) {
  std::string bytes = WritePrefix(serialized.size());
  bytes.append(serialized);
  return bytes;
}

std::optional<absl::Duration> ReadTimeout(std::string_view text) {
  int64_t count = 0;
  constexpr size_t kMostDigits = 8;
  if (text.size() < 2 || text.size() > kMostDigits + 1) return std::nullopt;
  for (const char digit : text.substr(0, text.size() - 1)) {
    if (digit < '0' || digit > '9') return std::nullopt;
    count = 10 * count + (digit - '0');
  }
  switch (text.back()) {
    case 'H':
      return absl::Hours(count);
    case 'M':
      return absl::Minutes(count);
    case 'S':
      return absl::Seconds(count);
    case 'm':
      return absl::Milliseconds(count);
    case 'u':
      return absl::Microseconds(count);
    case 'n':
      return absl::Nanoseconds(count);
    default:
      return std::nullopt;
  }
}

std::string WriteStatusMessage(const absl::Status& status) {
  std::string text;
  for (const char c : status.message()) {
    if (c >= ' ' && c <= '~' && c != '%') {
      text.push_back(c);
    } else {
      text += absl::StrFormat("%%%02X", static_cast<unsigned char>(c));
    }
  }
  return text;
}

std::string WriteStatusDetails(const absl::Status& status) {
  bool has_details = false;
  status.ForEachPayload([&](absl::string_view, const absl::Cord&) { has_details = true; });
  if (!has_details) return "";
  // gRPC asks senders of binary metadata to leave out the padding.
  std::string text = absl::Base64Escape(EncodeStatus(status));
  text.erase(text.find_last_not_of('=') + 1);
  return text;
}

}  // namespace troupe
