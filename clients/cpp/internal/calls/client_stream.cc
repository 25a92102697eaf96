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
// How often a bidirectional stream checks whether to send a heartbeat or to drain.
constexpr absl::Duration kStreamTick = absl::Milliseconds(100);

}  // namespace

ClientStream::ClientStream(std::shared_ptr<grpc::Channel> channel, grpc::ClientContext& context, const Proto& request,
                           Options options)
    : options_(std::move(options)), context_(context), last_heartbeat_(absl::Now()) {
  const absl::Time deadline = absl::FromChrono(context.deadline());
  context.set_deadline(std::chrono::system_clock::time_point::max());
  // The headers leave with the request, so StartCall completes nothing.
  context.set_initial_metadata_corked(true);
  stream_ =
      grpc::TemplatedGenericStub<Proto, Proto>(std::move(channel)).PrepareCall(&context, options_.method, &queue_);
  stream_->StartCall(nullptr);
  const MutexLock lock(mutex_);
  closed_ = options_.heartbeat == nullptr;
  Step step;
  stream_->Write(request, closed_ ? grpc::WriteOptions().set_last_message() : grpc::WriteOptions(), &step);
  Await(step, deadline);
  if (closed_) return;
  heartbeats_ = std::jthread([this](const std::stop_token& stop) {
    while (PauseUnlessCancelled(kStreamTick, stop)) {
      const MutexLock tick_lock(mutex_);
      SendHeartbeatIfDue();
    }
  });
}

bool ClientStream::Read(Proto& response, absl::Time deadline) {
  const MutexLock lock(mutex_);
  Step step;
  stream_->Read(&response, &step);
  ended_ = !Await(step, deadline, /*keep_alive=*/!closed_);
  return !ended_;
}

void ClientStream::Write(const Proto& request) {
  const MutexLock lock(mutex_);
  Send(request);
}

grpc::Status ClientStream::Finish(Proto& unwanted) {
  heartbeats_ = {};
  const absl::Time deadline = absl::Now() + options_.max_silence;
  if (!ended_ && options_.heartbeat == nullptr) context_.TryCancel();
  {
    const MutexLock lock(mutex_);
    CloseSendingSide();
  }
  while (!ended_) Read(unwanted, deadline);

  const MutexLock lock(mutex_);
  grpc::Status status;
  Step step;
  stream_->Finish(&status, &step);
  Await(step, deadline);
  return timed_out_ ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded") : status;
}

// Cancels the stream at the deadline. A write may be awaited within the wait for a read, and may see that complete.
bool ClientStream::Await(Step& step, absl::Time deadline, bool keep_alive) {
  while (true) {
    if (keep_alive && options_.drain.stop_requested()) CloseSendingSide();
    if (keep_alive) SendHeartbeatIfDue();
    if (step.has_value()) return *step;
    const absl::Time until = keep_alive ? std::min(deadline, absl::Now() + kStreamTick) : deadline;
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, absl::ToChronoTime(until)) == grpc::CompletionQueue::GOT_EVENT) {
      *static_cast<Step*>(tag) = ok;
      if (tag == &step) return ok;
    } else if (until == deadline && options_.progresses != nullptr && options_.progresses()) {
      deadline = absl::Now() + kDownloadCheck;
    } else if (until == deadline) {
      timed_out_ = true;
      context_.TryCancel();
      deadline = absl::InfiniteFuture();
    }
  }
}

void ClientStream::Send(const Proto& request) {
  if (closed_ || ended_) return;
  Step step;
  stream_->Write(request, &step);
  Await(step, absl::Now() + options_.max_silence);
}

void ClientStream::SendHeartbeatIfDue() {
  if (absl::Now() - last_heartbeat_ < kStreamHeartbeat) return;
  last_heartbeat_ = absl::Now();
  Send(*options_.heartbeat);
}

void ClientStream::CloseSendingSide() {
  if (std::exchange(closed_, true) || ended_) return;
  Step step;
  stream_->WritesDone(&step);
  Await(step, absl::Now() + options_.max_silence);
}

}  // namespace troupe
