#include "server/websocket/websocket_framer.h"

#include <glog/logging.h>
#include <wslay/wslay.h>

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

constexpr size_t kMaxCloseReasonBytes = 123;

const uint8_t* BytesOf(std::string_view text) { return reinterpret_cast<const uint8_t*>(text.data()); }

}  // namespace

struct WebSocketFramer::Callbacks {
  static WebSocketFramer& Framer(void* self) { return *static_cast<WebSocketFramer*>(self); }

  static ssize_t Read(wslay_event_context_ptr context, uint8_t* buffer, size_t size, int, void* self) {
    std::string_view& input = Framer(self).input_;
    if (input.empty()) {
      wslay_event_set_error(context, WSLAY_ERR_WOULDBLOCK);
      return -1;
    }
    const size_t count = std::min(size, input.size());
    std::copy_n(BytesOf(input), count, buffer);
    input.remove_prefix(count);
    return static_cast<ssize_t>(count);
  }

  // Takes everything, so wslay's own queues are always empty, and a close frame cannot overtake a message.
  static ssize_t Write(wslay_event_context_ptr, const uint8_t* data, size_t size, int, void* self) {
    Framer(self).output_.append(reinterpret_cast<const char*>(data), size);
    return static_cast<ssize_t>(size);
  }

  static void OnFrameStart(wslay_event_context_ptr, const wslay_event_on_frame_recv_start_arg* frame, void* self) {
    WebSocketFramer& framer = Framer(self);
    framer.in_control_frame_ = wslay_is_ctrl_frame(frame->opcode) != 0;
    if (framer.in_control_frame_ || framer.closed_) return;
    if (frame->opcode == WSLAY_BINARY_FRAME) {
      framer.violated_ = true;
      return framer.Close(CloseCode::kUnsupportedData, "send JSON in text frames");
    }
    framer.receiver_.OnMessageGrows(framer.message_.size() + frame->payload_length);
  }

  static void OnChunk(wslay_event_context_ptr, const wslay_event_on_frame_recv_chunk_arg* chunk, void* self) {
    WebSocketFramer& framer = Framer(self);
    if (framer.in_control_frame_ || framer.closed_) return;
    framer.message_.append(reinterpret_cast<const char*>(chunk->data), chunk->data_length);
  }

  static void OnMessage(wslay_event_context_ptr, const wslay_event_on_msg_recv_arg* message, void* self) {
    WebSocketFramer& framer = Framer(self);
    if (message->opcode != WSLAY_TEXT_FRAME || framer.closed_) return;
    framer.receiver_.OnMessage(std::exchange(framer.message_, {}));
  }
};

WebSocketFramer::WebSocketFramer(Receiver& receiver) : receiver_(receiver) { Reset(); }

WebSocketFramer::~WebSocketFramer() { wslay_event_context_free(context_); }

void WebSocketFramer::Reset() {
  if (context_ != nullptr) wslay_event_context_free(context_);
  const wslay_event_callbacks callbacks{.recv_callback = &Callbacks::Read,
                                        .send_callback = &Callbacks::Write,
                                        .on_frame_recv_start_callback = &Callbacks::OnFrameStart,
                                        .on_frame_recv_chunk_callback = &Callbacks::OnChunk,
                                        .on_msg_recv_callback = &Callbacks::OnMessage};
  CHECK_EQ(wslay_event_context_server_init(&context_, &callbacks, this), 0);
  // wslay would allocate for each fragment, however small.
  wslay_event_config_set_no_buffering(context_, 1);
}

bool WebSocketFramer::Receive(std::string_view bytes) {
  if (closed_) return true;
  input_ = bytes;
  const bool parsed = wslay_event_recv(context_) == 0;
  input_ = {};
  if (!parsed && !closed_) {
    Reset();  // drops wslay's close frame, which has no code
    violated_ = true;
    Close(CloseCode::kProtocolError, "a frame header is malformed");
  }
  (void)wslay_event_send(context_);
  if (!closed_ && wslay_event_get_read_enabled(context_) == 0) {
    closed_ = true;
    violated_ = wslay_event_get_close_received(context_) == 0;
  }
  if (closed_) std::string().swap(message_);
  return !violated_;
}

void WebSocketFramer::Send(std::string_view text) { Queue(WSLAY_TEXT_FRAME, text); }

void WebSocketFramer::Ping() { Queue(WSLAY_PING, ""); }

void WebSocketFramer::Queue(uint8_t opcode, std::string_view payload) {
  const wslay_event_msg message{opcode, BytesOf(payload), payload.size()};
  if (!closed_ && wslay_event_queue_msg(context_, &message) == 0) (void)wslay_event_send(context_);
}

void WebSocketFramer::Close(CloseCode code, std::string_view reason) {
  if (std::exchange(closed_, true)) return;
  reason = reason.substr(0, kMaxCloseReasonBytes);
  (void)wslay_event_queue_close(context_, static_cast<uint16_t>(code), BytesOf(reason), reason.size());
  (void)wslay_event_send(context_);
  wslay_event_shutdown_read(context_);
}

void WebSocketFramer::MarkWritten(size_t bytes) {
  written_ += bytes;
  if (written_ < output_.size()) return;
  std::string().swap(output_);
  written_ = 0;
}

}  // namespace troupe
