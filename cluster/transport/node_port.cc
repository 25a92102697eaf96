#include "cluster/transport/node_port.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <future>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "actor/base/log_limit.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_stream.h"
#include "cluster/transport/lane_socket.h"
#include "cluster/transport/listen.h"
#include "cluster/transport/socket_options.h"

namespace troupe {
namespace {

constexpr size_t kMaxSilent = 1024;
constexpr Duration kSilence = absl::Seconds(10);
constexpr int kAcceptsAtOnce = 64;
constexpr rlim_t kReserve = 32;
constexpr Duration kPause = absl::Milliseconds(100);

rlim_t MostDescriptors() {
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

}  // namespace

class NodePort::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(std::shared_ptr<EventLoop> loop, std::shared_ptr<TlsContext> tls, ClientProtocols protocols)
      : loop_(std::move(loop)), tls_(std::move(tls)), serves_http1_(protocols == ClientProtocols::kGrpcAndHttp1) {}
  ~Impl() {
    for (const int fd : listeners_) close(fd);
  }

  absl::Status Listen(const std::string& host_port);
  const std::string& address() const { return address_; }
  bool has_tls() const { return tls_ != nullptr; }
  void Accept(LaneHandler on_lane, ClientHandler on_client) {
    on_lane_ = std::move(on_lane);
    on_client_ = std::move(on_client);
    loop_->Post([self = shared_from_this()] {
      for (const int fd : self->listeners_) self->Watch(fd);
    });
  }
  void Close();
  Refused refused() const { return {for_descriptors_, for_silence_}; }

 private:
  class Listener;
  class Newcomer;

  void Watch(int listener);
  void AcceptAll(int listener);
  // Returns the descriptor under which a new connection goes on, or -1 if it was closed.
  int ApplyLimits(int fd);
  void Pause(int listener);

  const std::shared_ptr<EventLoop> loop_;
  const std::shared_ptr<TlsContext> tls_;
  const bool serves_http1_;
  std::string address_;
  LaneHandler on_lane_;
  ClientHandler on_client_;
  std::atomic<uint64_t> for_descriptors_{0}, for_silence_{0};
  // From Accept on only the loop's thread touches these.
  std::vector<int> listeners_;
  uint64_t accepted_ = 0;
  std::map<uint64_t, std::weak_ptr<Newcomer>> silent_;  // oldest first
  LogLimit log_;
  LogLimit tls_log_;
};

// Waits for connections.
class NodePort::Impl::Listener final : public EventLoop::Watcher {
 public:
  Listener(Impl& port, int fd) : port_(port), fd_(fd) {}
  void OnReady(bool, bool) override { port_.AcceptAll(fd_); }
  void OnStandstill() override {
    // What those who wait have said may be as old as they are.
    int fd;
    while ((fd = accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0) close(fd);
  }

 private:
  Impl& port_;
  const int fd_;
};

// A connection that has not said what it is.
class NodePort::Impl::Newcomer final : public EventLoop::Watcher {
 public:
  Newcomer(std::shared_ptr<Impl> port, int fd, uint64_t number) : port_(std::move(port)), fd_(fd), number_(number) {}
  ~Newcomer() override {
    if (fd_ >= 0) close(fd_);
  }

  void OnReady(bool, bool) override {
    if (state_ == State::kNew) DetectTls();
    if (state_ == State::kHandshaking) return ContinueHandshake();
    if (state_ == State::kRejected) return Discard();
    if (state_ == State::kReading) ReadFirstBytes();
  }

  void OnStandstill() override { End(); }

  // Closes the connection if it is still here, and reports an unfinished handshake with this cause.
  void GiveUp(const char* cause) {
    if (fd_ >= 0 && state_ == State::kHandshaking) Report(absl::DeadlineExceededError(cause));
    End();
  }

 private:
  enum class State { kNew, kHandshaking, kRejected, kReading };

  static bool WouldBlock(ssize_t result) { return result < 0 && (errno == EAGAIN || errno == EINTR); }

  static std::vector<char>& Buffer() {
    static thread_local std::vector<char> buffer(TlsStream::kMinReceiveBytes);
    return buffer;
  }

  void DetectTls() {
    char first = 0;
    if (port_->tls_ != nullptr && WouldBlock(recv(fd_, &first, 1, MSG_PEEK))) return;
    state_ = first == kTlsHandshakeByte ? State::kHandshaking : State::kReading;
    if (state_ == State::kReading) return;
    // A socket that has been reset no longer tells its address.
    address_ = RemotePeerOf(fd_, nullptr).address;
    tls_ = port_->tls_->Accept(
        fd_, port_->serves_http1_ ? TlsContext::Protocol::kHttp1OrHttp2 : TlsContext::Protocol::kHttp2);
  }

  void ContinueHandshake() {
    const absl::StatusOr<TlsStream::Progress> progress = tls_->Handshake();
    if (!progress.ok()) {
      Report(progress.status());
      // Closing with unread bytes would reset the connection, and the other side might miss the alert.
      shutdown(fd_, SHUT_WR);
      tls_ = nullptr;
      state_ = State::kRejected;
    } else if (*progress == TlsStream::Progress::kNeedsWrite) {
      port_->loop_->AwaitWritable(fd_);
    } else if (*progress == TlsStream::Progress::kDone) {
      state_ = State::kReading;
    }
  }

  void Discard() {
    const ssize_t got = recv(fd_, Buffer().data(), Buffer().size(), 0);
    if (got <= 0 && !WouldBlock(got)) End();
  }

