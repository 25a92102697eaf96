#include "server/websocket/call_multiplexer.h"

#include <algorithm>
#include <utility>

#include "cluster/health/capacity.h"
#include "proto/rpc_status.h"
#include "server/rpc/overload_errors.h"

namespace troupe {
namespace {

constexpr size_t kConcurrentReads = 16;
constexpr size_t kLargeResponseBytes = 2 << 20;
constexpr size_t kReadAheadBytes = 4 << 20;
// A read that takes longer waits for something, such as an election, and gives its place to the next.
constexpr Duration kSlowRead = absl::Milliseconds(200);
constexpr size_t kUnchargedRefusalBytes = 64 << 10;
// A graceful stop does not wait for a slow subscriber, which resumes elsewhere.
constexpr Duration kStreamStallWhileDraining = absl::Milliseconds(500);
// The service then says whether the call had an effect, which closing the connection would leave unknown.
constexpr Duration kTimeoutWhileCutOff = absl::Seconds(1);
constexpr Capacity kCallsOfWebSocket{.what = "calls of a WebSocket",
                                     .of = "client",
                                     .remedy = "end unused streams, or spread them over more connections"};

absl::Status NodeIsStopping() { return absl::UnavailableError("this node is stopping; nothing was done"); }

}  // namespace

CallMultiplexer::~CallMultiplexer() {
  caller_->Disconnect();
  while (!calls_.empty()) Remove(calls_.begin());
  caller_->share().Give(Held::kAnswerBytes, charged_refusal_bytes_);
  for (size_t i = 0; i < kHeldKinds; ++i) caller_->share().Give(static_cast<Held>(i), being_written_[i]);
}

absl::Status CallMultiplexer::Receive(JsonFrame frame, Instant now) {
  if (!frame.method.has_value()) {
    if (frame.id > last_id_) return absl::InvalidArgumentError("the first frame of a call needs a \"method\"");
    const auto entry = calls_.find(frame.id);
    return entry == calls_.end() || entry->second.call->gone() ? absl::OkStatus() : Continue(entry, frame, now);
  }
  if (frame.id <= last_id_) return absl::InvalidArgumentError("a new call needs a higher \"id\" than all before it");
  const uint64_t id = last_id_ = frame.id;
  if (frame.cancel) return absl::OkStatus();
  ++caller_->ledger().stats.calls;
  const std::string path = *frame.method;
  const absl::Status refusal = Start(std::move(frame), now);
  if (refusal.ok()) return absl::OkStatus();
  methods_.ReportRefusal(path, refusal);
  QueueRefusal(id, AsRefusal(refusal));
  return ChargeRefusals();
}

void CallMultiplexer::SendAwayFor(const WebSocketMethods::Method& method, bool at_any_cost) {
  if (draining_ || method.rpc.for_operators || method.path.starts_with("/grpc.health.")) return;
  // A short outage is not worth a worker's tasks, or the result of a call that will get one.
  const auto loses_little = [](const auto& entry) {
    const RpcMethod& open = entry.second.method->rpc;
    return (entry.second.awaits_quorum && !entry.second.call->ended()) || open.kind == RpcMethod::Kind::kSubscription ||
           (open.kind == RpcMethod::Kind::kUnary && open.answers_may_be_large);
  };
  must_reconnect_ =
      at_any_cost || method.rpc.cut_off == WhenCutOff::kRenewal || std::ranges::all_of(calls_, loses_little);
  if (must_reconnect_) CutOff();
}

absl::Status CallMultiplexer::Start(JsonFrame frame, Instant now) {
  const absl::StatusOr<const WebSocketMethods::Method*> method =
      methods_.Admit(frame.method.value_or(""), caller_->peer(), caller_->authorization());
  const ReconnectRounds& rounds = methods_.reconnect_rounds();
  // A node that cannot confirm its users admits no call.
  if (!draining_ && rounds.cut_off() && absl::IsUnavailable(method.status())) {
    must_reconnect_ = true;
    CutOff();
  }
  if (!method.ok()) return method.status();
  if (rounds.DueSince(opened_in_round_)) SendAwayFor(**method, rounds.lasting());
  if (draining_) return must_reconnect_ ? CutOffError() : NodeIsStopping();
  if (calls_.size() >= kMaxCalls) return TooManyCalls();
  const RpcMethod& rpc = (*method)->rpc;
  absl::StatusOr<std::string> request = std::string();
  if (frame.message.has_value()) request = methods_.ParseRequest(**method, *frame.message);
  if (!request.ok()) return request.status();

  // A stream counts its messages itself.
  const bool is_stream = rpc.kind == RpcMethod::Kind::kStream;
  const size_t request_bytes = is_stream ? 0 : request->size();
  if (!caller_->share().Take(Held::kCalls, 1)) return TooManyCalls();
  if (!caller_->share().Take(Held::kRequestBytes, request_bytes)) {
    caller_->share().Give(Held::kCalls, 1);
    return TooManyRequestBytes();
  }
  ++caller_->ledger().stats.open_calls;
  OpenCall& open = calls_[frame.id];
  open.method = *method;
  open.call = std::make_shared<WebSocketCall>(caller_, frame.id, rpc, std::move(frame.traceparent),
                                              std::move(frame.tracestate), request_bytes);
  open.client_ended = frame.end || !is_stream;
  if (frame.timeout != absl::InfiniteDuration()) open.deadline = now + frame.timeout;

  if (rpc.answers_may_be_large && !is_stream) {
    waiting_reads_.emplace(frame.id, *std::move(request));
    BeginReads(now);
    return absl::OkStatus();
  }
  Begin(open, *request, now);
  if (is_stream && frame.message.has_value()) open.stream->Take(*request);
  if (is_stream && frame.end) open.stream->CallerEnded();
  return absl::OkStatus();
}

void CallMultiplexer::Begin(OpenCall& open, const std::string& request, Instant now) const {
  const RpcMethod& rpc = open.method->rpc;
  open.awaits_quorum = rpc.cut_off == WhenCutOff::kAwaitsQuorum || rpc.cut_off == WhenCutOff::kRenewal;
  if (open.awaits_quorum && rpc.kind == RpcMethod::Kind::kUnary && methods_.reconnect_rounds().cut_off()) {
    open.awaits_quorum = false;
    open.deadline = std::min(open.deadline, now + kTimeoutWhileCutOff);
  }
  open.call->Begin(open.deadline == Instant::Never() ? absl::InfiniteDuration() : open.deadline - now);
  // A unary handler keeps to the deadline by itself, and its error says more.
  if (rpc.kind == RpcMethod::Kind::kUnary) open.deadline = Instant::Never();
  if (rpc.kind == RpcMethod::Kind::kStream) {
    open.stream = rpc.open(open.call);
  } else {
    rpc.handle(open.call, request);
  }
}

// Even if others have taken all the room, a client that reads its responses goes on, with one read at a time.
bool CallMultiplexer::MayBeginRead() const {
  const size_t unsent = caller_->share().held(Held::kAnswerBytes);
  if (reads_ == 0 && unsent == 0) return true;
  return reads_ < kConcurrentReads && unsent <= kReadAheadBytes &&
         caller_->share().HasRoom(Held::kAnswerBytes, (reads_ + 1) * kLargeResponseBytes);
}

void CallMultiplexer::BeginReads(Instant now) {
  while (!waiting_reads_.empty() && MayBeginRead()) {
    const auto read = waiting_reads_.extract(waiting_reads_.begin());
    OpenCall& open = calls_.at(read.key());
    open.read_since = now;
    ++reads_;
    Begin(open, read.mapped(), now);
  }
}

absl::Status CallMultiplexer::Continue(Calls::iterator entry, const JsonFrame& frame, Instant now) {
  OpenCall& open = entry->second;
  if (frame.cancel) {
    open.call->MarkGone();
    // A read whose handler still runs keeps its place until it counts as slow.
    if (!open.read_since.has_value() || open.call->ended()) Remove(entry);
    return absl::OkStatus();
  }
  if (frame.taken.has_value()) {
    if (absl::Status status = Acknowledge(entry, *frame.taken, now); !status.ok()) return status;
  }
  if (open.call->ended()) return absl::OkStatus();
  if (frame.message.has_value()) {
    if (open.client_ended) return absl::InvalidArgumentError("this call takes no further \"message\"");
    const absl::StatusOr<std::string> request = methods_.ParseRequest(*open.method, *frame.message);
    if (!request.ok()) {
      Fail(open, request.status());
      return absl::OkStatus();
    }
    open.stream->Take(*request);
  }
  if (frame.end && !std::exchange(open.client_ended, true)) open.stream->CallerEnded();
  return absl::OkStatus();
}

absl::Status CallMultiplexer::Acknowledge(Calls::iterator entry, uint64_t taken, Instant now) {
  OpenCall& open = entry->second;
  if (taken <= open.taken) return absl::OkStatus();
  const uint64_t count = taken - open.taken;
  if (count > open.untaken_ends.size()) return absl::InvalidArgumentError("\"taken\" exceeds the messages sent");
  open.taken = taken;
  open.taken_bytes = open.untaken_ends[count - 1];
  open.untaken_ends.erase(open.untaken_ends.begin(), open.untaken_ends.begin() + static_cast<ptrdiff_t>(count));
  if (!open.call->ended()) open.window_moved = now;
  Enqueue(entry);
  return absl::OkStatus();
}

void CallMultiplexer::Enqueue(Calls::iterator entry) {
  if (entry != calls_.end() && !std::exchange(entry->second.queued, true)) ready_.push_back(entry->first);
}

std::vector<std::string> CallMultiplexer::TakeFrames(size_t bytes, Instant now) {
  for (size_t i = 0; i < kHeldKinds; ++i) {
    caller_->share().Give(static_cast<Held>(i), std::exchange(being_written_[i], 0));
  }
  std::vector<std::string> frames = std::exchange(refusals_, {});
  size_t size = std::exchange(refusal_bytes_, 0);
  being_written_[static_cast<size_t>(Held::kAnswerBytes)] = std::exchange(charged_refusal_bytes_, 0);
  for (const uint64_t id : caller_->TakeReady()) Enqueue(calls_.find(id));
  // Turns without a frame are limited too, since a callback of WhenTaken may ask for another.
  for (size_t turns = 0; turns < kMaxCalls && size < bytes && !ready_.empty(); ++turns) {
    const auto entry = calls_.find(ready_.front());
    ready_.pop_front();
    if (entry == calls_.end()) continue;
    entry->second.queued = false;
    std::string frame = NextFrame(entry, now);
    size += frame.size();
    if (!frame.empty()) frames.push_back(std::move(frame));
  }
  BeginReads(now);
  return frames;
}

std::string CallMultiplexer::NextFrame(Calls::iterator entry, Instant now) {
  OpenCall& open = entry->second;
  std::optional<WebSocketCall::Output> output = open.call->Next(open.window_open());
  if (!output.has_value()) return "";
  being_written_[static_cast<size_t>(open.call->charged_kind())] += output->charged;
  std::string message;
  if (output->message.has_value()) {
    absl::StatusOr<std::string> json = MessageToJson(open.method->types.response, *output->message);
    if (json.ok()) {
      message = *std::move(json);
    } else {
      output->status = json.status();
    }
  }
  if (output->status.has_value()) {
    std::string frame = ReplyFrame(entry->first, message, &*output->status);
    const WebSocketMethods::Method& method = *open.method;
    Remove(entry);
    const bool failed = method.rpc.kind == RpcMethod::Kind::kUnary && MaySucceedElsewhere(*output->status);
    if (failed && methods_.reconnect_rounds().cut_off()) SendAwayFor(method, /*at_any_cost=*/false);
    return frame;
  }
  Enqueue(entry);
  if (output->when_taken != nullptr) output->when_taken();
  if (message.empty()) return "";
  std::string frame = ReplyFrame(entry->first, message, nullptr);
  open.sent_bytes += frame.size();
  open.untaken_ends.push_back(open.sent_bytes);
  open.window_moved = now;
  return frame;
}

void CallMultiplexer::CheckDeadlines(Instant now) {
  kCallsOfWebSocket.Report(calls_.size(), kMaxCalls, caller_->peer().address);
  if (const ReconnectRounds& rounds = methods_.reconnect_rounds(); rounds.DueSince(opened_in_round_)) {
    const auto waiting = std::ranges::find_if(
        calls_, [](const auto& entry) { return entry.second.awaits_quorum && !entry.second.call->ended(); });
    if (waiting != calls_.end()) SendAwayFor(*waiting->second.method, rounds.lasting());
  }
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto entry = next++;
    OpenCall& open = entry->second;
    if (open.read_since.has_value() && now - *open.read_since > kSlowRead) {
      open.read_since.reset();
      --reads_;
      if (open.call->gone()) {
        Remove(entry);
        continue;
      }
    }
    // A worker's tasks go to others now, even if the status waits behind a full window.
    if (open.call->ended()) open.stream.reset();
    if (now >= open.deadline) {
      open.deadline = Instant::Never();
      waiting_reads_.erase(entry->first);
      Fail(open, absl::DeadlineExceededError("the deadline of the call has passed"));
    }
    if (open.window_open() || open.call->untaken() == 0) continue;
    const auto windows = static_cast<int64_t>((open.sent_bytes - open.taken_bytes) / kWindowBytes);
    const Duration stall = draining_ ? kStreamStallWhileDraining : windows * kStreamStall;
    const bool patient = open.method->rpc.allows_slow_readers && !draining_ && !open.call->ended();
    if (now - open.window_moved < (patient ? kSlowReaderPatience : stall)) continue;
    // UNAVAILABLE would promise that the requests of a stream had no effect.
    Abort(entry, draining_ && open.method->rpc.kind != RpcMethod::Kind::kStream
                     ? absl::UnavailableError("this node is stopping")
                     : absl::CancelledError("the client does not take this stream's messages, or report \"taken\""));
  }
  BeginReads(now);
}

