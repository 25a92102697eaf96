// What happens on a lane: frames are sent and come, streams connect and end. The rules are in lane_links_streams.cc.
#include "cluster/transport/lane_links.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/executor/outside_batch.h"
#include "cluster/tls/tls_context.h"
#include "cluster/transport/peer_check.h"

namespace troupe {
namespace {

constexpr int kMaxGreeting = 256;
constexpr size_t kMaxUntrusted = 64;
// Enough for the longest hello, so that a misconfigured node learns why it is refused.
constexpr size_t kMaxUntrustedMessageBytes = 512;
constexpr Duration kLastWritesTimeout = absl::Milliseconds(50);
constexpr Duration kHelloTimeout = absl::Seconds(2);
constexpr Duration kDialTimeout = absl::Seconds(1);
// Dials that run together share the processors, as when many nodes start on one machine. Giving them up would only
// repeat their work, so a dial gets one kDialTimeout for every kDialsPerTimeout dials under way.
constexpr ptrdiff_t kDialsPerTimeout = 2;
constexpr ptrdiff_t kMaxDialTimeouts = 8;
// A sender writes so many batches for others, and leaves what still comes to the loop's thread.
constexpr int kBatchesAtOnce = 8;

}  // namespace

LaneLinks::LaneLinks(Lane lane, std::shared_ptr<EventLoop> loop, std::shared_ptr<ProvenRuns> proven,
                     std::shared_ptr<PeerLocations> locations)
    : lane_(lane), loop_(std::move(loop)), proven_(std::move(proven)), locations_(std::move(locations)) {}

LaneLinks::~LaneLinks() = default;

TlsMode LaneLinks::tls_mode() const { return tls_ == nullptr ? TlsMode::kOff : tls_->mode(); }

void LaneLinks::Start(LaneHello self, FrameReceiver& receiver) {
  MutexLock lock(mutex_);
  self_ = std::move(self);
  receiver_ = &receiver;
  running_ = true;
}

void LaneLinks::Stop() {
  MutexLock lock(mutex_);
  // A gRPC stream takes one batch at a time, so the last replies may still be queued here. Writes do not notify.
  const auto written = [this]() TROUPE_REQUIRES(mutex_) {
    return std::ranges::none_of(streams_, [](const StreamPtr& stream) {
      return stream->phase == Phase::kOpen && (stream->writing || stream->write_soon);
    });
  };
  const Instant give_up = EventLoop::Now() + kLastWritesTimeout;
  while (!gone_.WaitFor(mutex_, std::chrono::milliseconds(1), written) && EventLoop::Now() < give_up) continue;
  running_ = false;
  // After this no stream is in use, so nothing is sent or dialled for the frames that wait.
  for (const StreamPtr& stream : std::vector<StreamPtr>(streams_.begin(), streams_.end())) {
    Break(stream, "this node is stopping", "it is stopping");
    // A farewell from before may still have time.
    loop_->Post([this, stream] { Finish(stream); });
  }
  gone_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return streams_.empty(); });
}

absl::StatusOr<uint64_t> LaneLinks::Send(const std::string& peer, std::string frame) {
  if (frame.size() > MaxFrameBytesOf(lane_)) {
    return absl::ResourceExhaustedError(
        absl::StrCat("a frame of ", frame.size(), " bytes is above the limit of ", MaxFrameBytesOf(lane_)));
  }
  uint64_t number = 0;
  StreamPtr stream;
  {
    MutexLock lock(mutex_);
    if (!running_) return absl::UnavailableError(absl::StrCat("no way to ", peer, ": this node has no network now"));
    if (peer == self_.address) return absl::InvalidArgumentError("a node does not send to itself");
    Link* link = LinkFor(peer);
    if (link == nullptr) return absl::ResourceExhaustedError("too many peers");
    if (link->stream == nullptr && EventLoop::Now() < link->redial_at) return absl::UnavailableError(link->failure);
    number = ++last_number_;
    const absl::Status taken = link->waiting.Push(number, std::move(frame), EventLoop::Now());
    if (!taken.ok()) return taken;
    if (link->stream == nullptr) Dial(peer, *link);
    if (link->stream->phase == Phase::kOpen && !std::exchange(link->stream->write_soon, true)) stream = link->stream;
  }
  if (stream != nullptr && !WriteLater(stream)) WriteWhatWaits(stream);
  return number;
}

