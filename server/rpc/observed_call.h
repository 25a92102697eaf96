// Lets a wrapper of a method learn how a call ends.
#ifndef TROUPE_SERVER_RPC_OBSERVED_CALL_H_
#define TROUPE_SERVER_RPC_OBSERVED_CALL_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/rpc/rpc_call.h"

namespace troupe {

// Stands for `call`, and gives `on_finish` its status before the caller gets it.
class ObservedCall final : public RpcCall {
 public:
  ObservedCall(std::shared_ptr<RpcCall> call, std::function<void(const absl::Status&)> on_finish)
      : call_(std::move(call)), on_finish_(std::move(on_finish)) {}

  absl::Duration timeout() const override { return call_->timeout(); }
  bool gone() const override { return call_->gone(); }
  const RemotePeer& peer() const override { return call_->peer(); }
  const std::string& authorization() const override { return call_->authorization(); }
  std::string_view traceparent() const override { return call_->traceparent(); }
  std::string_view tracestate() const override { return call_->tracestate(); }
  bool requires_leader() const override { return call_->requires_leader(); }
  uint64_t partial_reads() const override { return call_->partial_reads(); }
  void Send(const google::protobuf::MessageLite& message) override { call_->Send(message); }
  void SendBytes(std::string_view serialized) override { call_->SendBytes(serialized); }
  size_t untaken() const override { return call_->untaken(); }
  void WhenTaken(std::function<void()> then) override { call_->WhenTaken(std::move(then)); }
  bool Recall() override { return call_->Recall(); }
  void KeepUntilOver(std::shared_ptr<void> work) override { call_->KeepUntilOver(std::move(work)); }
  void Finish(const absl::Status& status, const google::protobuf::MessageLite* message) override {
    on_finish_(status);
    call_->Finish(status, message);
  }

 private:
  const std::shared_ptr<RpcCall> call_;
  const std::function<void(const absl::Status&)> on_finish_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_OBSERVED_CALL_H_
