// Lets a service's ClientSession send on a streaming RPC.
#ifndef TROUPE_SERVER_API_CALL_SINK_H_
#define TROUPE_SERVER_API_CALL_SINK_H_

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "cluster/streams/client_stream.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class CallSink final : public ClientSink {
 public:
  explicit CallSink(std::shared_ptr<RpcCall> call) : call_(std::move(call)) {}

  void Send(std::string_view response) override { call_->SendBytes(response); }
  size_t unread_bytes() const override { return call_->untaken(); }
  void WhenRead(std::function<void()> then) override { call_->WhenTaken(std::move(then)); }
  bool Recall() override { return call_->Recall(); }
  void Finish(const absl::Status& status) override { call_->Finish(status); }

 private:
  const std::shared_ptr<RpcCall> call_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_API_CALL_SINK_H_
