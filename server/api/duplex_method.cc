#include "server/api/duplex_method.h"

#include <atomic>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "server/api/call_sink.h"
#include "server/node/node.h"

namespace troupe {
namespace {

constexpr Duration kHeartbeatInterval = absl::Seconds(2);
constexpr int kMaxSilentIntervals = 5;

// Silence is counted in intervals and not in time, so that a pause of this process ends no stream.
struct HeartbeatState {
  const std::shared_ptr<RpcCall> call;
  std::atomic<int> silent_intervals = 0;
  uint64_t partial_reads = call->partial_reads();  // at the last heartbeat
};

void ScheduleHeartbeat(Executor& executor, std::weak_ptr<HeartbeatState> stream) {
  (void)executor.RunAt(executor.Now() + kHeartbeatInterval, [&executor, stream = std::move(stream)] {
    const std::shared_ptr<HeartbeatState> heartbeats = stream.lock();
    if (heartbeats == nullptr) return;
    // On a slow link, the client's heartbeats are queued behind a large message.
    const uint64_t partial_reads = heartbeats->call->partial_reads();
    if (std::exchange(heartbeats->partial_reads, partial_reads) != partial_reads) heartbeats->silent_intervals = 0;
    if (++heartbeats->silent_intervals > kMaxSilentIntervals) {
      return heartbeats->call->Finish(absl::UnavailableError("the client has sent no heartbeat for 10 s"));
    }
    if (heartbeats->call->untaken() == 0) heartbeats->call->SendBytes("");
    ScheduleHeartbeat(executor, stream);
  });
}

class DuplexStream final : public RpcStream {
 public:
  DuplexStream(Executor& executor, const OpenSession& open, const std::shared_ptr<RpcCall>& call)
      : heartbeats_(std::make_shared<HeartbeatState>(call)), session_(open(std::make_shared<CallSink>(call))) {
    ScheduleHeartbeat(executor, heartbeats_);
  }

  void Take(const std::string& message) override {
    heartbeats_->silent_intervals = 0;
    if (message.empty() || session_.receive == nullptr) return;
    if (!session_.receive(message)) End(absl::InvalidArgumentError("a request of this stream cannot be parsed"));
  }
  void CallerEnded() override {
    if (session_.drain == nullptr || !session_.drain()) End(absl::OkStatus());
  }
  void Drain() override { End(absl::UnavailableError("this node is stopping: connect to another")); }

 private:
  void End(const absl::Status& status) {
    heartbeats_->call->Finish(status);
    session_ = {};
  }

  const std::shared_ptr<HeartbeatState> heartbeats_;
  UntypedSession session_;
};

}  // namespace

std::unique_ptr<RpcStream> UntypedDuplex(const ApiCall& call, const OpenSession& open) {
  return std::make_unique<DuplexStream>(call.backend.node.system().executor(), open, call.rpc);
}

}  // namespace troupe
