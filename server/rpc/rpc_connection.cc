// The socket, the loop and the lock of a connection. Its calls are in rpc_calls.cc.
#include "server/rpc/rpc_connection.h"

#include <glog/logging.h>
#include <nghttp2/nghttp2.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>

#include "cluster/tls/tls_stream.h"
#include "proto/rpc_status.h"
#include "server/rpc/reconnect_rounds.h"
#include "server/rpc/rpc_calls.h"

namespace troupe {
namespace {

constexpr size_t kReadBytes = 256 << 10;
// As much of the answers is made ready at once; the rest waits in the calls.
constexpr size_t kOutBytes = 256 << 10;
// An idle client keeps no larger buffer.
constexpr size_t kKeptOutBytes = 32 << 10;
// What a caller may send ahead, on one call and on all.
constexpr int32_t kWindowBytes = 1 << 20;
constexpr int32_t kConnectionWindowBytes = 8 << 20;
// A few compressed bytes can cost milliseconds. After inflating this much, a connection lets the others use the loop.
constexpr size_t kInflatedAtOnce = 1 << 20;
constexpr Duration kLookAgain = absl::Milliseconds(200);
// For a connection with many waiting calls, since each look visits them all.
constexpr Duration kLookAgainAtManyWaits = absl::Seconds(1);
constexpr Duration kProgressInterval = absl::Milliseconds(100);
// Limits the handshakes of a client whose calls fail at once.
constexpr Duration kMinAgeForReconnect = absl::Milliseconds(100);
constexpr size_t kExtraStreamsStep = 64;
// A graceful stop does not wait for a subscriber whose socket has taken nothing for this long.
constexpr Duration kSubscriberStall = absl::Milliseconds(500);

}  // namespace

RpcConnection::RpcConnection(int fd, std::shared_ptr<TlsStream> tls, RpcServer& server, std::shared_ptr<EventLoop> loop)
    : fd_(fd),
      tls_(std::move(tls)),
      peer_(RemotePeerOf(fd, tls_.get())),
      server_(server),
      loop_(std::move(loop)),
      server_budget_(server.budget_),
      server_operators_(server.operators_),
      server_health_(server.health_),
      server_waits_(server.waits_),
      budget_(*server_budget_, peer_.address),
      operators_(*server_operators_, peer_.address),
      health_(*server_health_, peer_.address),
      waits_(*server_waits_, peer_.address),
      progress_(EventLoop::Now()) {}

RpcConnection::~RpcConnection() {
  slow_reader_.reset();
  close(fd_);
}

void RpcConnection::Begin(const std::string& first_bytes) {
  static nghttp2_session_callbacks* const callbacks = Callbacks::Make();
  {
    MutexLock lock(mutex_);
    nghttp2_option* option = nullptr;
    CHECK_EQ(nghttp2_option_new(&option), 0);
    // Streams that are closed are of no use here.
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_no_http_messaging(option, server_.any_authority_ ? 1 : 0);
    // nghttp2 would end the connection after 1,000 cancelled calls, which a client that closes watches soon reaches.
    constexpr uint64_t kCancelsAtOnce = 100'000, kCancelsPerSecond = 10'000;
    nghttp2_option_set_stream_reset_rate_limit(option, kCancelsAtOnce, kCancelsPerSecond);
    CHECK_EQ(nghttp2_session_server_new2(&session_, callbacks, this, option), 0);
    nghttp2_option_del(option);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, static_cast<uint32_t>(OrdinaryStreams())},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<uint32_t>(server_.limits_.metadata_bytes)}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
  }
  loop_->Watch(fd_, shared_from_this());
  if (!TakeIn(first_bytes)) End();
}

size_t RpcConnection::OrdinaryStreams() const {
  return CallBudget::MostOfOne(server_.limits_.held[static_cast<size_t>(Held::kCalls)]);
}

void RpcConnection::RaiseStreamLimit() {
  const size_t waiting = waits_.held(Held::kWatches) + waits_.held(Held::kCalls);
  if (waiting < extra_streams_ + kExtraStreamsStep) return;
  extra_streams_ = waiting;
  const nghttp2_settings_entry limit{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                                     static_cast<uint32_t>(OrdinaryStreams() + extra_streams_)};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &limit, 1);
}

