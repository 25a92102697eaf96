#include "cluster/app/call_stream.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "cluster/tracing/tracer.h"

namespace troupe {
namespace {

using actor::v1::ClientFrame;
using actor::v1::ServerFrame;

// With one more reply of the largest size, a batch stays below the 4 MiB that clients accept by default.
constexpr size_t kResultBatchBytes = 1 << 20;
// Bounds the work and the results that one message causes.
constexpr int kMaxFramesInMessage = 4096;
constexpr Capacity kCallsOfStream{.what = "actor calls of a stream",
                                  .remedy = "send fewer at once, or spread them over more clients"};

ServerFrame FailureFrame(uint64_t id, const absl::Status& status) {
  ServerFrame frame;
  frame.set_id(id);
  ServerFrame::Failure& failure = *frame.mutable_failure();
  failure.set_code(status.raw_code());
  failure.set_message(std::string(status.message()));
  *failure.mutable_error() = CallErrorOf(status).value_or(CallError());
  return frame;
}

// Each call of a stream is a request of its own, and is sampled by itself.
TraceSpan StartFrameSpan(Tracer& tracer, std::string_view name, actor::v1::Call& call) {
  AdoptTraceparent(call);
  TraceSpan span = tracer.StartRequest(TraceContextOf(call), name);
  if (span) call.set_traceparent(std::string(span.traceparent()));
  return span;
}

}  // namespace

void CallStream::Receive(actor::v1::ClientFrames frames) {
  if (frames.frames_size() > kMaxFramesInMessage) {
    return Close(
        absl::InvalidArgumentError(absl::StrCat("a message has ", frames.frames_size(), " frames, and the limit is ",
                                                kMaxFramesInMessage, "; none of them was delivered")));
  }
  for (ClientFrame& frame : *frames.mutable_frames()) Begin(frame);
  Flush();
}

void CallStream::Close(absl::Status status) {
  {
    MutexLock lock(mutex_);
    if (!closing_.has_value()) closing_ = std::move(status);
  }
  Flush();
}

void CallStream::Begin(ClientFrame& frame) {
  const size_t bytes = PayloadBytes(frame.ask()) + PayloadBytes(frame.tell());
  const absl::Status admitted = frame.kind_case() == ClientFrame::KIND_NOT_SET
                                    ? Undelivered(CallError::MALFORMED, "the frame has neither `ask` nor `tell`")
                                    : Admit(bytes);
  if (!admitted.ok()) {
    MutexLock lock(mutex_);
    return Queue(FailureFrame(frame.id(), admitted));
  }
  const Duration timeout = sink_.timeout_of(frame.timeout_ms());
  if (frame.has_ask()) {
    Done<actor::v1::Reply> done = ResultInto(frame.id(), frame.ask().actor(), bytes, &ServerFrame::mutable_reply);
    EndSpanBefore(StartFrameSpan(router_.tracer(), "troupe.actor.v1.ActorService/Ask", *frame.mutable_ask()), done);
    router_.Ask(std::move(*frame.mutable_ask()), timeout, std::move(done));
  } else {
    Done<actor::v1::Accepted> done =
        ResultInto(frame.id(), frame.tell().actor(), bytes, &ServerFrame::mutable_accepted);
    EndSpanBefore(StartFrameSpan(router_.tracer(), "troupe.actor.v1.ActorService/Tell", *frame.mutable_tell()), done);
    router_.Tell(std::move(*frame.mutable_tell()), timeout, std::move(done));
  }
}

absl::Status CallStream::Admit(size_t bytes) {
  MutexLock lock(mutex_);
  if (closing_.has_value()) return Undelivered(CallError::HOST_UNAVAILABLE, "the stream is closing");
  if (calls_ >= kMaxCalls || bytes_ + bytes > kMaxBytes) {
    kCallsOfStream.ReportRefusal();  // no sooner, since a client may keep its own window full
    return Undelivered(CallError::OVERLOADED, "this stream has too many calls in flight: wait for results first");
  }
  ++calls_;
  bytes_ += bytes;
  return absl::OkStatus();
}

template <typename Response>
Done<Response> CallStream::ResultInto(uint64_t id, const std::string& actor, size_t bytes,
                                      Response* (ServerFrame::*field)()) {
  return [self = shared_from_this(), id, actor = actor, bytes, field](absl::StatusOr<Response> response) {
    if (!response.ok() && self->sink_.redact != nullptr) response = self->sink_.redact(actor, response.status());
    ServerFrame result = response.ok() ? ServerFrame() : FailureFrame(id, response.status());
    result.set_id(id);
    if (response.ok()) *(result.*field)() = *std::move(response);
    {
      MutexLock lock(self->mutex_);
      --self->calls_;
      self->bytes_ -= bytes;
      self->Queue(std::move(result));
      if (std::exchange(self->flush_scheduled_, true)) return;
    }
    if (!CallAtEndOfTurn(self) && !self->sink_.defer([self] { self->Flush(); })) self->Flush();
  };
}

void CallStream::Queue(ServerFrame result) {
  if (finished_) return;
  queued_bytes_ += result.ByteSizeLong();
  *queued_.add_frames() = std::move(result);
  if (queued_bytes_ >= kResultBatchBytes) SendQueued();
}

void CallStream::Flush() {
  MutexLock lock(mutex_);
  flush_scheduled_ = false;
  SendQueued();
  if (closing_.has_value() && calls_ == 0 && !std::exchange(finished_, true)) sink_.finish(*closing_);
}

void CallStream::SendQueued() {
  if (queued_.frames().empty()) return;
  sink_.send(queued_);
  queued_ = {};
  queued_bytes_ = 0;
}

}  // namespace troupe
