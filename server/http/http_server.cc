#include "server/http/http_server.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <microhttpd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cluster/transport/listen.h"
#include "cluster/transport/socket_options.h"
#include "server/http/http_server_impl.h"
#include "server/http/request_head.h"
#include "server/http/tls_relays.h"

namespace troupe {
namespace {

constexpr Duration kLook = absl::Seconds(1);
constexpr Duration kSilence = absl::Seconds(5);
constexpr int kAcceptsAtOnce = 64;
constexpr size_t kMaxRefused = 256;
constexpr uint64_t kMostDroppedBytes = 64 << 20;
// Probes and small calls work while large bodies fill the buffers.
constexpr size_t kUncountedBodyBytes = 4 << 10;
constexpr size_t kStreamBufferBytes = 16 << 10;
// A larger body is sent in parts, which show a slow client's progress.
constexpr size_t kBodyPartBytes = 64 << 10;
// Room for a request's first line and headers: a key has up to 4 KiB, and each byte may take three.
constexpr size_t kHeaderBytes = 48 << 10;

// What a caller gets who is one too many. The library has no part in this.
std::string Full() {
  const std::string why = "this node has too many HTTP connections already; try again soon\n";
  return absl::StrCat("HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nConnection: close\r\n",
                      "Content-Type: text/plain\r\nContent-Length: ", why.size(), "\r\n\r\n", why);
}

HttpAnswer BuffersFull() {
  return {503, "this node's HTTP buffers are full; try again soon\n", {{"Retry-After", "1"}}};
}

HttpAnswer ResponseDropped() {
  return {502, "the request was handled, but its response was dropped because this node's HTTP buffers are full\n"};
}

// HTTP gets a quarter of the file descriptors. A connection with a TLS relay takes three.
size_t AffordableConnections(bool relayed) {
  rlimit descriptors{};
  if (getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return HttpLimits().connections;
  return std::max<size_t>(HttpLimits().connections, descriptors.rlim_cur / 4 / (relayed ? 3 : 1));
}

}  // namespace

std::string HttpRequest::Header(const std::string& lower_case) const {
  const auto found = headers.find(lower_case);
  return found == headers.end() ? "" : found->second;
}

std::string HttpRequest::Query(const std::string& name) const {
  const auto found = query.find(name);
  return found == query.end() ? "" : found->second;
}

bool HttpRequest::HasParameter(const std::string& name, const std::string& value) const {
  const auto matches = [&](const auto& parameter) { return parameter.first == name && parameter.second == value; };
  return std::ranges::any_of(query, matches) || std::ranges::any_of(repeated_parameters, matches);
}

std::string Unescaped(std::string_view text) {
  std::string bytes(text);
  bytes.resize(MHD_http_unescape(bytes.data()));
  return bytes;
}

// Waits for connections.
class HttpServer::Impl::Listener final : public EventLoop::Watcher {
 public:
  Listener(Impl& server, int fd) : server_(server), fd_(fd) {}
  void OnReady(bool, bool) override { server_.Accept(fd_); }

 private:
  Impl& server_;
  const int fd_;
};

// Lets libmicrohttpd work when one of its sockets is ready.
class HttpServer::Impl::Pump final : public EventLoop::Watcher {
 public:
  explicit Pump(Impl& server) : server_(server) {}
  void OnReady(bool, bool) override { server_.Run(); }

