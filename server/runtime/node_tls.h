// The TLS context of each of a node's ports.
#ifndef TROUPE_SERVER_RUNTIME_NODE_TLS_H_
#define TROUPE_SERVER_RUNTIME_NODE_TLS_H_

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/tls/tls_context.h"
#include "server/config/node_config.h"

namespace troupe {

struct NodeTls {
  // The errors are those of TlsContext::Load.
  static absl::StatusOr<NodeTls> Load(const NodeConfig& config);

  // Each context once.
  std::vector<std::shared_ptr<TlsContext>> All() const;

  // Null for a port without TLS. A client port without a certificate of its own shares `node`. Peers use only `node`.
  std::shared_ptr<TlsContext> node, etcd, http;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_TLS_H_
