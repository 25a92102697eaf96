// Runs the handlers of an ActorProgram in virtual time, and follows host.proto as the SDKs do. It checks that the node
// respects its concurrency.
#ifndef TROUPE_TESTS_PROGRESS_SIMULATED_WORKER_H_
#define TROUPE_TESTS_PROGRESS_SIMULATED_WORKER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/streams/client_stream.h"
#include "tests/progress/actor_client.h"
#include "tests/progress/actor_program.h"
#include "tests/progress/findings.h"
#include "tests/progress/turn_history.h"
#include "tests/sim/harness/actor_cluster.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::sim {

class SimulatedWorker {
 public:
  struct Env {
    ActorCluster& cluster;
    const ActorProgram& program;
    ActorClient& client;
    TurnHistory& history;
    Findings& findings;
  };

  // It connects to any node, and must outlive the nodes.
  SimulatedWorker(const Env& env, std::string name, WorkerShape shape);

  void Drain();
  void Kill();
  // Ends the stream. The worker cancels its handlers, and reconnects unless it is draining.
  void Disconnect();

  const WorkerShape& shape() const { return shape_; }
  const std::string& node() const { return node_; }
  // The worker, its node and the number of its stream: "w1@n3/2".
  std::string stream() const;
  bool leaving() const { return leaving_; }
  bool connected() const { return session_ != nullptr; }
  bool serving() const { return opened_ && !leaving_; }
  int free_places() const;
  // The number of invocations since the last call.
  int TakeInvocationCount() { return std::exchange(invocations_, 0); }
  std::string ToString() const;

 private:
  class Sink;
  struct Run;
  using RunPtr = std::shared_ptr<Run>;

  void Connect();
  void Receive(const actor::v1::HostResponse& response);
  void OnFinished(const absl::Status& status);
  void CheckConcurrency(const actor::v1::Invocation& invocation);
  void Start(const RunPtr& run);
  void BeginTurn(const RunPtr& run);
  void ContinueTurn(const RunPtr& run, size_t next_ask);
  void EndTurn(const RunPtr& run);
  // Spends half of the handler's time.
  void Work(const RunPtr& run, std::function<void()> then);
  void Cancel(const RunPtr& run);
  void End(const RunPtr& run);
  void Report(Run& run, bool more);
  uint32_t CountLeftover() const;

  const Env env_;
  const std::string name_;
  const WorkerShape shape_;
  std::string node_;
  int stream_number_ = 1;
  std::unique_ptr<ClientSession<actor::v1::HostRequest>> session_;
  bool opened_ = false;
  bool leaving_ = false;
  int invocations_ = 0;
  std::vector<RunPtr> runs_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_SIMULATED_WORKER_H_