void RpcConnection::OnReady(bool readable, bool writable) {
  if (writable) {
    MutexLock lock(mutex_);
    blocked_ = false;
    if (session_ != nullptr && !Flush()) readable = true;  // the end shows when it is read
  }
  if (!readable || yielded_) return;
  static thread_local std::vector<char> buffer(kReadBytes);
  const ssize_t got =
      tls_ != nullptr ? tls_->Receive(buffer.data(), buffer.size()) : recv(fd_, buffer.data(), buffer.size(), 0);
  if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return;
  if (got <= 0 || !TakeIn(std::string_view(buffer.data(), static_cast<size_t>(got)))) End();
}

bool RpcConnection::TakeIn(std::string_view bytes) {
  passed_.clear();
  const bool makes_sense = guard_.Pass(bytes, passed_);
  {
    MutexLock lock(mutex_);
    if (session_ == nullptr || !makes_sense) return false;
    taking_in_ = true;
    if (nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(passed_.data()), passed_.size()) < 0) {
      (void)Flush();  // the reason, for the caller
      return false;
    }
  }
  return CallHandlers();
}

void RpcConnection::HandToStream(const Message& message) {
  std::shared_ptr<RpcStream> stream;
  {
    MutexLock lock(mutex_);
    if (message.call->has_gone) return;
    stream = message.call->stream;
  }
  if (stream == nullptr) {
    stream = message.method->open(message.call);
    MutexLock lock(mutex_);
    if (message.call->has_gone) return;
    message.call->stream = stream;
  }
  if (message.kind == Message::Kind::kData) stream->Take(message.bytes);
  if (message.kind == Message::Kind::kEnd) stream->CallerEnded();
  if (message.kind == Message::Kind::kDrain) stream->Drain();
}

void RpcConnection::Deliver(const Message& message) {
  if (message.call->undecodable) return;
  if (message.method->kind == RpcMethod::Kind::kStream) {
    HandToStream(message);
  } else if (message.kind == Message::Kind::kEnd) {
    message.call->Finish(absl::OkStatus(), nullptr);
  } else if (message.kind == Message::Kind::kDrain) {
    message.call->Finish(absl::UnavailableError("this node is stopping"), nullptr);
  } else {
    message.method->handle(message.call, message.bytes);
  }
}

size_t RpcConnection::DecompressAndDeliver(Message& message) {
  Call& call = *message.call;
  if (call.undecodable) return 0;
  absl::StatusOr<std::string> plain = call.Decompress(message.bytes);
  if (!plain.ok()) {
    call.undecodable = true;
    const absl::Status& too_large = message.method->request_too_large;
    if (absl::IsInvalidArgument(plain.status()) && !too_large.ok()) plain = too_large;
    // A stream may have acted on earlier messages.
    const bool is_stream = message.method->kind == RpcMethod::Kind::kStream;
    call.Finish(is_stream ? plain.status() : AsRefusal(plain.status()), nullptr);
    return server_.limits_.message_bytes;
  }
  const size_t compressed_size = message.bytes.size();
  message.bytes = *std::move(plain);
  Deliver(message);
  if (message.method->kind == RpcMethod::Kind::kStream)
    call.ReleaseRequestBytes(compressed_size + message.bytes.size());
  return message.bytes.size();
}

