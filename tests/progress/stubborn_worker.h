// A worker whose handlers ignore cancellation, as threads do. It runs only the first turn of each invocation.
#ifndef TROUPE_TESTS_PROGRESS_STUBBORN_WORKER_H_
#define TROUPE_TESTS_PROGRESS_STUBBORN_WORKER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "cluster/streams/client_stream.h"
#include "tests/progress/findings.h"
#include "tests/sim/harness/actor_cluster.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::sim {

// It must outlive the nodes, and be disconnected before its node is killed.
class StubbornWorker {
 public:
  // Fills in the result, and gives the time that the handler takes.
  using Handler = std::function<Duration(const actor::v1::Invocation&, actor::v1::InvocationResult::Turn&)>;

  StubbornWorker(ActorCluster& cluster, Findings& findings, actor::v1::HostRequest::Open open, Handler handler)
      : cluster_(cluster), findings_(findings), open_(std::move(open)), handler_(std::move(handler)) {}

  // Replaces any earlier stream.
  void Connect(const std::string& node);
  void Disconnect();
  const std::string& node() const { return node_; }

 private:
  class Sink;

  void Start(const actor::v1::Invocation& invocation);
  void Report(const actor::v1::InvocationResult& result);
  void ReportLeftoverEnded(const std::string& message_id);

  ActorCluster& cluster_;
  Findings& findings_;
  const actor::v1::HostRequest::Open open_;
  const Handler handler_;
  std::string node_;
  std::unique_ptr<ClientSession<actor::v1::HostRequest>> session_;
  int stream_ = 0;
  std::multiset<std::string> running_;  // message IDs
  uint32_t leftover_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_STUBBORN_WORKER_H_