bool LaneLinks::Append(const std::string& peer, uint64_t frame, std::string_view bytes) {
  MutexLock lock(mutex_);
  // Whoever has queued the frame has also seen to it that it is written.
  const auto link = links_.find(peer);
  return link != links_.end() && link->second.waiting.Append(frame, bytes);
}

bool LaneLinks::WriteLater(const StreamPtr& stream) {
  return CallAtEndOfTurn(stream) || EventLoop::AtEndOfRound([stream] { stream->links.WriteWhatWaits(stream); });
}

void LaneLinks::WriteWhatWaits(const StreamPtr& stream) {
  {
    MutexLock lock(mutex_);
    stream->write_soon = false;
    if (!BeginWrite(*stream)) return;
  }
  Write(stream);
}

void LaneLinks::Disconnect(const std::string& peer) {
  MutexLock lock(mutex_);
  const auto link = links_.find(peer);
  if (link == links_.end()) return;
  if (const StreamPtr held = link->second.held) Break(held, "disconnected");
  if (const StreamPtr stream = link->second.stream) Break(stream, absl::StrCat("disconnected from ", peer));
}

std::string LaneLinks::WhyUnreached(const std::string& peer) const {
  MutexLock lock(mutex_);
  const auto link = links_.find(peer);
  if (link == links_.end()) return "";
  const StreamPtr& stream = link->second.stream;
  return stream != nullptr && stream->phase == Phase::kOpen ? "" : link->second.failure;
}

std::string LaneLinks::RedialIfFailed(const std::string& peer) {
  MutexLock lock(mutex_);
  const auto found = links_.find(peer);
  if (!running_ || found == links_.end()) return "";
  Link& link = found->second;
  if (link.failure.empty() || (link.stream != nullptr && link.stream->phase == Phase::kOpen)) return "";
  if (link.stream == nullptr && link.redial_at <= EventLoop::Now()) Dial(peer, link);
  return link.failure;
}

LaneStats LaneLinks::Stats() const {
  MutexLock lock(mutex_);
  LaneStats stats = stats_;
  for (const auto& [peer, link] : links_) {
    stats.dropped_full += link.waiting.dropped_full();
    stats.dropped_late += link.waiting.dropped_late();
  }
  return stats;
}

bool LaneLinks::BeginWrite(Stream& stream) {
  if (stream.phase != Phase::kOpen || stream.writing) return false;
  stream.out = links_.at(stream.link).waiting.TakeBatch(EventLoop::Now());
  if (stream.out.empty()) return false;
  stats_.frames_out += stream.out.size();
  for (const LaneQueue::Frame& frame : stream.out) stats_.bytes_out += frame.bytes.size();
  stream.last_written = stream.out.back().number;
  stream.writing = true;
  return true;
}

void LaneLinks::Write(const StreamPtr& stream) {
  for (int batches = 0; batches < kBatchesAtOnce; ++batches) {
    for (const LaneQueue::Frame& frame : stream->out) stream->connection->Add(LaneMessage::Kind::kFrame, frame.bytes);
    stream->out.clear();
    if (!stream->connection->Flush()) break;
    MutexLock lock(mutex_);
    stream->writing = false;
    if (!BeginWrite(*stream)) return;
  }
  // Under the lock, which the loop's thread takes before it goes on.
  MutexLock lock(mutex_);
  stream->connection->AwaitWritable();
}

void LaneLinks::WriteSoon(Stream& stream) {
  if (stream.writing) return;
  stream.writing = true;
  stream.connection->AwaitWritable();
}