 private:
  Impl& server_;
};

void HttpServer::Impl::Start(Handler handler, BodyScreen screen) {
  handler_ = std::move(handler);
  screen_ = std::move(screen);
  daemon_ =
      MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE, 0,
                       nullptr, nullptr, &Impl::OnRequest, this, MHD_OPTION_CONNECTION_LIMIT,
                       static_cast<unsigned>(limits_.connections), MHD_OPTION_CONNECTION_MEMORY_LIMIT, kHeaderBytes,
                       MHD_OPTION_URI_LOG_CALLBACK, &Impl::OnFirstLine, this, MHD_OPTION_NOTIFY_COMPLETED, &Impl::OnEnd,
                       this, MHD_OPTION_NOTIFY_CONNECTION, &Impl::OnConnection, this, MHD_OPTION_END);
  if (daemon_ == nullptr) {
    LOG(WARNING) << "the HTTP server does not start: too few file descriptors or too little memory";
    return;
  }
  daemon_events_ = MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
  loop_.Watch(daemon_events_, std::make_shared<Pump>(*this));
  if (relays_ != nullptr) loop_.Watch(relays_->fd(), relays_);
  for (const int fd : listeners_) Listen(fd);
  Look();
}

void HttpServer::Impl::Listen(int listener) {
  loop_.Unwatch(listener);
  loop_.Watch(listener, std::make_shared<Listener>(*this, listener));
}

void HttpServer::Impl::Stop() {
  for (const int fd : std::exchange(listeners_, {})) {
    loop_.Unwatch(fd);
    close(fd);
  }
  for (const int fd : std::exchange(refused_, {})) close(fd);
  if (relays_ != nullptr && upgraded() == 0) loop_.Unwatch(std::exchange(relays_, nullptr)->fd());
  if (daemon_ == nullptr) return;
  loop_.Unwatch(daemon_events_);
  // A connection that is suspended cannot be ended.
  for (auto& [connection, stream] : streams_) {
    stream->gone_ = true;
    stream->go_on_ = nullptr;
  }
  for (auto& [connection, about] : connections_) {
    const MHD_ConnectionInfo* suspended = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_SUSPENDED);
    if (suspended != nullptr && suspended->suspended == MHD_YES) MHD_resume_connection(connection);
  }
  MHD_stop_daemon(std::exchange(daemon_, nullptr));
}

// libmicrohttpd says itself whether it has more to do at once, as after a connection has been resumed.
void HttpServer::Impl::Run() {
  if (daemon_ == nullptr) return;
  MHD_run(daemon_);
  MHD_UNSIGNED_LONG_LONG wait = 0;
  if (MHD_get_timeout(daemon_, &wait) == MHD_YES && wait == 0) RunSoon();
}

void HttpServer::Impl::RunSoon() {
  loop_.Post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Run();
  });
}

void HttpServer::Impl::MeasureUse() {
  const auto percent = [](size_t used, size_t limit) { return 100 * used / std::max<size_t>(limit, 1); };
  const size_t busy = std::ranges::count_if(connections_, [](const auto& each) { return !each.second.idle; });
  percent_used_ = std::max({percent(busy, limits_.connections), percent(streams_.size() + held_.size(), max_streams()),
                            percent(buffered_bytes_, limits_.buffered_bytes)});
}

void HttpServer::Impl::Look() {
  for (const int fd : std::exchange(refused_, {})) close(fd);
  for (const int fd : listeners_) Listen(fd);  // one of them may have paused
  const Instant now = EventLoop::Now();
  for (const auto& [connection, about] : connections_) {
    const auto stream = streams_.find(connection);
    // The library does not watch the socket of a stream that has nothing to send.
    if (stream != streams_.end() && HasHungUp(about.fd)) stream->second->End();
    const bool left_behind = stream != streams_.end() && stream->second->gone_;
    // The library waits for the rest of a body, also from a caller who is gone. After this it finds the connection
    // ended.
    const bool cut_off = !about.whole && HasHungUp(about.fd);
    ReportIfHungUp(connection);
    const bool late = !about.streams && !held_.contains(connection) && now - about.since > kMaxTime + about.earned;
    if (cut_off || left_behind || late) shutdown(about.fd, SHUT_RDWR);
  }
  if (relays_ != nullptr) relays_->CheckDeadlines();
  Run();
  MeasureUse();
  loop_.PostAfter(kLook, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self != nullptr && (self->daemon_ != nullptr || self->relays_ != nullptr)) self->Look();
  });
}

void HttpServer::Impl::Accept(int listener) {
  for (int i = 0; i < kAcceptsAtOnce; ++i) {
    const int fd = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
      // Without a pause the loop would be woken for the same connection again and again.
      if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) loop_.Unwatch(listener);
      return;
    }
    PrepareSocket(fd);
    Add({.fd = fd});
  }
}

