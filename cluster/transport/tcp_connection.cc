#include "cluster/transport/tcp_connection.h"

#include <glog/logging.h>
#include <sys/socket.h>

#include <atomic>
#include <cerrno>
#include <utility>
#include <vector>

#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_stream.h"
#include "cluster/transport/socket_options.h"

namespace troupe {
namespace {

constexpr size_t kReadBytes = 256 << 10;

class TcpConnection final : public LaneConnection,
                            public EventLoop::Watcher,
                            public std::enable_shared_from_this<TcpConnection> {
 public:
  TcpConnection(int fd, std::shared_ptr<TlsStream> tls, EventLoop& loop) : socket_(fd, std::move(tls)), loop_(loop) {}

  void Accept(std::string first_bytes) {
    peer_ = RemotePeerOf(socket_.fd(), socket_.tls());
    loop_.Watch(socket_.fd(), shared_from_this());
    if (first_bytes.empty()) return;
    // By then the listener is set, and nothing else has been read.
    const bool on_loop = EventLoop::AtEndOfRound([self = shared_from_this(), bytes = std::move(first_bytes)] {
      std::vector<LaneMessage> messages;
      const absl::Status status = self->socket_.Parse(bytes, messages);
      self->Deliver(messages, status);
    });
    CHECK(on_loop);
  }

  absl::Status Connect(const SocketAddress& address, Lane lane, const LaneMessage& first) {
    PrepareSocket(socket_.fd());
    if (connect(socket_.fd(), reinterpret_cast<const sockaddr*>(&address.storage), address.size) != 0 &&
        errno != EINPROGRESS) {
      return absl::NotFoundError(SystemCause(errno));
    }
    socket_.AddGreeting(lane);
    socket_.Add(first.kind, first.bytes);
    connecting_ = true;
    loop_.Watch(socket_.fd(), shared_from_this());
    AwaitWritable();
    return absl::OkStatus();
  }

  LaneProtocol protocol() const override { return LaneProtocol::kTcp; }
  const RemotePeer& peer() const override { return peer_; }
  void SetListener(std::weak_ptr<Listener> listener) override { listener_ = std::move(listener); }
  void LimitMessages(size_t bytes) override { socket_.LimitMessages(bytes); }
  void Add(LaneMessage::Kind kind, std::string_view bytes) override { socket_.Add(kind, bytes); }
  bool Flush() override { return socket_.Flush(); }
  void AwaitWritable() override { loop_.AwaitWritable(socket_.fd()); }
  void EndWrites() override { socket_.EndWrites(); }

  void Shutdown() override {
    if (shut_down_.exchange(true)) return;
    socket_.Shutdown();
    loop_.Post([self = shared_from_this()] { self->loop_.Unwatch(self->socket_.fd()); });
  }

  void OnReady(bool readable, bool writable) override {
    if (connecting_) return OnConnected();
    if (writable) {
      if (const auto listener = listener_.lock()) listener->OnWritable();
    }
    if (readable) Read();
  }

 private:
  void OnConnected() {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket_.fd(), SOL_SOCKET, SO_ERROR, &error, &size);
    // A peer without TLS may reset the connection after its reply, which tells more than the reset.
    if (error != 0 && !handshaking_) return End(absl::NotFoundError(SystemCause(error)));
    if (socket_.tls() != nullptr && !ContinueHandshake()) return;
    // The event may have been meant for an earlier socket with the same descriptor.
    connecting_ = !socket_.Flush();
    if (connecting_) return AwaitWritable();
    peer_ = RemotePeerOf(socket_.fd(), socket_.tls());
  }

  // Returns whether it is done.
  bool ContinueHandshake() {
    const absl::StatusOr<TlsStream::Progress> progress = socket_.tls()->Handshake();
    if (!progress.ok()) {
      End(progress.status());
      return false;
    }
    if (*progress == TlsStream::Progress::kNeedsRead) handshaking_ = true;
    if (*progress == TlsStream::Progress::kNeedsWrite) AwaitWritable();
    return *progress == TlsStream::Progress::kDone;
  }

  void Read() {
    static thread_local std::vector<char> buffer(kReadBytes);
    static thread_local std::vector<LaneMessage> messages;
    const absl::Status status = socket_.Receive(buffer, messages);
    Deliver(messages, status);
  }

  void Deliver(std::vector<LaneMessage>& messages, const absl::Status& status) {
    if (const auto listener = listener_.lock(); listener != nullptr && !messages.empty()) {
      listener->OnMessages(messages);
    }
    messages.clear();
    if (!status.ok()) End(status);
  }

  void End(const absl::Status& status) {
    loop_.Unwatch(socket_.fd());
    if (const auto listener = listener_.lock()) listener->OnEnd(status);
  }

  LaneSocket socket_;
  EventLoop& loop_;
  std::atomic<bool> shut_down_{false};
  // Only the loop's thread uses these.
  std::weak_ptr<Listener> listener_;
  RemotePeer peer_;
  bool connecting_ = false;
  bool handshaking_ = false;  // the first TLS message has been sent
};

}  // namespace

std::shared_ptr<LaneConnection> AcceptTcp(AcceptedConnection accepted, EventLoop& loop) {
  auto connection = std::make_shared<TcpConnection>(accepted.fd, std::move(accepted.tls), loop);
  connection->Accept(std::move(accepted.first_bytes));
  return connection;
}

absl::StatusOr<std::shared_ptr<LaneConnection>> DialTcp(const SocketAddress& address, const TlsContext* tls, Lane lane,
                                                        const LaneMessage& first, EventLoop& loop) {
  const int fd = socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::NotFoundError(SystemCause(errno));
  auto connection = std::make_shared<TcpConnection>(fd, tls != nullptr ? tls->Connect(fd) : nullptr, loop);
  if (absl::Status started = connection->Connect(address, lane, first); !started.ok()) return started;
  return std::shared_ptr<LaneConnection>(std::move(connection));
}

}  // namespace troupe