bool RpcConnection::CallHandlers() {
  size_t inflated = 0;
  while (true) {
    std::vector<Message> messages;
    {
      MutexLock lock(mutex_);
      messages.swap(messages_);
      taking_in_ = !messages.empty();
      if (!taking_in_) return session_ != nullptr && Flush();
    }
    for (auto next = messages.begin(); next != messages.end(); ++next) {
      Message& message = *next;
      const bool frozen = loop_->StoodStill();
      const std::shared_ptr<EventLoop>& peer_loop = message.method->peer_loop;
      const bool moves = message.kind == Message::Kind::kOpen && peer_loop != loop_;
      if (frozen || moves || inflated >= kInflatedAtOnce) {
        MutexLock lock(mutex_);
        // They are delivered later, or the end of the connection counts them as answered.
        messages_.insert(messages_.begin(), std::move_iterator(next), std::move_iterator(messages.end()));
        if (frozen || !Flush()) return false;
        if (moves) {
          MoveTo(peer_loop);
        } else if (!std::exchange(yielded_, true)) {
          RunOnLoop(&RpcConnection::ResumeHandlers);
        }
        return true;
      }
      if (message.compressed) {
        inflated += DecompressAndDeliver(message);
      } else {
        Deliver(message);
      }
    }
  }
}

void RpcConnection::CallHandlersOrEnd() {
  if (!CallHandlers()) End();
}

void RpcConnection::ResumeHandlers() {
  yielded_ = false;
  CallHandlersOrEnd();
}

void RpcConnection::MoveTo(std::shared_ptr<EventLoop> loop) {
  loop_->Unwatch(fd_);
  loop_ = std::move(loop);
  loop_->Post([self = shared_from_this()] {
    {
      MutexLock lock(self->mutex_);
      self->loop_->Watch(self->fd_, self);
      if (self->blocked_) self->loop_->AwaitWritable(self->fd_);
    }
    self->CallHandlersOrEnd();
  });
}

void RpcConnection::RunOnLoop(void (RpcConnection::*function)(), Duration delay) {
  EventLoop::Task task = [weak = weak_from_this(), function, loop = loop_.get()] {
    const std::shared_ptr<RpcConnection> self = weak.lock();
    if (self == nullptr) return;
    {
      MutexLock lock(self->mutex_);
      if (self->loop_.get() != loop) return self->RunOnLoop(function);
    }
    (*self.*function)();
  };
  if (delay == absl::ZeroDuration()) return loop_->Post(std::move(task));
  loop_->PostAfter(delay, std::move(task));
}

bool RpcConnection::Flush() {
  while (!blocked_) {
    while (out_.size() < kOutBytes) {
      const uint8_t* data = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_, &data);
      if (size < 0) return false;
      if (size == 0) break;
      out_.append(reinterpret_cast<const char*>(data), static_cast<size_t>(size));
    }
    if (out_.empty()) break;
    if (!SendOut()) return false;
  }
  if (out_.empty() && out_.capacity() > kKeptOutBytes && peer_stream_ == nullptr) out_.shrink_to_fit();
  // After a graceful stop the client closes first. Otherwise its next frame would cause a reset, and with that an error
  // before it has read its last responses. RpcServer::Close bounds the wait.
  return blocked_ || goaway_.finished() || nghttp2_session_want_read(session_) != 0 ||
         nghttp2_session_want_write(session_) != 0;
}

bool RpcConnection::SendOut() {
  while (sent_ < out_.size()) {
    const char* data = out_.data() + sent_;
    const size_t size = out_.size() - sent_;
    const ssize_t sent = tls_ != nullptr ? tls_->Send(data, size) : send(fd_, data, size, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0 && errno != EAGAIN && errno != EWOULDBLOCK) return false;
    if (sent < 0) {
      blocked_ = true;
      WatchSoon();
      loop_->AwaitWritable(fd_);
      return true;
    }
    sent_ += static_cast<size_t>(sent);
    progress_ = EventLoop::Now();
  }
  out_.clear();
  sent_ = 0;
  return true;
}

void RpcConnection::EndOfTurn() {
  MutexLock lock(mutex_);
  if (session_ == nullptr || taking_in_) return;
  if (!Flush()) shutdown(fd_, SHUT_RDWR);  // the loop's thread finds the end
}

void RpcConnection::FlushAnswer() {
  if (session_ == nullptr || taking_in_ || CallAtEndOfTurn(shared_from_this())) return;
  if (!Flush()) shutdown(fd_, SHUT_RDWR);  // the loop's thread finds the end
}