  void ReadFirstBytes() {
    std::vector<char>& buffer = Buffer();
    const ssize_t got = tls_ != nullptr ? tls_->Receive(buffer.data(), buffer.size())
                                        : recv(fd_, buffer.data(), kLaneGreetingBytes - first_.size(), 0);
    if (WouldBlock(got)) return;
    if (got <= 0) return End();
    first_.append(buffer.data(), static_cast<size_t>(got));
    // The beginning of a greeting or preface may become one.
    const bool partial = first_.size() < kLaneGreetingBytes && LaneGreeting(Lane::kControl).starts_with(first_);
    if (partial || (port_->serves_http1_ && kHttp2PrefaceStart.starts_with(first_))) return;
    if (port_->listeners_.empty()) return End();
    if (const std::optional<Lane> lane = LaneOf(std::string_view(first_).substr(0, kLaneGreetingBytes))) {
      return port_->on_lane_({Leave(), first_.substr(kLaneGreetingBytes), std::move(tls_)}, *lane);
    }
    if (port_->tls_ == nullptr && first_[0] == kTlsHandshakeByte && port_->tls_log_.NextWithoutTimer() != 0) {
      LOG(WARNING) << RemotePeerOf(fd_, nullptr).address
                   << " tried to connect with TLS, but this node has no --tls-cert";
    }
    port_->on_client_({Leave(), std::move(first_), std::move(tls_)});
  }

  void Report(const absl::Status& cause) {
    port_->tls_->ReportFailedHandshake(address_.empty() ? "a client" : address_, cause);
  }

  void End() {
    if (fd_ >= 0) close(Leave());
  }

  int Leave() {
    port_->silent_.erase(number_);
    port_->loop_->Unwatch(fd_);
    return std::exchange(fd_, -1);
  }

  const std::shared_ptr<Impl> port_;
  int fd_;
  const uint64_t number_;
  State state_ = State::kNew;
  std::string address_;
  std::shared_ptr<TlsStream> tls_;
  std::string first_;
};

absl::Status NodePort::Impl::Listen(const std::string& host_port) {
  absl::StatusOr<ListeningSockets> taken = ListenAt(host_port);
  if (!taken.ok()) return taken.status();
  listeners_ = std::move(taken->sockets);
  address_ = std::move(taken->address);
  return absl::OkStatus();
}

void NodePort::Impl::Watch(int listener) { loop_->Watch(listener, std::make_shared<Listener>(*this, listener)); }

void NodePort::Impl::AcceptAll(int listener) {
  for (int i = 0; i < kAcceptsAtOnce; ++i) {
    const int accepted = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (accepted < 0) {
      if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) Pause(listener);
      return;
    }
    const int fd = ApplyLimits(accepted);
    if (fd < 0) continue;
    PrepareSocket(fd);
    auto newcomer = std::make_shared<Newcomer>(shared_from_this(), fd, ++accepted_);
    silent_[accepted_] = newcomer;
    loop_->PostAfter(kSilence, [weak = std::weak_ptr(newcomer)] {
      if (const auto silent = weak.lock()) silent->GiveUp("it did not finish within 10 s");
    });
    loop_->Watch(fd, std::move(newcomer));
  }
}

int NodePort::Impl::ApplyLimits(int fd) {
  static const rlim_t most = MostDescriptors();
  // The lowest free descriptor is always the next, so this is about the number in use.
  const bool too_many = static_cast<rlim_t>(fd) + kReserve >= most;
  if (!too_many && silent_.size() < kMaxSilent) return fd;
  ++(too_many ? for_descriptors_ : for_silence_);
  int lower = -1;
  if (!silent_.empty()) {
    std::shared_ptr(silent_.begin()->second)->GiveUp("it had not finished when a newer connection needed its place");
    lower = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  }
  close(fd);
  return lower;
}

// Without a pause the loop would be woken for the same connection again and again.
void NodePort::Impl::Pause(int listener) {
  LOG_IF(WARNING, log_.NextWithoutTimer() != 0) << "connections wait: " << std::strerror(errno);
  loop_->Unwatch(listener);
  loop_->PostAfter(kPause, [self = shared_from_this(), listener] {
    if (!self->listeners_.empty()) self->Watch(listener);
  });
}

void NodePort::Impl::Close() {
  std::promise<void> closed;
  loop_->Post([this, &closed] {
    for (const int fd : std::exchange(listeners_, {})) {
      loop_->Unwatch(fd);
      close(fd);
    }
    closed.set_value();
  });
  closed.get_future().wait();
}

NodePort::NodePort(std::shared_ptr<EventLoop> loop) : NodePort(std::move(loop), nullptr) {}
NodePort::NodePort(std::shared_ptr<EventLoop> loop, std::shared_ptr<TlsContext> tls, ClientProtocols protocols)
    : impl_(std::make_shared<Impl>(std::move(loop), std::move(tls), protocols)) {}
NodePort::~NodePort() = default;

absl::Status NodePort::Listen(const std::string& host_port) { return impl_->Listen(host_port); }
const std::string& NodePort::address() const { return impl_->address(); }
void NodePort::Accept(TakeLane take_lane, TakeOther take_other) {
  CHECK(!impl_->has_tls()) << "a port with TLS needs AcceptConnections";
  impl_->Accept(
      [take = std::move(take_lane)](AcceptedConnection peer, Lane lane) { take(peer.fd, lane); },
      [take = std::move(take_other)](AcceptedConnection client) { take(client.fd, std::move(client.first_bytes)); });
}
void NodePort::AcceptConnections(LaneHandler on_lane, ClientHandler on_client) {
  impl_->Accept(std::move(on_lane), std::move(on_client));
}
NodePort::Refused NodePort::refused() const { return impl_->refused(); }
void NodePort::Close() { impl_->Close(); }

}  // namespace troupe
