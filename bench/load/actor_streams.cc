#include "bench/load/actor_streams.h"

#include <grpcpp/grpcpp.h>

#include <utility>

#include "bench/harness/call_loop.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/actor/v1/actor.grpc.pb.h"

namespace troupe::bench {

class ActorStreams::Impl {
 public:
  Impl(std::vector<std::string> addresses, const ClientOptions& options, OnResult on_result, OnEnd on_end)
      : addresses_(std::move(addresses)),
        on_result_(std::move(on_result)),
        on_end_(std::move(on_end)),
        channels_(options),
        streams_(addresses_.size()) {}

  ~Impl() {
    for (size_t node = 0; node < streams_.size(); ++node) Cancel(node);
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) delete static_cast<Operation*>(tag);
  }

  actor::v1::ClientFrame& Add(size_t node) {
    if (streams_[node] == nullptr) Open(node);
    return *streams_[node]->unsent.add_frames();
  }

  void Cancel(size_t node) {
    if (streams_[node] != nullptr) streams_[node]->context.TryCancel();
  }

  bool Poll(absl::Duration timeout) {
    for (const std::shared_ptr<Stream>& stream : streams_) {
      if (stream != nullptr) Write(stream);
    }
    if (!Receive(timeout)) return false;
    for (int i = 0; i < kEventsPerPoll && Receive(absl::ZeroDuration());) ++i;
    return true;
  }

 private:
  // Results that are ready are taken together, so that the calls which follow them share a message.
  static constexpr int kEventsPerPoll = 16;

  struct Stream {
    size_t node = 0;
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncReaderWriter<actor::v1::ClientFrames, actor::v1::ServerFrames>> call;
    actor::v1::ClientFrames unsent;
    actor::v1::ServerFrames received;
    grpc::Status status;
    bool writable = false;
  };
  enum class Step { kStart, kRead, kWrite, kFinish };
  struct Operation {
    std::shared_ptr<Stream> stream;
    Step step;
  };

  void Open(size_t node) {
    const auto stream = streams_[node] = std::make_shared<Stream>();
    stream->node = node;
    stream->call = actor::v1::ActorService::NewStub(channels_.Connect(addresses_[node]))
                       ->AsyncConnect(&stream->context, &queue_, new Operation{stream, Step::kStart});
  }

  void Write(const std::shared_ptr<Stream>& stream) {
    if (!stream->writable || stream->unsent.frames().empty()) return;
    stream->writable = false;
    stream->call->Write(stream->unsent, new Operation{stream, Step::kWrite});
    stream->unsent.Clear();
  }

  bool Receive(absl::Duration timeout) {
    void* tag = nullptr;
    bool ok = false;
    const gpr_timespec deadline = timeout <= absl::ZeroDuration()
                                      ? gpr_inf_past(GPR_CLOCK_MONOTONIC)
                                      : gpr_time_from_micros(absl::ToInt64Microseconds(timeout), GPR_TIMESPAN);
    if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
    const std::unique_ptr<Operation> operation(static_cast<Operation*>(tag));
    Complete(operation->stream, operation->step, ok);
    return true;
  }

  void Complete(const std::shared_ptr<Stream>& stream, Step step, bool ok) {
    if (step == Step::kFinish) {
      streams_[stream->node] = nullptr;
      on_end_(stream->node, ToAbsl(stream->status));
    } else if (step == Step::kWrite) {
      stream->writable = ok;
    } else if (!ok) {
      stream->call->Finish(&stream->status, new Operation{stream, Step::kFinish});
    } else {
      if (step == Step::kStart) stream->writable = true;
      for (const actor::v1::ServerFrame& frame : stream->received.frames()) on_result_(frame);
      stream->call->Read(&stream->received, new Operation{stream, Step::kRead});
    }
  }

  const std::vector<std::string> addresses_;
  const OnResult on_result_;
  const OnEnd on_end_;
  ChannelFactory channels_;
  grpc::CompletionQueue queue_;                   // outlives the streams
  std::vector<std::shared_ptr<Stream>> streams_;  // one for each node, or null
};

ActorStreams::ActorStreams(std::vector<std::string> addresses, const ClientOptions& options, OnResult on_result,
                           OnEnd on_end)
    : impl_(std::make_unique<Impl>(std::move(addresses), options, std::move(on_result), std::move(on_end))) {}
ActorStreams::~ActorStreams() = default;

actor::v1::ClientFrame& ActorStreams::Add(size_t node) { return impl_->Add(node); }
void ActorStreams::Cancel(size_t node) { impl_->Cancel(node); }
bool ActorStreams::Poll(absl::Duration timeout) { return impl_->Poll(timeout); }

}  // namespace troupe::bench
