// One connection to an HTTP port that has TLS. Debian's libmicrohttpd knows only GnuTLS, so it gets one end of a socket
// pair, and the relay moves bytes between the other end and the client. The client's first byte tells TLS from
// plaintext, which is passed on unchanged. A connection from another port also needs a relay, to replay its first
// bytes.
#ifndef TROUPE_SERVER_HTTP_TLS_RELAY_H_
#define TROUPE_SERVER_HTTP_TLS_RELAY_H_

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "actor/base/time.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_stream.h"
#include "cluster/transport/accepted_connection.h"

namespace troupe {

// Whether the other side of a socket will send nothing more.
bool HasHungUp(int fd);

// Never blocks, and holds at most one buffer in each direction. Not thread-safe.
class TlsRelay {
 public:
  static constexpr Duration kHandshakeTimeout = absl::Seconds(10);
  // Once the server has closed its end, the client has this long to take the rest and close.
  static constexpr Duration kCloseTimeout = absl::Seconds(10);

  // Takes over both sockets. `peer` is completed before the first byte reaches the server. Without `context`,
  // the client is past any handshake, and `peer` is complete.
  TlsRelay(TlsContext* context, AcceptedConnection client, int server, std::shared_ptr<RemotePeer> peer);
  ~TlsRelay();
  TlsRelay(const TlsRelay&) = delete;
  TlsRelay& operator=(const TlsRelay&) = delete;

  // Does a bounded amount of work. To be called when a socket is ready.
  void Step();
  // To be called about once a second.
  void CheckDeadlines(Instant now);

  bool finished() const { return state_ == State::kFinished; }
  // Whether all is sent, and it waits only for the client to close.
  bool closing() const { return state_ == State::kClosing; }
  // Whether the server has closed its end, and so no longer counts this connection.
  bool Abandoned() const { return HasHungUp(server_); }

  int client() const { return client_; }
  int server() const { return server_; }
  // The level-triggered epoll events to wait for.
  uint32_t ClientEvents() const;
  uint32_t ServerEvents() const;

 private:
  enum class State { kFirstByte, kHandshake, kRelaying, kClosing, kFinished };

  void ReadFirstByte();
  void Handshake();
  void RelayToServer(std::span<char> buffer);
  void RelayToClient(std::span<char> buffer);
  void BeginClosing();
  void DiscardInput(std::span<char> buffer);
  void GiveUp(const char* cause);

  TlsContext* const context_;
  const int client_;
  const int server_;
  const std::shared_ptr<RemotePeer> peer_;
  std::shared_ptr<TlsStream> tls_;  // null for plaintext
  State state_;
  std::optional<Instant> deadline_;
  bool handshake_needs_write_ = false;
  bool client_ended_ = false;
  std::string to_server_;
  std::string to_client_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_TLS_RELAY_H_
