// How a program configures a node that it embeds.
#ifndef TROUPE_SERVER_RUNTIME_NODE_OPTIONS_H_
#define TROUPE_SERVER_RUNTIME_NODE_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "cluster/transport/transport.h"
#include "server/config/node_config.h"

namespace troupe {

struct NodeOptions {
  // The settings of troupe-node, with the same defaults and checks. log_level and log_format apply only to NodeMain.
  NodeConfig config;
  // How long Node::Start waits when the node joins a cluster for the first time. NodeMain waits without limit.
  absl::Duration join_timeout = absl::Seconds(30);
  // Called on one of the node's threads when the node must not go on. By default the error is printed and the process
  // exits with 1, unless Node::Start can still return it.
  //  - The cluster rejects this node, for example because it was replaced. If the callback returns, stop the node
  //    promptly from another thread.
  //  - The disk has failed. The process exits when the callback returns, since the node could acknowledge lost writes.
  std::function<void(const absl::Status& reason)> on_fatal;
  // The threads that run actors, the store's included; 0 for one per core. Fewer suit a node that shares its machine.
  int workers = 0;
  // Prefer config.shards, which overrides this for a new cluster. 0 for the default.
  uint32_t shards = 0;
  // For benchmarks: the lanes that this node dials by gRPC, if not the default ones. With config.peer_transport "tcp"
  // there are none.
  std::optional<std::set<Lane>> grpc_lanes;
  // Called once, on a thread of its own, when the node has been decommissioned, has finished its calls and has left the
  // cluster. It should tell another thread to call Node::Stop. NodeMain exits with 0 instead.
  std::function<void()> on_decommissioned;
  // Called with the reason while the node waits for its cluster, up to ten times a second, and when it begins to stop.
  // It must not block. NodeMain tells systemd instead.
  std::function<void(const std::string& reason)> on_not_ready;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_OPTIONS_H_