void LaneLinks::OnWritable(const StreamPtr& stream) {
  {
    MutexLock lock(mutex_);
    if (!stream->writing) return;
  }
  Write(stream);
}

void LaneLinks::OnMessages(const StreamPtr& stream, std::vector<LaneMessage>& messages) {
  MutexLock callbacks(callback_mutex_);
  size_t taken = 0;
  {
    MutexLock lock(mutex_);
    while (taken < messages.size() && Take(stream, messages[taken])) ++taken;
  }
  const OutsideBatch batch;  // the dialer's thread has none yet
  for (size_t i = 0; i < taken; ++i) {
    LaneMessage& message = messages[i];
    if (message.kind == LaneMessage::Kind::kFrame) receiver_->OnFrame(stream->peer, lane_, std::move(message.bytes));
  }
}

void LaneLinks::OnEnd(const StreamPtr& stream, const absl::Status& status) {
  {
    MutexLock lock(mutex_);
    if (absl::IsInvalidArgument(status)) {
      Junk(stream, std::string(status.message()));
    } else if (stream->phase == Phase::kGreeting) {
      // This gets no line in the log, since a dial that gives way may look the same.
      ++stats_.junk;
    }
    const bool rejected =
        stream->phase == Phase::kDialling && (absl::IsPermissionDenied(status) || absl::IsUnimplemented(status));
    if (rejected && refusal_log_.NextWithoutTimer() != 0) {
      LOG(WARNING) << "cannot connect to " << stream->link << ": " << status.message();
    }
    const char* what = absl::IsNotFound(status) || rejected ? " cannot be reached: "
                       : status.message().empty()           ? " ended the connection"
                                                            : " is lost: ";
    Fail(stream, absl::StrCat(stream->link, what, status.message()));
  }
  Finish(stream);
}

void LaneLinks::Accept(std::shared_ptr<LaneConnection> connection) {
  MutexLock lock(mutex_);
  if (!running_) return connection->Shutdown();
  auto stream = std::make_shared<Stream>(*this, /*from_here=*/false);
  stream->connection = std::move(connection);
  stream->connection->SetListener(stream);
  streams_.insert(stream);
  if (!CheckIsNode(tls_mode(), stream->connection->peer()).ok()) {
    LimitUntrusted(stream);
  } else if (++greeting_ > kMaxGreeting) {
    return Close(stream, "too many streams have not said hello");
  }
  SetTimer(stream, kHelloTimeout);
}

void LaneLinks::LimitUntrusted(const StreamPtr& stream) {
  stream->untrusted = true;
  stream->connection->LimitMessages(kMaxUntrustedMessageBytes);
  untrusted_.push_back(stream);
  if (untrusted_.size() <= kMaxUntrusted) return;
  // The oldest goes, because the newest may be a node in transitional mode that asks whether this one has TLS.
  Close(untrusted_.front());
  untrusted_.pop_front();
}

void LaneLinks::Dial(const std::string& peer, Link& link) {
  auto stream = std::make_shared<Stream>(*this, /*from_here=*/true);
  stream->link = peer;
  stream->phase = Phase::kDialling;
  streams_.insert(stream);
  link.stream = stream;
  const ptrdiff_t dials = std::ranges::count(streams_, Phase::kDialling, &Stream::phase);
  const ptrdiff_t timeouts = std::clamp<ptrdiff_t>(dials / kDialsPerTimeout, 1, kMaxDialTimeouts);
  stream->dial_timeout = WithHandshakes(kDialTimeout) * timeouts;
  SetTimer(stream, stream->dial_timeout);
  ConnectToPeer(stream, dialer_.get(), {LaneMessage::Kind::kHello, self_.Write()});
}

void LaneLinks::ConnectToPeer(const StreamPtr& stream, LaneDialer* dialer, LaneMessage first) {
  const LaneDial::Options options{
      .dialer = dialer, .tls = tls_.get(), .tls_optional = tls_mode() != TlsMode::kRequired};
  if (const auto way = ways_.find(stream->link); way != ways_.end() && way->second.in_use) {
    return Connect(stream, way->second.address, options, std::move(first));
  }
  stream->detour = locations_->DetourTo(stream->link);
  Connect(stream, stream->detour.value_or(stream->link), options, std::move(first));
}

