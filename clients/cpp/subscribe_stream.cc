#include "clients/cpp/subscribe_stream.h"

#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/failover_calls.h"

namespace troupe {
namespace {

constexpr absl::Duration kSubscriberHeartbeat = absl::Seconds(2);
constexpr absl::Duration kDeadlineCheckInterval = absl::Milliseconds(100);

}  // namespace

SubscribeStream::SubscribeStream(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext& context,
                                 const messaging::v1::SubscribeRequest::Open& open, absl::Time deadline,
                                 std::stop_token drain)
    : context_(context),
      drain_(std::move(drain)),
      stub_(channel),
      deadline_ms_(absl::ToUnixMillis(deadline)),
      watchdog_([this](const std::stop_token& stop) { EnforceDeadline(stop); }) {
  context_.set_deadline(std::chrono::system_clock::time_point::max());
  stream_ = stub_.Subscribe(&context_);
  messaging::v1::SubscribeRequest request;
  *request.mutable_open() = open;
  Send(request);
  heartbeats_ = std::jthread([this](const std::stop_token& stop) { SendHeartbeats(stop); });
}

bool SubscribeStream::Read(messaging::v1::SubscribeResponse& response, absl::Time deadline) {
  SetDeadline(deadline);
  SetReading(true);
  CloseIfDraining();
  const bool received = stream_->Read(&response);
  SetReading(false);
  SetDeadline(absl::InfiniteFuture());
  return received;
}

void SubscribeStream::Write(const messaging::v1::SubscribeRequest& request) {
  SetDeadline(absl::Now() + kMaxSilence);
  Send(request);
  SetDeadline(absl::InfiniteFuture());
}

grpc::Status SubscribeStream::Finish() {
  SetDeadline(absl::Now() + kMaxSilence);
  heartbeats_.request_stop();
  heartbeats_.join();
  if (!closed_.exchange(true)) stream_->WritesDone();
  for (messaging::v1::SubscribeResponse unwanted; stream_->Read(&unwanted);) continue;
  return stream_->Finish();
}

void SubscribeStream::EnforceDeadline(const std::stop_token& stop) {
  while (absl::ToUnixMillis(absl::Now()) < deadline_ms_) {
    if (!PauseUnlessCancelled(kDeadlineCheckInterval, stop)) return;
  }
  timed_out_ = true;
  context_.TryCancel();
}

void SubscribeStream::SendHeartbeats(const std::stop_token& stop) {
  const int64_t checks_per_heartbeat = kSubscriberHeartbeat / kDeadlineCheckInterval;
  for (int64_t checks = 1; PauseUnlessCancelled(kDeadlineCheckInterval, stop); ++checks) {
    CloseIfDraining();
    if (checks % checks_per_heartbeat == 0 && !Send(messaging::v1::SubscribeRequest())) return;
  }
}

bool SubscribeStream::Send(const messaging::v1::SubscribeRequest& request) {
  const MutexLock lock(write_mutex_);
  return !closed_ && stream_->Write(request);
}

void SubscribeStream::SetReading(bool reading) {
  const MutexLock lock(write_mutex_);
  reading_ = reading;
}

// Between two reads, the listener may still have a message to acknowledge.
void SubscribeStream::CloseIfDraining() {
  const MutexLock lock(write_mutex_);
  if (reading_ && drain_.stop_requested() && !closed_.exchange(true)) stream_->WritesDone();
}

}  // namespace troupe
