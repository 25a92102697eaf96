#include "clients/cpp/internal/connections/node_stream.h"

#include <utility>

#include "proto/rpc_status.h"

namespace troupe {

// A broken connection has no retry hint.
bool IsPolicyUnavailable(const absl::Status& status) {
  return absl::IsUnavailable(status) && RetryHintOf(status).has_value();
}

NodeStream::NodeStream(std::shared_ptr<grpc::Channel> channel, grpc::CompletionQueue& queue)
    : channel_(std::move(channel)), stub_(channel_) {
  for (int step = 0; step < kSteps; ++step) tags_[static_cast<size_t>(step)] = {this, step};
  stream_ = stub_.PrepareAsyncSession(&context_, &queue);
  stream_->StartCall(Begin(kStart));
}

void* NodeStream::Begin(Step step) {
  ++steps_under_way_;
  return &tags_[step];
}

void NodeStream::Write(const kv::v1::SessionRequest& request) { stream_->Write(request, Begin(kWrite)); }

void NodeStream::ReadNext() {
  message_.Clear();
  stream_->Read(&message_, Begin(kRead));
}

NodeStream::Event NodeStream::Take(const Tag& tag, bool ok) {
  --steps_under_way_;
  if (tag.step == kFinish || (finishing_ && steps_under_way_ == 0)) {
    // A write that failed may be told after the end.
    return steps_under_way_ == 0 ? Event::kEnded : Event::kNone;
  }
  if (!ok) {
    if (tag.step != kWrite && !finishing_) {
      finishing_ = true;
      stream_->Finish(&status_, Begin(kFinish));
    }
    return Event::kNone;
  }
  switch (tag.step) {
    case kStart:
      ReadNext();
      return Event::kOpen;
    case kRead:
      has_received_ = true;
      return Event::kMessage;
    default:
      return Event::kWritten;
  }
}

}  // namespace troupe
