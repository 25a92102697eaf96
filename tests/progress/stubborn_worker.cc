#include "tests/progress/stubborn_worker.h"

#include <glog/logging.h>

#include <string_view>

#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {

class StubbornWorker::Sink final : public ClientSink {
 public:
  explicit Sink(StubbornWorker& worker) : worker_(worker), stream_(worker.stream_) {}

  void Send(std::string_view bytes) override {
    if (stream_ != worker_.stream_) return;
    actor::v1::HostResponse response;
    CHECK(response.ParseFromString(std::string(bytes)));
    for (const actor::v1::Invocation& invocation : response.invocations()) worker_.Start(invocation);
  }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { worker_.cluster_.After(absl::ZeroDuration(), std::move(then)); }
  void Finish(const absl::Status&) override {}

 private:
  StubbornWorker& worker_;
  const int stream_;
};

void StubbornWorker::Connect(const std::string& node) {
  Disconnect();
  node_ = node;
  actor::v1::HostRequest request;
  *request.mutable_open() = open_;
  request.set_leftover(leftover_);
  request.mutable_leftover_messages()->Add(running_.begin(), running_.end());
  session_ = cluster_.node(node)->virtual_actors().OpenWorker(std::make_shared<Sink>(*this));
  session_->Receive(std::move(request));
}

void StubbornWorker::Disconnect() {
  session_.reset();
  ++stream_;
  leftover_ = static_cast<uint32_t>(running_.size());
}

void StubbornWorker::Start(const actor::v1::Invocation& invocation) {
  const std::string id = invocation.turns(0).message_id();
  if (running_.contains(id)) findings_.Fail("second run", id, " runs twice at once in a worker");
  running_.insert(id);
  actor::v1::InvocationResult result;
  result.set_id(invocation.id());
  result.set_more(true);
  if (invocation.turns_size() > 1) Report(result);
  result.set_more(false);
  const Duration time = handler_(invocation, *result.add_turns());
  cluster_.After(time, [this, id, result, stream = stream_] {
    running_.extract(id);
    stream == stream_ ? Report(result) : ReportLeftoverEnded(id);
  });
}

void StubbornWorker::Report(const actor::v1::InvocationResult& result) {
  actor::v1::HostRequest request;
  *request.add_results() = result;
  session_->Receive(std::move(request));
}

void StubbornWorker::ReportLeftoverEnded(const std::string& message_id) {
  actor::v1::HostRequest request;
  request.set_leftover(--leftover_);
  request.add_ended_messages(message_id);
  if (session_ != nullptr) session_->Receive(std::move(request));
}

}  // namespace troupe::sim
