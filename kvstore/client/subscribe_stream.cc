#include "kvstore/client/subscribe_stream.h"

#include <chrono>

#include "absl/time/clock.h"
#include "kvstore/client/failover_calls.h"

namespace troupe {
namespace {

constexpr absl::Duration kSubscriberHeartbeat = absl::Seconds(2);
constexpr absl::Duration kDeadlineCheckInterval = absl::Milliseconds(100);

}  // namespace

SubscribeStream::SubscribeStream(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext& context,
                                 const messaging::v1::SubscribeRequest::Open& open, absl::Time deadline)
    : context_(context),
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
  const bool received = stream_->Read(&response);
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
  stream_->WritesDone();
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
  while (PauseUnlessCancelled(kSubscriberHeartbeat, stop)) {
    if (!Send(messaging::v1::SubscribeRequest())) return;
  }
}

bool SubscribeStream::Send(const messaging::v1::SubscribeRequest& request) {
  const MutexLock lock(write_mutex_);
  return stream_->Write(request);
}

}  // namespace troupe
