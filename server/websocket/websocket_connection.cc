#include "server/websocket/websocket_connection.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/rpc/transfer_deadline.h"

namespace troupe {
namespace {

// How much a connection reads or writes before the others have their turn.
constexpr size_t kTurnBytes = 64 << 10;
constexpr size_t kMaxUnsentPongBytes = 64 << 10;
constexpr Duration kHelloTimeout = absl::Seconds(10);
constexpr Duration kHeartbeatPeriod = absl::Seconds(2);
// Browsers see no progress within a frame. So that they can tell a slow link from a frozen node, heartbeats are more
// frequent while a frame arrives, and a large frame is announced.
constexpr Duration kHeartbeatPeriodInFrame = absl::Milliseconds(250);
constexpr size_t kAnnouncedFrameBytes = 32 << 10;
constexpr Duration kPingAfter = absl::Seconds(10);
constexpr Duration kSilenceTimeout = absl::Seconds(40);
constexpr Duration kMessageTimeout = absl::Seconds(30);
constexpr Duration kWriteTimeout = absl::Seconds(30);
constexpr Duration kWriteTimeoutWhileDraining = absl::Seconds(1);
constexpr Duration kCloseTimeout = absl::Seconds(5);

CloseCode CloseCodeFor(const absl::Status& parse_error) {
  if (absl::IsDataLoss(parse_error)) return CloseCode::kInvalidData;
  return absl::IsOutOfRange(parse_error) ? CloseCode::kTooLarge : CloseCode::kProtocolError;
}

}  // namespace

WebSocketConnection::WebSocketConnection(Endpoint& endpoint, int fd, RemotePeer peer, std::function<void()> on_end)
    : endpoint_(endpoint),
      fd_(fd),
      peer_(std::move(peer)),
      on_end_(std::move(on_end)),
      input_share_(endpoint.input_budget, peer_.address) {}

void WebSocketConnection::Begin(std::string_view first_bytes) {
  endpoint_.loop.Watch(fd_, shared_from_this());
  Receive(first_bytes);
  Flush();
}

void WebSocketConnection::OnReady(bool readable, bool) {
  if (readable) {
    std::array<char, kTurnBytes> buffer;
    const ssize_t count = recv(fd_, buffer.data(), buffer.size(), 0);
    if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) return End();
    if (count > 0) Receive({buffer.data(), static_cast<size_t>(count)});
  }
  Flush();
}

void WebSocketConnection::Receive(std::string_view bytes) {
  last_input_ = EventLoop::Now();
  stats().received_bytes += bytes.size();
  const size_t unsent = framer_.output().size();
  if (!framer_.Receive(bytes)) stats().Count(WebSocketFault::kProtocol);
  if (calls_.has_value() && message_deadline_.has_value()) {
    message_deadline_ = ExtendedByProgress(*message_deadline_, bytes.size(), last_input_ + kMessageTimeout);
    calls_->caller().CountPartialRead();
  }
  if (!blocked_since_.has_value()) return;
  unsent_pong_bytes_ += framer_.output().size() - unsent;
  if (unsent_pong_bytes_ <= kMaxUnsentPongBytes) return;
  Close(WebSocketFault::kOverload, CloseCode::kPolicyViolation, "the client sends pings, but does not read");
}

void WebSocketConnection::OnMessageGrows(uint64_t size) {
  if (!message_deadline_.has_value()) message_deadline_ = last_input_ + kMessageTimeout;
  const size_t limit = authenticated() ? kMaxMessageBytes : kMaxHelloBytes;
  if (size > limit) {
    return Close(WebSocketFault::kProtocol, CloseCode::kTooLarge,
                 absl::StrCat(authenticated() ? "a frame" : "the hello", " may have at most ", limit, " bytes"));
  }
  if (size <= kTurnBytes) return;
  ReleaseInput();
  if (input_share_.Take(Held::kRequestBytes, size)) return;
  Close(WebSocketFault::kOverload, CloseCode::kTryAgainLater, "this node receives too many large frames");
}

void WebSocketConnection::ReleaseInput() {
  input_share_.Give(Held::kRequestBytes, input_share_.held(Held::kRequestBytes));
}

void WebSocketConnection::OnMessage(std::string text) {
  message_deadline_.reset();
  ReleaseInput();
  absl::StatusOr<JsonFrame> frame = ParseJsonFrame(text);
  if (!frame.ok()) {
    return Close(WebSocketFault::kProtocol, CloseCodeFor(frame.status()), std::string(frame.status().message()));
  }
  if (frame->hello_token.has_value() == authenticated()) {
    return Close(WebSocketFault::kProtocol, CloseCode::kProtocolError, "the first frame, and no other, is \"hello\"");
  }
  if (!calls_.has_value()) {
    const ClusterNames cluster = endpoint_.methods.cluster();
    if (frame->identify && !cluster.id.empty()) framer_.Send(ClusterFrame(cluster));
    return Greet(frame->hello_token.value_or(""));
  }
  if (endpoint_.loop.StoodStill()) {
    return Close(WebSocketFault::kTimeout, CloseCode::kTryAgainLater, "this node was suspended");
  }
  const absl::Status status = calls_->Receive(*std::move(frame), EventLoop::Now());
  if (status.ok()) return;
  const bool overload = absl::IsResourceExhausted(status);
  Close(overload ? WebSocketFault::kOverload : WebSocketFault::kProtocol,
        overload ? CloseCode::kPolicyViolation : CloseCode::kProtocolError, std::string(status.message()));
}