void LaneLinks::Locate(const std::string& sought) {
  if (lane_ != Lane::kControl || !running_ || !CanMove(sought)) return;
  std::vector<std::string> connected;
  for (const auto& [peer, link] : links_) {
    if (link.stream != nullptr && link.stream->phase == Phase::kOpen) connected.push_back(peer);
  }
  if (connected.empty()) return;
  // The question has a connection of its own, because release 0.7 would take it for junk on a stream in use.
  auto stream = std::make_shared<Stream>(*this, /*from_here=*/true);
  // The peers take turns, since not all of them may know.
  stream->link = connected[location_questions_++ % connected.size()];
  stream->phase = Phase::kLocating;
  stream->sought = sought;
  streams_.insert(stream);
  stream->dial_timeout = WithHandshakes(kDialTimeout);
  SetTimer(stream, stream->dial_timeout);
  ConnectToPeer(stream, /*dialer=*/nullptr, {LaneMessage::Kind::kWho, kLocationQuestion + sought});
}

void LaneLinks::Connect(const StreamPtr& stream, const std::string& host_port, LaneDial::Options options,
                        LaneMessage first) {
  const auto done = [weak = std::weak_ptr(stream)](absl::StatusOr<std::shared_ptr<LaneConnection>> connection,
                                                   std::vector<LaneMessage>& messages) {
    // The dial is cancelled before its stream is destroyed.
    const StreamPtr here(weak);
    if (!connection.ok()) return here->links.OnEnd(here, connection.status());
    here->links.OnDialled(here, *std::move(connection), messages);
  };
  stream->dial = std::make_shared<LaneDial>(lane_, *loop_, options, std::move(first), done);
  stream->dial->Start(host_port, loop_);
}

void LaneLinks::OnDialled(const StreamPtr& stream, std::shared_ptr<LaneConnection> connection,
                          std::vector<LaneMessage>& messages) {
  connection->SetListener(stream);
  {
    MutexLock lock(mutex_);
    stream->connection = std::move(connection);
  }
  OnMessages(stream, messages);
}

void LaneLinks::OnTimer(const StreamPtr& stream, Phase phase) {
  {
    MutexLock lock(mutex_);
    if (stream->phase != phase) return;
    switch (phase) {
      case Phase::kAsking:
      case Phase::kLocating:
      case Phase::kDialling:
        return Fail(stream, absl::StrCat(stream->link, " cannot be reached: no answer within ",
                                         absl::FormatDuration(stream->dial_timeout)));
      case Phase::kGreeting:
        return Junk(stream, "no hello in time");
      case Phase::kHeld:
        return Adopt(links_.at(stream->link), stream);
      case Phase::kDoubted:
      case Phase::kOpen:
        return;
      case Phase::kClosing:
        break;
    }
  }
  Finish(stream);
}

void LaneLinks::Finish(const StreamPtr& stream) {
  std::optional<FrameLoss> loss;
  {
    MutexLock lock(mutex_);
    if (std::exchange(stream->gone, true)) return;
    if (running_ && lane_ != Lane::kControl) loss = std::move(stream->loss);
  }
  if (stream->dial != nullptr) stream->dial->Cancel();
  if (stream->connection != nullptr) stream->connection->Shutdown();
  {
    // Also waits for frames of this stream that the dialer's thread is delivering.
    MutexLock callbacks(callback_mutex_);
    if (loss) {
      loss->reason = absl::UnavailableError(stream->reason);
      receiver_->OnLost(stream->link, lane_, *loss);
    }
  }
  MutexLock lock(mutex_);
  if (stream->untrusted) std::erase(untrusted_, stream);
  streams_.erase(stream);
  gone_.NotifyAll();
}

}  // namespace troupe
