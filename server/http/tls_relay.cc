#include "server/http/tls_relay.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "cluster/transport/event_loop.h"

namespace troupe {
namespace {

bool WouldBlock(ssize_t result) { return result < 0 && (errno == EAGAIN || errno == EINTR); }

uint32_t EpollEvents(bool read, bool write) {
  return (read ? uint32_t{EPOLLIN} : 0) | (write ? uint32_t{EPOLLOUT} : 0);
}

}  // namespace

bool HasHungUp(int fd) {
  pollfd socket{.fd = fd, .events = POLLRDHUP, .revents = 0};
  return poll(&socket, 1, 0) > 0;
}

TlsRelay::TlsRelay(TlsContext* context, AcceptedConnection client, int server, std::shared_ptr<RemotePeer> peer)
    : context_(context),
      client_(client.fd),
      server_(server),
      peer_(std::move(peer)),
      tls_(std::move(client.tls)),
      state_(context == nullptr ? State::kRelaying : State::kFirstByte),
      to_server_(std::move(client.first_bytes)) {
  if (state_ == State::kFirstByte) deadline_ = EventLoop::Now() + kHandshakeTimeout;
}

TlsRelay::~TlsRelay() {
  close(client_);
  close(server_);
}

uint32_t TlsRelay::ClientEvents() const {
  if (state_ == State::kFinished) return 0;
  if (state_ == State::kHandshake) return EpollEvents(!handshake_needs_write_, handshake_needs_write_);
  if (state_ == State::kRelaying) return EpollEvents(to_server_.empty() && !client_ended_, !to_client_.empty());
  return EPOLLIN;
}

uint32_t TlsRelay::ServerEvents() const {
  return state_ == State::kRelaying ? EpollEvents(to_client_.empty(), !to_server_.empty()) : 0;
}

void TlsRelay::Step() {
  std::array<char, TlsStream::kMinReceiveBytes> buffer;
  if (state_ == State::kFirstByte) ReadFirstByte();
  if (state_ == State::kHandshake) Handshake();
  if (state_ == State::kRelaying) RelayToServer(buffer);
  if (state_ == State::kRelaying) RelayToClient(buffer);
  if (state_ == State::kClosing) DiscardInput(buffer);
}

void TlsRelay::CheckDeadlines(Instant now) {
  if (deadline_.has_value() && now >= *deadline_) return GiveUp("it timed out");
  if (state_ == State::kClosing || !Abandoned()) return;
  if (state_ != State::kRelaying) return GiveUp("it stalled, and its connection was needed for another client");
  if (!deadline_.has_value()) deadline_ = now + kCloseTimeout;
}

void TlsRelay::GiveUp(const char* cause) {
  if (state_ == State::kHandshake) context_->ReportFailedHandshake(peer_->address, absl::DeadlineExceededError(cause));
  state_ = State::kFinished;
}

void TlsRelay::ReadFirstByte() {
  char first = 0;
  const ssize_t count = recv(client_, &first, 1, MSG_PEEK);
  if (WouldBlock(count)) return;
  if (count <= 0) {
    state_ = State::kFinished;
  } else if (first == kTlsHandshakeByte) {
    tls_ = context_->Accept(client_, TlsContext::Protocol::kHttp1);
    state_ = State::kHandshake;
  } else {
    state_ = State::kRelaying;
    deadline_.reset();
  }
}

void TlsRelay::Handshake() {
  const absl::StatusOr<TlsStream::Progress> progress = tls_->Handshake();
  if (!progress.ok()) {
    context_->ReportFailedHandshake(peer_->address, progress.status());
    return BeginClosing();
  }
  handshake_needs_write_ = *progress == TlsStream::Progress::kNeedsWrite;
  if (*progress != TlsStream::Progress::kDone) return;
  peer_->tls = true;
  peer_->certificate = tls_->certificate();
  state_ = State::kRelaying;
  deadline_.reset();
}

void TlsRelay::RelayToServer(std::span<char> buffer) {
  if (to_server_.empty() && !client_ended_) {
    const ssize_t count =
        tls_ != nullptr ? tls_->Receive(buffer.data(), buffer.size()) : recv(client_, buffer.data(), buffer.size(), 0);
    if (count > 0) {
      to_server_.assign(buffer.data(), static_cast<size_t>(count));
    } else if (count == 0) {
      // The client may still wait for its answer.
      client_ended_ = true;
      shutdown(server_, SHUT_WR);
    } else if (!WouldBlock(count)) {
      state_ = State::kFinished;
    }
  }
  if (to_server_.empty()) return;
  const ssize_t sent = send(server_, to_server_.data(), to_server_.size(), MSG_NOSIGNAL);
  // If the server has stopped reading, the input is dropped, and its answer still goes out.
  if (!WouldBlock(sent)) to_server_.erase(0, sent < 0 ? to_server_.size() : static_cast<size_t>(sent));
}

void TlsRelay::RelayToClient(std::span<char> buffer) {
  if (to_client_.empty()) {
    const ssize_t count = recv(server_, buffer.data(), buffer.size(), 0);
    if (WouldBlock(count)) return;
    if (count <= 0) {
      if (tls_ != nullptr) tls_->SendClose();
      return BeginClosing();
    }
    to_client_.assign(buffer.data(), static_cast<size_t>(count));
  }
  const ssize_t sent = tls_ != nullptr ? tls_->Send(to_client_.data(), to_client_.size())
                                       : send(client_, to_client_.data(), to_client_.size(), MSG_NOSIGNAL);
  if (sent >= 0) {
    to_client_.erase(0, static_cast<size_t>(sent));
    deadline_.reset();  // a slow client gets the rest after the server has hung up
  } else if (!WouldBlock(sent)) {
    state_ = State::kFinished;
  }
}

// Closing a socket with unread input resets the connection, and the client could lose the last answer or alert.
void TlsRelay::BeginClosing() {
  shutdown(server_, SHUT_RDWR);
  shutdown(client_, SHUT_WR);
  state_ = State::kClosing;
  deadline_ = EventLoop::Now() + kCloseTimeout;
}

void TlsRelay::DiscardInput(std::span<char> buffer) {
  const ssize_t count = recv(client_, buffer.data(), buffer.size(), 0);
  if (count <= 0 && !WouldBlock(count)) state_ = State::kFinished;
}

}  // namespace troupe