void RpcConnection::WatchSoon() {
  if (std::exchange(watched_, true)) return;
  const bool many_waits = waits_.held(Held::kWatches) >= kExtraStreamsStep;
  RunOnLoop(&RpcConnection::LookForStandstill, many_waits ? kLookAgainAtManyWaits : kLookAgain);
}

void RpcConnection::LookForStandstill() {
  bool stands_still = false;
  {
    MutexLock lock(mutex_);
    watched_ = false;
    if (session_ == nullptr) return;
    const Instant now = EventLoop::Now();
    for (const auto& [id, call] : calls_) {
      Callbacks::LookAt(*call, now);
    }
    Callbacks::BeginReads(*this);  // other connections may have left room
    // A socket is reported as writable only when a third of its buffer is free, which a slow client takes long for.
    blocked_ = false;
    stands_still = !Flush() || IsStalled(now);
    const auto slow = [](const auto& entry) { return entry.second->AllowsSlowReader(); };
    if (slow_reader_ && !blocked_ && std::ranges::none_of(calls_, slow) && !slow_reader_->HasUnsentBytes()) {
      slow_reader_.reset();
    }
    // An idle stream costs no timer.
    const auto timed = [](const auto& entry) { return entry.second->HasTimer(); };
    if (blocked_ || slow_reader_ || std::any_of(calls_.begin(), calls_.end(), timed)) WatchSoon();
  }
  if (stands_still) End();
}

bool RpcConnection::IsStalled(Instant now) const {
  if (peer_stream_ != nullptr && !peer_stream_->ended) return false;
  const bool stuck = blocked_ && now - progress_ > server_.limits_.answer_patience;
  if (!slow_reader_) return stuck;
  // A call keeps its memory until its reset is sent, which a blocked socket prevents.
  const auto overdue = [now](const auto& entry) {
    return now >= std::min(entry.second->give_up, entry.second->take_by);
  };
  return (stuck && std::ranges::any_of(calls_, overdue)) || slow_reader_->PeerVanished() ||
         (now - progress_ > kSlowReaderPatience && slow_reader_->HasUnsentBytes());
}

void RpcConnection::StartParkedCalls() {
  MutexLock lock(mutex_);
  if (session_ == nullptr) return;
  for (const auto& [id, call] : calls_) {
    if (call->parked) Callbacks::Unpark(*call);
  }
  RunOnLoop(&RpcConnection::CallHandlersOrEnd);
}

void RpcConnection::AcknowledgeProgress() {
  ++partial_reads_;
  const int32_t received = nghttp2_session_get_effective_recv_data_length(session_);
  if (received <= 0 || blocked_ || EventLoop::Now() - progress_ < kProgressInterval) return;
  progress_ = EventLoop::Now();
  nghttp2_submit_window_update(session_, NGHTTP2_FLAG_NONE, 0, received);
}

bool RpcConnection::HasOnlyWorkers() const {
  return !calls_.empty() && std::ranges::all_of(calls_, [](const auto& entry) {
    const std::string& path = entry.second->head.path();
    return path.ends_with(".HostService/Host") || path.ends_with(".WorkerPoolService/Work");
  });
}

void RpcConnection::AskToReconnect(Duration timeout) {
  MutexLock lock(mutex_);
  if (session_ == nullptr || peer_stream_ != nullptr || goaway_.begun()) return;
  // With keepalive, grpc-js drops all calls soon after a GOAWAY, so its workers would lose their tasks.
  goaway_deferred_ = HasOnlyWorkers();
  if (goaway_deferred_) return;
  // A connection without any call so far may be a peer's, or that of an idle client that has just reconnected.
  if (nghttp2_session_get_last_proc_stream_id(session_) > 0) BeginGoaway(timeout);
}

void RpcConnection::ReconnectIfCutOff(const Call& call) {
  if (!server_.cut_off_ || peer_stream_ != nullptr || !MaySucceedElsewhere(call.status)) return;
  // A worker that is refused must not disturb those on its connection that were admitted.
  if (call.method != nullptr && call.method->kind == RpcMethod::Kind::kStream) return;
  if (EventLoop::Now() - opened_ >= kMinAgeForReconnect) goaway_.Begin(session_);
}