void HttpServer::Impl::Add(AcceptedConnection client) {
  sockaddr_storage from{};
  socklen_t size = sizeof from;
  if (daemon_ == nullptr || getpeername(client.fd, reinterpret_cast<sockaddr*>(&from), &size) != 0) {
    close(client.fd);
    return;
  }
  if (!HasRoom()) return Refuse(client);
  const auto peer = std::make_shared<RemotePeer>(RemotePeerOf(client.fd, client.tls.get()));
  // The library has a connection from its first moment, so its limits also cover handshakes.
  const int served = relays_ == nullptr ? client.fd : relays_->Add(std::move(client), peer, upgraded());
  if (served < 0) return;
  new_peers_[served] = peer;
  // A socket that the library does not take is closed by it.
  (void)MHD_add_connection(daemon_, served, reinterpret_cast<sockaddr*>(&from), size);
  Run();
}

bool HttpServer::Impl::HasRoom() {
  // The library reports the end of a response, and the start of the next request, only when it runs again.
  if (connections_.size() >= limits_.connections) Run();
  if (connections_.size() < limits_.connections) return true;
  const Instant now = EventLoop::Now();
  const Connection* oldest = nullptr;
  for (const auto& [connection, about] : connections_) {
    const bool gives_way = about.idle || (!about.whole && now - about.since >= kSilence);
    if (gives_way && (oldest == nullptr || about.since < oldest->since)) oldest = &about;
  }
  if (oldest == nullptr) return false;
  shutdown(oldest->fd, SHUT_RDWR);
  MHD_run(daemon_);
  return connections_.size() < limits_.connections;
}

bool HttpServer::Impl::Buffer(Exchange& exchange, size_t bytes) {
  buffered_bytes_ -= std::exchange(exchange.buffered_bytes, 0);
  if (bytes <= kUncountedBodyBytes) return true;
  if (buffered_bytes_ >= limits_.buffered_bytes) return false;
  exchange.buffered_bytes = bytes;
  buffered_bytes_ += bytes;
  return true;
}

void HttpServer::Impl::Refuse(const AcceptedConnection& client) {
  static const std::string* const full = new std::string(Full());
  const int fd = client.fd;
  if (client.tls != nullptr) {
    client.tls->Send(full->data(), full->size());
  } else {
    (void)!send(fd, full->data(), full->size(), MSG_NOSIGNAL);
  }
  shutdown(fd, SHUT_WR);
  if (refused_.size() < kMaxRefused) {
    refused_.push_back(fd);
  } else {
    close(fd);
  }
}

void HttpServer::Impl::OnConnection(void* self, MHD_Connection* connection, void**,
                                    MHD_ConnectionNotificationCode what) {
  auto& server = *static_cast<Impl*>(self);
  if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
    server.connections_.erase(connection);
    return;
  }
  const int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
  const auto peer = server.new_peers_.extract(fd);
  CHECK(!peer.empty());
  server.connections_[connection] = {.fd = fd, .since = EventLoop::Now(), .peer = peer.mapped()};
}

void* HttpServer::Impl::OnFirstLine(void* self, const char* uri, MHD_Connection* connection) {
  Connection& about = static_cast<Impl*>(self)->connections_[connection];
  about.RestartClock();
  about.idle = false;
  auto exchange = std::make_shared<Exchange>();
  const std::string_view whole(uri);
  exchange->request.path = whole.substr(0, whole.find('?'));
  exchange->request.peer = *about.peer;
  return new ExchangePtr(std::move(exchange));
}

void HttpServer::Impl::OnEnd(void* self, MHD_Connection* connection, void** context, MHD_RequestTerminationCode) {
  auto& server = *static_cast<Impl*>(self);
  if (const auto about = server.connections_.find(connection); about != server.connections_.end()) {
    server.loop_.Unwatch(about->second.fd);
    server.held_.erase(connection);
    about->second.RestartClock();
    about->second.whole = about->second.streams = false;
    about->second.idle = true;
  }
  if (const auto stream = server.streams_.extract(connection); !stream.empty()) {
    stream.mapped()->gone_ = true;
    stream.mapped()->go_on_ = nullptr;
  }
  auto* const exchange = static_cast<ExchangePtr*>(std::exchange(*context, nullptr));
  if (exchange == nullptr) return;
  (**exchange).suspended = nullptr;
  server.Buffer(**exchange, 0);
  delete exchange;
}

