// The server's side of RFC 6455, through wslay: bytes in, text messages out, and back. It has no socket.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_FRAMER_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_FRAMER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

struct wslay_event_context;

namespace troupe {

enum class CloseCode : uint16_t {
  kGoingAway = 1001,
  kProtocolError = 1002,
  kUnsupportedData = 1003,
  kInvalidData = 1007,
  kPolicyViolation = 1008,
  kTooLarge = 1009,
  kTryAgainLater = 1013,
};

// It answers pings and close frames by itself.
class WebSocketFramer {
 public:
  // Its functions may call those of the framer, except Receive.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    // The current message will have at least this size. Nothing of it is kept if this closes the framer.
    virtual void OnMessageGrows(uint64_t size) = 0;
    virtual void OnMessage(std::string text) = 0;
  };

  explicit WebSocketFramer(Receiver& receiver);
  ~WebSocketFramer();
  WebSocketFramer(const WebSocketFramer&) = delete;
  WebSocketFramer& operator=(const WebSocketFramer&) = delete;

  // Returns false if the bytes break the protocol, which closes the framer.
  bool Receive(std::string_view bytes);
  void Send(std::string_view text);
  void Ping();
  // The close frame follows all that was sent before. Only the first call counts.
  void Close(CloseCode code, std::string_view reason);
  // Whether a close frame is in the output, or was. Nothing is received or sent after it.
  bool closed() const { return closed_; }

  // The bytes for the socket.
  std::string_view output() const { return std::string_view(output_).substr(written_); }
  void MarkWritten(size_t bytes);

 private:
  struct Callbacks;

  void Reset();
  void Queue(uint8_t opcode, std::string_view payload);

  Receiver& receiver_;
  wslay_event_context* context_ = nullptr;
  std::string_view input_;
  std::string message_;
  bool in_control_frame_ = false;
  bool closed_ = false;
  bool violated_ = false;
  std::string output_;
  size_t written_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_FRAMER_H_
