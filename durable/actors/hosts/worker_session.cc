#include "durable/actors/hosts/worker_session.h"

#include <atomic>
#include <utility>

#include "durable/actors/hosts/worker_turns.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxUnhandledFromWorker = 64 << 20;

class WorkerSession final : public ClientSession<actor::v1::HostRequest> {
 public:
  WorkerSession(Address<WorkerHost> host, std::shared_ptr<ClientSink> sink)
      : host_(std::move(host)), sink_(std::move(sink)) {}
  WorkerSession(const WorkerSession&) = delete;
  WorkerSession& operator=(const WorkerSession&) = delete;
  ~WorkerSession() override { host_.Stop(); }

  void Receive(actor::v1::HostRequest request) override {
    constexpr size_t kEnvelopeBytes = 256;
    const size_t bytes = request.ByteSizeLong() + kEnvelopeBytes;
    if (unhandled_->fetch_add(bytes) + bytes > kMaxUnhandledFromWorker) {
      return sink_->Finish(absl::UnavailableError("the worker sends faster than this node can handle"));
    }
    std::shared_ptr<void> counted(nullptr, [unhandled = unhandled_, bytes](void*) { *unhandled -= bytes; });
    host_.Tell(WorkerRequest{std::move(request), std::move(counted)});
  }

 private:
  const Address<WorkerHost> host_;
  const std::shared_ptr<ClientSink> sink_;
  const std::shared_ptr<std::atomic<size_t>> unhandled_ = std::make_shared<std::atomic<size_t>>(0);
};

}  // namespace

std::unique_ptr<ClientSession<actor::v1::HostRequest>> OpenWorkerSession(ActorSystem& system, const WorkerEnv& env,
                                                                         std::shared_ptr<ClientSink> sink) {
  Address<WorkerHost> host = system.Spawn<WorkerHost>(SpawnOptions{.mailbox_capacity = 2 * kMaxInvocations}, env, sink);
  return std::make_unique<WorkerSession>(std::move(host), std::move(sink));
}

}  // namespace troupe::durable