MHD_Result HttpServer::Impl::OnRequest(void* self, MHD_Connection* connection, const char*, const char* method,
                                       const char* version, const char* data, size_t* size, void** context) {
  // A copy, since the end of the request may come in between.
  const ExchangePtr exchange = *static_cast<ExchangePtr*>(*context);
  exchange->request.method = method;
  exchange->request.accepts_chunks = std::string_view(version) != MHD_HTTP_VERSION_1_0;
  return static_cast<Impl*>(self)->Take(connection, exchange, {data, std::exchange(*size, 0)});
}

// Called when the headers are there, for each part of the body, at its end, and when the answer is there.
MHD_Result HttpServer::Impl::Take(MHD_Connection* connection, const ExchangePtr& exchange, std::string_view data) {
  const HttpAnswer too_large{413, absl::StrCat("a request has at most ", limits_.body_bytes, " bytes\n")};
  HttpRequest& request = exchange->request;
  if (!std::exchange(exchange->has_headers, true)) {
    if (const std::optional<HttpAnswer> refusal = ReadRequestHead(connection, request)) {
      return Send(connection, *refusal);
    }
    // Whoever does not ask first sends the body in any case, and would not read the answer before its end.
    uint64_t length = 0;
    const bool given = absl::SimpleAtoi(request.Header("content-length"), &length);
    const bool asks = !request.Header("expect").empty() || length > kMostDroppedBytes;
    const bool has_body = length > 0 || request.headers.contains("transfer-encoding");
    if (has_body && screen_ != nullptr) exchange->refusal = screen_(request);
    if (!exchange->refusal.has_value() && given && length > limits_.body_bytes) exchange->refusal = too_large;
    return asks && exchange->refusal.has_value() ? Send(connection, *exchange->refusal) : MHD_YES;
  }
  if (!data.empty()) {
    // The rest is read and dropped.
    if (exchange->refusal.has_value()) return MHD_YES;
    const size_t bytes = request.body.size() + data.size();
    if (bytes <= limits_.body_bytes && Buffer(*exchange, bytes)) {
      request.body.append(data);
      connections_[connection].NoteProgress(data.size());
      return MHD_YES;
    }
    exchange->refusal = bytes > limits_.body_bytes ? too_large : BuffersFull();
    Buffer(*exchange, 0);
    std::string().swap(request.body);
    return MHD_YES;
  }
  if (exchange->refusal.has_value()) return Send(connection, *exchange->refusal);
  if (exchange->answer.has_value()) {
    const MHD_Result queued = Send(connection, *exchange->answer);
    std::string().swap(exchange->answer->body);  // the library has a copy
    return queued;
  }
  if (!std::exchange(exchange->asked, true)) Ask(connection, exchange);
  return MHD_YES;
}

void HttpServer::Impl::Ask(MHD_Connection* connection, const ExchangePtr& exchange) {
  connections_[connection].whole = true;
  MHD_suspend_connection(connection);
  exchange->suspended = connection;
  // From here on, the handler limits what it keeps.
  Buffer(*exchange, 0);
  const bool reads = exchange->request.Reads();
  exchange->request.hold = std::bind_front(&Impl::Hold, this, connection);
  handler_(std::move(exchange->request), [weak = weak_from_this(), exchange, reads](std::function<HttpAnswer()> make) {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->loop_.Post([self, exchange, reads, make = std::move(make)] {
      if (exchange->suspended == nullptr) return;  // the connection has ended
      self->EndHold(exchange->suspended);
      exchange->answer = make();
      if (!self->Buffer(*exchange, exchange->answer->body.size()))
        exchange->answer.emplace(reads ? BuffersFull() : ResponseDropped());
      MHD_resume_connection(std::exchange(exchange->suspended, nullptr));
      self->Run();
    });
  });
}

ssize_t HttpServer::Impl::ReadBody(void* reader, uint64_t offset, char* buffer, size_t size) {
  const auto& [connection, body] = *static_cast<BodyReader*>(reader);
  const size_t count = body.copy(buffer, size, offset);
  connection.NoteProgress(count);
  return static_cast<ssize_t>(count);
}

// The library gets its descriptor back at once, and frees the connection's place. It does not shut the socket down.
void HttpServer::Impl::OnUpgrade(void* self, MHD_Connection*, void* context, const char* extra, size_t extra_size,
                                 MHD_socket socket, MHD_UpgradeResponseHandle* handle) {
  auto& server = *static_cast<Impl*>(self);
  const std::optional<HttpAnswer>& answer = (**static_cast<ExchangePtr*>(context)).answer;
  const int fd = answer.has_value() ? fcntl(socket, F_DUPFD_CLOEXEC, 0) : -1;
  if (fd >= 0) answer->upgrade({fd, std::string(std::string_view(extra, extra_size)), server.reservation_});
  MHD_upgrade_action(handle, MHD_UPGRADE_ACTION_CLOSE);
  server.RunSoon();
}

