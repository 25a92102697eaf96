// What a response tells a client about the node's cluster.
#ifndef TROUPE_SERVER_RPC_CLUSTER_NAMES_H_
#define TROUPE_SERVER_RPC_CLUSTER_NAMES_H_

#include <string>
#include <string_view>

namespace troupe {

struct ClusterNames {
  std::string_view id = {};  // empty while the node names no cluster; it lasts as long as the server
  std::string origin = {};   // the cluster that this one replaces, so that its clients may move here; or empty
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_CLUSTER_NAMES_H_