void RpcConnection::Drain(Duration timeout) {
  MutexLock lock(mutex_);
  if (session_ == nullptr) return;
  streams_must_drain_ = true;
  BeginGoaway(goaway_.finished() ? absl::ZeroDuration() : timeout);
}

void RpcConnection::BeginGoaway(Duration timeout) {
  if (peer_stream_ == nullptr) goaway_.Begin(session_);
  RunOnLoop(&RpcConnection::OnGoawayTimeout, timeout);
  FlushAnswer();
}

void RpcConnection::OnGoawayTimeout() {
  {
    MutexLock lock(mutex_);
    if (session_ == nullptr || peer_stream_ != nullptr) return;
    FinishGoaway();
  }
  CallHandlersOrEnd();
}

void RpcConnection::FinishGoaway() {
  (void)goaway_.Finish(session_);
  // Streams end only now, so that a client that opens a new one already knows to go elsewhere.
  if (!std::exchange(streams_must_drain_, false)) return;
  for (const auto& [id, call] : calls_) {
    if (call->method == nullptr || call->from_node) continue;
    const RpcMethod::Kind kind = call->method->kind;
    if (kind == RpcMethod::Kind::kStream || kind == RpcMethod::Kind::kAnswers || call->method->waits()) {
      messages_.push_back({call, call->method, "", Message::Kind::kDrain});
    }
  }
}

bool RpcConnection::Drained() {
  MutexLock lock(mutex_);
  if (session_ == nullptr || peer_stream_ != nullptr) return true;
  // A subscriber that does not read loses nothing if it is cut off: it resumes elsewhere.
  const auto ended_wait = [](const auto& entry) { return entry.second->waits && entry.second->ended; };
  if (!goaway_.finished() || !std::all_of(calls_.begin(), calls_.end(), ended_wait)) return false;
  return !blocked_ || (!calls_.empty() && EventLoop::Now() - progress_ > kSubscriberStall);
}

void RpcConnection::SayGoodbye() {
  MutexLock lock(mutex_);
  if (session_ == nullptr) return;
  if (peer_stream_ != nullptr) {
    Callbacks::Answer(*peer_stream_, "", absl::UnavailableError("this node is stopping"));
    (void)Flush();
    return RunOnLoop(&RpcConnection::End);
  }
  (void)goaway_.Finish(session_);
  FlushAnswer();
}

void RpcConnection::Close() {
  {
    MutexLock lock(mutex_);
    if (session_ == nullptr) return;
    for (const auto& [id, call] : calls_) {
      // UNAVAILABLE promises that nothing was written.
      const bool may_write =
          call->counted || (call->method != nullptr && call->method->kind == RpcMethod::Kind::kStream);
      if (!call->counted) call->method = nullptr;
      Callbacks::Answer(*call, "",
                        may_write ? absl::CancelledError("this node stops; the outcome is not known")
                                  : absl::UnavailableError("this node is stopping"));
    }
    (void)Flush();
    shutdown(fd_, SHUT_WR);
    RunOnLoop(&RpcConnection::End);
  }
}

void RpcConnection::End() {
  std::vector<Message> messages;
  {
    MutexLock lock(mutex_);
    if (session_ == nullptr) return;
    nghttp2_session_del(std::exchange(session_, nullptr));
    if (tls_ != nullptr) tls_->SendClose();
    for (const auto& [id, call] : calls_) Callbacks::Gone(*call);
    calls_.clear();
    // No handler sees these any more.
    messages.swap(messages_);
    for (const Message& message : messages) {
      message.call->answered = true;
      Callbacks::LeaveIfDone(*message.call);
    }
  }
  loop_->Unwatch(fd_);
  shutdown(fd_, SHUT_RDWR);
  // Queued behind the destruction of the streams, so that RpcServer::Close waits for that.
  loop_->Post([self = shared_from_this()] {
    RpcServer& server = self->server_;
    MutexLock lock(server.mutex_);
    server.connections_.erase(self);
    server.changed_.NotifyAll();
  });
}

}  // namespace troupe
