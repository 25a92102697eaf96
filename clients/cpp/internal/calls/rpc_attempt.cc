#include "clients/cpp/internal/calls/rpc_attempt.h"

#include <google/protobuf/wrappers.pb.h>
#include <grpcpp/generic/generic_stub.h>

#include <utility>

#include "clients/cpp/internal/calls/grpc_status.h"

namespace troupe {

RpcAttempt::RpcAttempt(const Rpc& rpc, std::shared_ptr<grpc::Channel> channel, absl::Time connect_by,
                       grpc::CompletionQueue& queue)
    : rpc_(rpc) {
  context_.set_deadline(absl::ToChronoTime(rpc.deadline));
  stream_ = grpc::TemplatedGenericStub<Proto, Proto>(std::move(channel)).PrepareCall(&context_, rpc.method, &queue);
  connect_alarm_.Set(&queue, absl::ToChronoTime(connect_by), &alarm_tag_);
  stream_->StartCall(&step_tag_);
}

bool RpcAttempt::Advance(const Tag& tag, bool ok) {
  if (&tag == &step_tag_) {
    NextStep(ok);
  } else {
    alarm_pending_ = false;
    connect_timed_out_ = ok && step_ == Step::kStart;
    if (connect_timed_out_) Cancel();
  }
  return step_ == Step::kDone && !alarm_pending_;
}

void RpcAttempt::NextStep(bool ok) {
  switch (step_) {
    case Step::kStart:
      connect_alarm_.Cancel();
      sent_ = ok && !cancelled_;
      if (!sent_) break;
      step_ = Step::kWrite;
      return stream_->WriteLast(*rpc_.request, grpc::WriteOptions(), &step_tag_);
    case Step::kWrite:
      step_ = Step::kRead;
      return stream_->Read(rpc_.response.get(), &step_tag_);
    case Step::kRead:
      has_response_ = ok;
      break;
    case Step::kFinish:
    case Step::kDone:
      step_ = Step::kDone;
      return;
  }
  step_ = Step::kFinish;
  stream_->Finish(&status_, &step_tag_);
}

void RpcAttempt::Cancel() {
  cancelled_ = true;
  context_.TryCancel();
}

absl::Status RpcAttempt::status() const {
  if (connect_timed_out_) return absl::DeadlineExceededError("no connection in time");
  if (status_.ok() && !has_response_) return absl::InternalError("the response is missing or malformed");
  return ToAbsl(status_);
}

// The wrappers have the encoding of grpc.health.v1's messages, whose generated code could clash with a program's own.
RpcAttempt::Rpc MajorityCheck(absl::Time deadline) {
  auto service = std::make_unique<google::protobuf::StringValue>();
  service->set_value("troupe.majority");
  return {"/grpc.health.v1.Health/Check", std::move(service), std::make_unique<google::protobuf::Int32Value>(),
          deadline};
}

bool SaysServing(const RpcAttempt::Rpc& check) {
  return static_cast<const google::protobuf::Int32Value&>(*check.response).value() == 1;
}

}  // namespace troupe