void CallMultiplexer::Drain() {
  if (std::exchange(draining_, true)) return;
  for (auto& [id, open] : calls_) {
    if (open.stream != nullptr) open.stream->Drain();
    if (open.method->rpc.waits()) open.call->Fail(absl::UnavailableError("this node is stopping"));
  }
}

void CallMultiplexer::CutOff() {
  const absl::Status unknown = absl::CancelledError(must_reconnect_ ? "this node is cut off; the outcome is not known"
                                                                    : "this node stops; the outcome is not known");
  const absl::Status unavailable = must_reconnect_ ? CutOffError() : absl::UnavailableError("this node is stopping");
  draining_ = true;
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto entry = next++;
    const OpenCall& open = entry->second;
    if (open.call->has_one_response() && open.call->ended() && !open.method->rpc.answers_may_be_large) continue;
    const RpcMethod::Kind kind = open.method->rpc.kind;
    const bool may_write = kind == RpcMethod::Kind::kStream || kind == RpcMethod::Kind::kUnary;
    Abort(entry, may_write && !waiting_reads_.contains(entry->first) ? unknown : unavailable);
  }
}

void CallMultiplexer::Fail(OpenCall& open, const absl::Status& status) {
  if (open.call->Fail(status)) methods_.ReportRefusal(open.method->path, status);
}

void CallMultiplexer::Abort(Calls::iterator entry, const absl::Status& status) {
  QueueRefusal(entry->first, status);
  Remove(entry);
}

void CallMultiplexer::QueueRefusal(uint64_t id, const absl::Status& status) {
  refusal_bytes_ += refusals_.emplace_back(ReplyFrame(id, "", &status)).size();
}

absl::Status CallMultiplexer::ChargeRefusals() {
  if (refusal_bytes_ <= kUnchargedRefusalBytes) return absl::OkStatus();
  if (!caller_->share().Take(Held::kAnswerBytes, refusal_bytes_ - charged_refusal_bytes_)) {
    return absl::ResourceExhaustedError("the client starts calls, but does not read their replies");
  }
  charged_refusal_bytes_ = refusal_bytes_;
  return absl::OkStatus();
}

void CallMultiplexer::Remove(Calls::iterator entry) {
  OpenCall& open = entry->second;
  open.call->MarkGone();
  if (open.read_since.has_value()) --reads_;
  if (open.queued) std::erase(ready_, entry->first);
  waiting_reads_.erase(entry->first);
  --caller_->ledger().stats.open_calls;
  calls_.erase(entry);
}

}  // namespace troupe
