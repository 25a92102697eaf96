// A node inside a program. NodeMain (node_main.h) is the shorter way if the node is all that the program does.
//
//   auto node = troupe::Node::Start({.config = {.name = "n2", .join = {"10.0.0.1:7101"}}}, std::move(app));
//   auto calculator = (*node)->actors().Lookup<Add, GetValue>("calculator");
//   ...
//   absl::Status stopped = (*node)->Stop();
//
// A Node leaves the process alone: it installs no signal handler, and changes no limit and no logging setting. It logs
// through glog. Several nodes may run in one process.
//
// Read next: cluster/app/app.h, node_options.h, node_runtime.h.
#ifndef TROUPE_SERVER_RUNTIME_NODE_H_
#define TROUPE_SERVER_RUNTIME_NODE_H_

#include <memory>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/app.h"
#include "server/runtime/node_options.h"

namespace troupe {

class NodeRuntime;

class Node {
 public:
  // Returns once the node is in its cluster, serves clients and has started the App. After an error, the ports and the
  // data directory are free again.
  static absl::StatusOr<std::unique_ptr<Node>> Start(NodeOptions options, const App& app = App());
  // Stops the node if Stop was not called.
  ~Node();

  // Hands leadership and names to other nodes, finishes calls in flight, lets exposed actors empty their mailboxes, and
  // releases the ports and the data directory. No actor runs afterwards. kDeadlineExceeded: calls or actors were cut
  // off at config.stop_timeout, and the node's memory is not freed. A handler that blocks its thread delays Stop until
  // it returns. Must not be called by an actor. A second call does nothing.
  absl::Status Stop();

  // Must not be used after Stop, and neither must the addresses that it has returned.
  ActorRegistry& actors();
  // The HOST:PORT for gRPC and peers, and that for HTTP, which is empty if HTTP is off.
  const std::string& address() const { return address_; }
  const std::string& http_address() const { return http_address_; }

 private:
  explicit Node(std::unique_ptr<NodeRuntime> runtime);

  std::unique_ptr<NodeRuntime> runtime_;
  const std::string address_;
  const std::string http_address_;
  std::thread decommission_watcher_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_H_
