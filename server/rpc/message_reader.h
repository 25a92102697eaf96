// Splits the bytes of a request into gRPC messages.
#ifndef TROUPE_SERVER_RPC_MESSAGE_READER_H_
#define TROUPE_SERVER_RPC_MESSAGE_READER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "server/rpc/rpc_wire.h"

namespace troupe {

// It stops after each prefix, so that the caller can reject a message before any of it is buffered.
class MessageReader {
 public:
  enum class Event : uint8_t {
    kNeedsMore,  // all bytes are consumed
    kPrefix,     // start() describes the next message
    kMessage,    // TakeMessage() returns it
  };

  // Consumes the front of `bytes`, up to the next event.
  Event Read(std::string_view& bytes);

  const MessageStart& start() const { return start_; }
  // Whether the message of start() may be read: it has at most `max_bytes`, and is compressed only if `gzip`.
  absl::Status CheckStart(size_t max_bytes, bool gzip) const;
  std::string TakeMessage();

  // Whether the bytes so far end in the middle of a message.
  bool partial() const { return in_body_ || !prefix_.empty(); }

 private:
  std::string prefix_;
  MessageStart start_;
  bool in_body_ = false;
  std::string body_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_MESSAGE_READER_H_
