// One WebSocket: its socket, its hello, its heartbeats and its deadlines.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CONNECTION_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CONNECTION_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/transport/event_loop.h"
#include "server/websocket/call_multiplexer.h"
#include "server/websocket/websocket_framer.h"

namespace troupe {

// Only the loop's thread may use it.
class WebSocketConnection final : public EventLoop::Watcher,
                                  public WebSocketFramer::Receiver,
                                  public std::enable_shared_from_this<WebSocketConnection> {
 public:
  // Enough for the largest gRPC request in base64.
  static constexpr size_t kMaxMessageBytes = 6 << 20;
  static constexpr size_t kMaxHelloBytes = 16 << 10;

  // What all connections share.
  struct Endpoint {
    EventLoop& loop;
    const WebSocketMethods methods;
    const std::shared_ptr<WebSocketLedger> ledger;
    const std::string node_name;
    CallBudget input_budget;  // counts large frames as request bytes until they are complete
  };

  // Takes over the socket. `on_end` is called once it is closed.
  WebSocketConnection(Endpoint& endpoint, int fd, RemotePeer peer, std::function<void()> on_end);

  void Begin(std::string_view first_bytes);
  // To be called several times a second.
  void CheckDeadlines();
  // Closes the connection once its calls have ended.
  void Drain();
  // Ends all calls, and closes the connection.
  void CutOff();
  // Tells the client that the node is full, as far as that is possible without waiting.
  void Evict();
  // Closes the socket at once.
  void End();

  bool authenticated() const { return calls_.has_value(); }
  // Whether the close frame has been written.
  bool said_goodbye() const { return framer_.closed() && framer_.output().empty(); }

  void OnReady(bool readable, bool writable) override;
  // Requests that waited this long may have left the deduplication table.
  void OnStandstill() override { End(); }

 private:
  void OnMessageGrows(uint64_t size) override;
  void OnMessage(std::string text) override;
  void Greet(const std::string& token);
  void Receive(std::string_view bytes);
  void SendHeartbeats(Instant now);
  void Close(WebSocketFault fault, CloseCode code, std::string_view reason);
  void Flush();
  // Returns whether all output has been written.
  bool Write();
  void ReleaseInput();
  std::function<void()> FlushLater();
  WebSocketStats& stats() const { return endpoint_.ledger->stats; }

  Endpoint& endpoint_;
  int fd_;  // -1 after End
  const RemotePeer peer_;
  std::function<void()> on_end_;
  CallBudget::Share input_share_;
  WebSocketFramer framer_{*this};
  std::optional<CallMultiplexer> calls_;  // from the hello until the close frame
  bool draining_ = false;
  bool flush_posted_ = false;
  size_t unsent_pong_bytes_ = 0;

  const Instant opened_ = EventLoop::Now();
  Instant last_input_ = opened_;
  Instant last_heartbeat_ = opened_;
  Instant last_ping_ = opened_;
  std::optional<Instant> message_deadline_;  // set while a message is incomplete
  std::optional<Instant> blocked_since_;     // the socket has taken nothing since then
  std::optional<Instant> closing_since_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CONNECTION_H_
