// A server of HTTP/1.1 for clients, browsers, probes and collectors of metrics. The main header of this module.
//
// libmicrohttpd reads and writes HTTP. It runs on the loop of this object, so everything here happens on one thread of
// its own, and no actor's worker is ever held. The way of one request: a connection is accepted, or refused when there
// are too many; when the whole request is there, the handler gets it; whoever has the answer hands over a function,
// which makes the answer's text on the loop's thread; then the connection goes on.
//
// Read next: door.h, which says what is served, and tls_relay.h for HTTPS.
#ifndef TROUPE_SERVER_HTTP_HTTP_SERVER_H_
#define TROUPE_SERVER_HTTP_HTTP_SERVER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/transport/accepted_connection.h"
#include "cluster/transport/event_loop.h"
#include "server/http/http_stream.h"

namespace troupe {

class TlsContext;

struct HttpRequest {
  std::string method;
  std::string path;  // as it came, with its escapes: "/" may be a part of a key
  std::map<std::string, std::string> query;
  std::map<std::string, std::string> headers;  // by their names in lower case; repeated lines are joined by commas
  std::string body;
  std::multimap<std::string, std::string> repeated_parameters;  // their values but the last, which `query` has
  RemotePeer peer;
  bool accepts_chunks = false;  // false for HTTP/1.0
  // Only the handler may call it, before it returns. The answer may then take any time, and the request counts as a
  // stream until then. Returns false if there are too many. After `on_hang_up`, the request still needs an answer.
  std::function<bool(std::function<void()> on_hang_up)> hold = nullptr;

  bool Reads() const { return method == "GET" || method == "HEAD"; }
  // Both return an empty text if there is none.
  std::string Header(const std::string& lower_case) const;
  std::string Query(const std::string& name) const;
  // Also finds the earlier values of a repeated parameter.
  bool HasParameter(const std::string& name, const std::string& value) const;
};

// Replaces escapes such as %2F by the bytes that they stand for.
std::string Unescaped(std::string_view text);

// A connection that has switched to another protocol. The server no longer counts it.
struct UpgradedSocket {
  int fd = -1;              // does not block, and is the receiver's to close; TLS has been taken off
  std::string first_bytes;  // those that came after the request
  // To be kept while the socket is open. It reserves the connection's TLS relay.
  std::shared_ptr<void> reservation;
};

struct HttpAnswer {
  int code = 200;
  std::string body;  // for HEAD and with 304, only its length is sent
  std::map<std::string, std::string> headers = {};
  std::shared_ptr<HttpStream> stream = nullptr;  // follows in place of the body
  // With 101 and an Upgrade header: gets the connection on the loop's thread, once the answer has been sent.
  std::function<void(UpgradedSocket)> upgrade = nullptr;
};

struct HttpLimits {
  size_t connections = 64;
  // For all bodies above 4 KiB that are being received or sent. Beyond it, a request gets 503, and a response is
  // replaced by 503, or by 502 if its request may have had an effect.
  size_t buffered_bytes = 64 << 20;
  size_t streams = 48;          // at most three quarters of the connections
  size_t body_bytes = 1 << 20;  // a larger request gets 413
};

//   Limits:   A connection beyond the limit gets 503, unless an old one gives way: one that is idle between two
//             requests, or has sent no whole request for 5 s.
//             A request may take 30 s from its first bytes to the last ones of its answer. Each kB of their bodies
//             earns back a second.
//             A stream may go on for ever, but ends when 4 MiB of it wait to be taken.
//   Threads:  Serve, Adopt, loop and Stop may be used on any thread but the loop's.
class HttpServer {
 public:
  static constexpr Duration kMaxTime = absl::Seconds(30);

  // Called once for each request, on any thread, with a function that the loop's thread then calls.
  using Respond = std::function<void(std::function<HttpAnswer()>)>;
  // Called on the loop's thread, and must not block.
  using Handler = std::function<void(HttpRequest, Respond)>;
  // Called in the same way with the head of a request that has a body. If it returns an answer, the body is discarded
  // and the handler is not called.
  using BodyScreen = std::function<std::optional<HttpAnswer>(const HttpRequest&)>;

  // Takes the port, where connections wait until Serve. With `tls` it accepts both HTTPS and plaintext, and a request's
  // peer tells which it was. The errors are those of ListenAt.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Listen(const std::string& host_port,
                                                            std::shared_ptr<TlsContext> tls = nullptr,
                                                            HttpLimits limits = {});
  // A server that gets its connections from Adopt.
  static std::unique_ptr<HttpServer> WithoutPort(HttpLimits limits);
  ~HttpServer();

  // host:port, with the port that was taken.
  const std::string& address() const { return address_; }
  // Below the requested limit if file descriptors are scarce.
  size_t max_connections() const { return max_connections_; }
  // The higher usage of connections and streams, a moment ago. Idle connections give way, so they do not count.
  size_t percent_used() const;
  EventLoop& loop() { return loop_; }

  void Serve(Handler handler, BodyScreen screen = nullptr);
  // Takes over a connection. Only for a server without a port, after Serve.
  void Adopt(AcceptedConnection connection);
  // Ends all connections. The handler is not called any more, and answers that come later are dropped. Upgraded
  // connections go on until the server is destroyed.
  void Stop();

 private:
  class Impl;
  HttpServer(std::string address, size_t max_connections)
      : address_(std::move(address)), max_connections_(max_connections) {}

  const std::string address_;
  const size_t max_connections_;
  std::shared_ptr<Impl> impl_;
  EventLoop loop_{"http_loop"};  // the last member, since its thread uses the others
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_HTTP_SERVER_H_