MHD_Result HttpServer::Impl::Send(MHD_Connection* connection, const HttpAnswer& answer) {
  if (answer.stream != nullptr && !AdmitsStream()) {
    answer.stream->End();
    return Send(connection, {503, "too many listen to this node already; try again soon\n", {{"Retry-After", "1"}}});
  }
  MHD_Response* response = nullptr;
  if (answer.upgrade != nullptr) {
    response = MHD_create_response_for_upgrade(&Impl::OnUpgrade, this);
  } else if (answer.stream == nullptr && answer.body.size() > kBodyPartBytes) {
    response = MHD_create_response_from_callback(answer.body.size(), kBodyPartBytes, &Impl::ReadBody,
                                                 new BodyReader{connections_[connection], answer.body},
                                                 [](void* reader) { delete static_cast<BodyReader*>(reader); });
  } else if (answer.stream == nullptr) {
    // The library copies the text, in spite of the type of its argument.
    response = MHD_create_response_from_buffer(answer.body.size(), const_cast<char*>(answer.body.data()),
                                               MHD_RESPMEM_MUST_COPY);
  } else {
    streams_[connection] = answer.stream;
    connections_[connection].streams = true;
    response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, kStreamBufferBytes, &Impl::OnRoomInStream,
                                                 new StreamReader{*this, connection, answer.stream},
                                                 [](void* reader) { delete static_cast<StreamReader*>(reader); });
  }
  if (response == nullptr) return MHD_NO;
  for (const auto& [name, value] : answer.headers) MHD_add_response_header(response, name.c_str(), value.c_str());
  // Clients that retry on their connections must not keep probes out.
  const bool crowded = connections_.size() > limits_.connections - limits_.connections / 16;
  const bool drops_input = answer.stream != nullptr && answer.stream->chunks_ == HttpStream::Chunks::kOwn;
  if ((crowded && answer.upgrade == nullptr) || drops_input) MHD_add_response_header(response, "Connection", "close");
  const MHD_Result queued = MHD_queue_response(connection, static_cast<unsigned>(answer.code), response);
  MHD_destroy_response(response);
  return queued;
}

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Listen(const std::string& host_port,
                                                               std::shared_ptr<TlsContext> tls, HttpLimits limits) {
  limits.connections = std::min(limits.connections, AffordableConnections(tls != nullptr));
  absl::StatusOr<ListeningSockets> taken = ListenAt(host_port);
  if (!taken.ok()) return taken.status();
  std::unique_ptr<HttpServer> server(new HttpServer(std::move(taken->address), limits.connections));
  server->impl_ = std::make_shared<Impl>(server->loop_, std::move(taken->sockets), std::move(tls), limits);
  return server;
}

std::unique_ptr<HttpServer> HttpServer::WithoutPort(HttpLimits limits) {
  limits.connections = std::min(limits.connections, AffordableConnections(/*relayed=*/true));
  std::unique_ptr<HttpServer> server(new HttpServer("", limits.connections));
  server->impl_ = std::make_shared<Impl>(server->loop_, std::vector<int>(), nullptr, limits);
  return server;
}

size_t HttpServer::percent_used() const { return impl_->percent_used(); }

void HttpServer::Adopt(AcceptedConnection connection) {
  loop_.Post([impl = impl_, connection = std::move(connection)]() mutable { impl->Add(std::move(connection)); });
}

void HttpServer::Serve(Handler handler, BodyScreen screen) {
  loop_.Post([impl = impl_, handler = std::move(handler), screen = std::move(screen)]() mutable {
    impl->Start(std::move(handler), std::move(screen));
  });
}

void HttpServer::Stop() {
  std::promise<void> stopped;
  loop_.Post([this, &stopped] {
    impl_->Stop();
    stopped.set_value();
  });
  stopped.get_future().wait();
}

HttpServer::~HttpServer() {
  Stop();
  loop_.Stop();
}

}  // namespace troupe
