#include "clients/cpp/internal/calls/client_stream.h"

#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/internal/calls/retrying_calls.h"

namespace troupe {
namespace {

constexpr absl::Duration kStreamHeartbeat = absl::Seconds(2);
constexpr absl::Duration kStreamTick = absl::Milliseconds(100);

}  // namespace

ClientStream::ClientStream(std::shared_ptr<grpc::Channel> channel, grpc::ClientContext& context, const Proto& request,
                           Options options)
    : options_(std::move(options)),
      context_(context),
      sender_(std::make_shared<Sender>(options_.heartbeat == nullptr ? nullptr : this)) {
  const absl::Time deadline = absl::FromChrono(context.deadline());
  context.set_deadline(std::chrono::system_clock::time_point::max());
  // The headers leave with the request, so StartCall completes nothing.
  context.set_initial_metadata_corked(true);
  stream_ =
      grpc::TemplatedGenericStub<Proto, Proto>(std::move(channel)).PrepareCall(&context, options_.method, &queue_);
  stream_->StartCall(nullptr);
  const bool bidirectional = options_.heartbeat != nullptr;
  Step step;
  stream_->Write(request, bidirectional ? grpc::WriteOptions() : grpc::WriteOptions().set_last_message(), &step);
  Await(step, deadline);
  if (bidirectional) heartbeats_ = std::jthread([this](const std::stop_token& stop) { SendHeartbeats(stop); });
}

bool ClientStream::Read(Proto& response, absl::Time deadline) {
  Step step;
  stream_->Read(&response, &step);
  ended_ = !Await(step, deadline);
  has_read_ = true;
  return !ended_;
}

grpc::Status ClientStream::Finish(Proto& unwanted) {
  heartbeats_ = {};
  const absl::Time deadline = absl::Now() + options_.max_silence;
  if (!ended_ && options_.heartbeat == nullptr) context_.TryCancel();
  sender_->Close();
  while (!ended_) Read(unwanted, deadline);

  grpc::Status status;
  Step step;
  stream_->Finish(&status, &step);
  Await(step, deadline);
  return timed_out_ ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded") : status;
}

// Cancels the stream at the deadline.
bool ClientStream::Await(Step& step, absl::Time deadline) {
  while (!Poll(step, deadline)) {
    deadline = absl::Now() + kDownloadCheck;
    if (options_.progresses != nullptr && options_.progresses()) continue;
    timed_out_ = true;
    context_.TryCancel();
  }
  return *step;
}

// A reader and a writer may wait at once. One of them polls the queue, and completes the steps of both.
bool ClientStream::Poll(Step& step, absl::Time until) {
  const MutexLock lock(mutex_);
  for (bool late = false; !step.has_value() && !late;) {
    if (polling_) {
      const absl::Duration left = std::min(until - absl::Now(), kStreamHeartbeat);
      polled_.WaitUntil(mutex_, std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(left));
      late = left <= absl::ZeroDuration();
      continue;
    }
    void* tag = nullptr;
    bool ok = false;
    polling_ = true;
    {
      const MutexUnlock unlock(mutex_);
      late = queue_.AsyncNext(&tag, &ok, absl::ToChronoTime(until)) != grpc::CompletionQueue::GOT_EVENT;
    }
    polling_ = false;
    if (!late) *static_cast<Step*>(tag) = ok;
    polled_.NotifyAll();
  }
  return step.has_value();
}

// On a slow link, a large write may take as long as the node's heartbeats arrive.
void ClientStream::AwaitWrite(Step& step) {
  do {
    has_read_ = false;
  } while (!Poll(step, absl::Now() + options_.max_silence) && has_read_);
  Await(step, absl::Now());
}

void ClientStream::SendHeartbeats(const std::stop_token& stop) {
  for (absl::Time last = absl::Now(); PauseUnlessCancelled(kStreamTick, stop);) {
    if (options_.on_tick != nullptr) options_.on_tick(*sender_);
    if (absl::Now() - last < kStreamHeartbeat) continue;
    last = absl::Now();
    sender_->Write(*options_.heartbeat);
  }
}

void ClientStream::Sender::Write(const Proto& request) {
  const MutexLock lock(mutex_);
  if (stream_ == nullptr || stream_->ended_) return;
  Step step;
  stream_->stream_->Write(request, &step);
  stream_->AwaitWrite(step);
}

void ClientStream::Sender::Close() {
  {
    const MutexLock lock(mutex_);
    if (ClientStream* const open = std::exchange(stream_, nullptr); open != nullptr && !open->ended_) {
      Step step;
      open->stream_->WritesDone(&step);
      open->AwaitWrite(step);
    }
  }
  // Only now, or a handler that gives up could still send its error as a result.
  closed_.request_stop();
}

}  // namespace troupe
