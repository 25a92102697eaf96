// The state of an HttpServer. http_server.cc handles connections and requests, and http_server_streams.cc handles the
// responses that stay open.
#ifndef TROUPE_SERVER_HTTP_HTTP_SERVER_IMPL_H_
#define TROUPE_SERVER_HTTP_HTTP_SERVER_IMPL_H_

#include <microhttpd.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/http/http_server.h"
#include "server/http/http_stream.h"
#include "server/http/tls_relays.h"
#include "server/rpc/transfer_deadline.h"

namespace troupe {

// Everything but the constructor, Serve and Stop runs on the loop's thread.
class HttpServer::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(EventLoop& loop, std::vector<int> listeners, std::shared_ptr<TlsContext> tls, HttpLimits limits)
      : loop_(loop),
        limits_(limits),
        listeners_(std::move(listeners)),
        relays_(tls == nullptr && !listeners_.empty()
                    ? nullptr
                    : std::make_shared<TlsRelays>(std::move(tls), 2 * limits.connections)) {}
  ~Impl() {
    for (const int fd : listeners_) close(fd);
  }

  void Start(Handler handler, BodyScreen screen);
  void Add(AcceptedConnection client);
  void Stop();
  size_t percent_used() const { return percent_used_; }

 private:
  struct Connection {
    int fd = -1;
    Instant since;       // when its request began, or the one before was answered
    bool whole = false;  // whether the whole request is there
    bool streams = false;
    bool idle = false;  // between two requests
    std::shared_ptr<const RemotePeer> peer;
    Duration earned = absl::ZeroDuration();  // by the progress of its bodies, in addition to kMaxTime

    void RestartClock() {
      since = EventLoop::Now();
      earned = absl::ZeroDuration();
    }
    void NoteProgress(size_t bytes) { earned = ExtendedByProgress(since + earned, bytes, EventLoop::Now()) - since; }
  };
  // A request, from its first line to the end of its answer.
  struct Exchange {
    HttpRequest request;
    bool has_headers = false;
    std::optional<HttpAnswer> refusal;  // sent once the body has been discarded
    bool asked = false;
    size_t buffered_bytes = 0;
    std::optional<HttpAnswer> answer;
    MHD_Connection* suspended = nullptr;
  };
  using ExchangePtr = std::shared_ptr<Exchange>;
  struct StreamReader {
    Impl& server;
    MHD_Connection* connection;
    std::shared_ptr<HttpStream> stream;
  };
  struct BodyReader {
    Connection& connection;
    std::string body;
  };
  class Listener;
  class Pump;

  static MHD_Result OnRequest(void* self, MHD_Connection* connection, const char*, const char* method,
                              const char* version, const char* data, size_t* size, void** context);
  static void* OnFirstLine(void* self, const char* uri, MHD_Connection* connection);
  static void OnEnd(void* self, MHD_Connection* connection, void** context, MHD_RequestTerminationCode);
  static void OnConnection(void* self, MHD_Connection* connection, void**, MHD_ConnectionNotificationCode what);
  static ssize_t OnRoomInStream(void* reader, uint64_t, char* buffer, size_t size);
  static ssize_t ReadBody(void* reader, uint64_t offset, char* buffer, size_t size);
  static void OnUpgrade(void* self, MHD_Connection* connection, void* context, const char* extra, size_t extra_size,
                        MHD_socket socket, MHD_UpgradeResponseHandle* handle);

  MHD_Result Take(MHD_Connection* connection, const ExchangePtr& exchange, std::string_view data);
  void Ask(MHD_Connection* connection, const ExchangePtr& exchange);
  // See HttpRequest::hold.
  bool Hold(MHD_Connection* connection, std::function<void()> on_hang_up);
  void ReportIfHungUp(MHD_Connection* connection);
  void EndHold(MHD_Connection* connection);
  // Suspends the connection until the stream has more to send, or the socket is writable again.
  void Pause(MHD_Connection* connection, const std::shared_ptr<HttpStream>& stream);
  bool AdmitsStream() const { return streams_.size() + held_.size() < max_streams(); }
  size_t max_streams() const { return std::min(limits_.streams, limits_.connections * 3 / 4); }
  void MeasureUse();
  MHD_Result Send(MHD_Connection* connection, const HttpAnswer& answer);
  void Listen(int listener);
  void Accept(int listener);
  bool HasRoom();
  // Counts a body of this size in place of the exchange's last one. Returns false, and counts none, if there is no
  // room.
  bool Buffer(Exchange& exchange, size_t bytes);
  void Refuse(const AcceptedConnection& client);
  void Run();
  void RunSoon();
  void Look();
  size_t upgraded() const { return static_cast<size_t>(reservation_.use_count() - 1); }

  EventLoop& loop_;
  const HttpLimits limits_;
  size_t buffered_bytes_ = 0;
  std::atomic<size_t> percent_used_ = 0;
  std::vector<int> listeners_;
  std::shared_ptr<TlsRelays> relays_;                           // null for a port without TLS
  std::map<int, std::shared_ptr<const RemotePeer>> new_peers_;  // by socket, until the library announces it
  Handler handler_;
  BodyScreen screen_;
  MHD_Daemon* daemon_ = nullptr;
  int daemon_events_ = -1;
  std::map<MHD_Connection*, Connection> connections_;
  std::map<MHD_Connection*, std::shared_ptr<HttpStream>> streams_;
  std::map<MHD_Connection*, std::function<void()>> held_;  // with their `on_hang_up`
  std::vector<int> refused_;  // closed at the next look, so that their callers can read why
  const std::shared_ptr<void> reservation_ = std::make_shared<bool>();  // shared with each upgraded connection
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_HTTP_SERVER_IMPL_H_