void WebSocketConnection::Greet(const std::string& token) {
  std::string authorization = token.empty() ? "" : "Bearer " + token;
  if (const absl::Status status = endpoint_.methods.Authenticate(peer_, authorization); !status.ok()) {
    framer_.Send(ReplyFrame(0, "", &status));
    return Close(WebSocketFault::kAccess, CloseCode::kPolicyViolation, "the caller was not authenticated");
  }
  framer_.Send(HelloFrame(endpoint_.node_name));
  auto wake = [&loop = endpoint_.loop, flush = FlushLater()] { loop.Post(flush); };
  calls_.emplace(endpoint_.methods,
                 std::make_shared<WebSocketCaller>(endpoint_.ledger, peer_, std::move(authorization), std::move(wake)));
}

std::function<void()> WebSocketConnection::FlushLater() {
  return [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->flush_posted_ = false;
    self->Flush();
  };
}

void WebSocketConnection::CheckDeadlines() {
  const Instant now = EventLoop::Now();
  const auto expired = [now](std::optional<Instant> since, Duration timeout) {
    return since.has_value() && now - *since > timeout;
  };
  if (expired(closing_since_, kCloseTimeout)) return End();
  if (expired(blocked_since_, draining_ ? kWriteTimeoutWhileDraining : kWriteTimeout)) {
    if (!framer_.closed()) stats().Count(WebSocketFault::kTimeout);
    return End();
  }
  if (framer_.closed()) return;
  const auto close = [this](const char* why) { Close(WebSocketFault::kTimeout, CloseCode::kPolicyViolation, why); };
  if (!authenticated() && expired(opened_, kHelloTimeout)) close("no hello came within 10 s");
  if (now > message_deadline_.value_or(Instant::Never())) close("a frame was not complete in time");
  if (expired(last_input_, kSilenceTimeout)) close("the client was silent for 40 s");
  if (calls_.has_value()) calls_->CheckDeadlines(now);
  SendHeartbeats(now);
  Flush();
}

void WebSocketConnection::SendHeartbeats(Instant now) {
  const Duration period = message_deadline_.has_value() ? kHeartbeatPeriodInFrame : kHeartbeatPeriod;
  if (!calls_.has_value() || now - last_heartbeat_ < period) return;
  last_heartbeat_ = now;
  if (framer_.output().empty()) framer_.Send("{}");
  if (now - last_ping_ < kPingAfter) return;
  last_ping_ = now;
  if (now - last_input_ >= kHeartbeatPeriod) framer_.Ping();
  // Calls are checked one by one. This frees the place of a client whose token is no longer valid.
  if (absl::IsUnauthenticated(endpoint_.methods.Authenticate(peer_, calls_->caller().authorization()))) {
    Close(WebSocketFault::kAccess, CloseCode::kPolicyViolation, "the caller's credentials are no longer valid");
  }
}

void WebSocketConnection::Drain() {
  draining_ = true;
  if (calls_.has_value()) calls_->Drain();
  Flush();
}

void WebSocketConnection::CutOff() {
  draining_ = true;
  if (calls_.has_value()) calls_->CutOff();
  Flush();
}

void WebSocketConnection::Evict() {
  Close(WebSocketFault::kOverload, CloseCode::kTryAgainLater, "this node has too many WebSocket connections");
  (void)Write();
  End();
}

void WebSocketConnection::Close(WebSocketFault fault, CloseCode code, std::string_view reason) {
  if (!framer_.closed()) stats().Count(fault);
  framer_.Close(code, reason);
}

void WebSocketConnection::Flush() {
  if (fd_ < 0) return;
  if (Write() && calls_.has_value() && !framer_.closed()) {
    for (const std::string& frame : calls_->TakeFrames(kTurnBytes, EventLoop::Now())) {
      if (frame.size() >= kAnnouncedFrameBytes) framer_.Send(absl::StrCat(R"({"next_bytes":)", frame.size(), "}"));
      framer_.Send(frame);
    }
    // Also after the last frames, whose budget the next turn releases.
    const bool more = calls_->has_output() || framer_.output().size() > kTurnBytes;
    if (Write() && more && !std::exchange(flush_posted_, true)) endpoint_.loop.Post(FlushLater());
  }
  if (fd_ < 0) return;
  if (draining_ && (!calls_.has_value() || calls_->idle()))
    framer_.Close(CloseCode::kGoingAway, "this node is stopping");
  if (calls_.has_value() && calls_->must_reconnect() && calls_->idle()) {
    framer_.Close(CloseCode::kGoingAway, "this node is cut off");
  }
  if (!framer_.closed()) return;
  calls_.reset();
  ReleaseInput();
  if (!closing_since_.has_value()) closing_since_ = EventLoop::Now();
  // To close with unread input would reset the connection, and the client could lose the last frames.
  if (Write()) shutdown(fd_, SHUT_WR);
}

bool WebSocketConnection::Write() {
  while (fd_ >= 0 && !framer_.output().empty()) {
    const ssize_t sent = send(fd_, framer_.output().data(), framer_.output().size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      stats().sent_bytes += static_cast<size_t>(sent);
      framer_.MarkWritten(static_cast<size_t>(sent));
      blocked_since_.reset();
    } else if (errno == EAGAIN) {
      if (!blocked_since_.has_value()) blocked_since_ = EventLoop::Now();
      endpoint_.loop.AwaitWritable(fd_);
      return false;
    } else if (errno != EINTR) {
      End();
    }
  }
  unsent_pong_bytes_ = 0;
  return fd_ >= 0;
}

void WebSocketConnection::End() {
  if (fd_ < 0) return;
  const auto self = shared_from_this();
  calls_.reset();
  ReleaseInput();
  endpoint_.loop.Unwatch(fd_);
  close(std::exchange(fd_, -1));
  std::exchange(on_end_, nullptr)();
}

}  // namespace troupe
