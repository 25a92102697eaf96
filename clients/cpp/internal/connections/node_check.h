// Checks that an advertised address leads to the node that the cluster means.
//
// From behind a tunnel, or after a port has changed hands, such an address may lead to another cluster. So the routes
// give each node's identity, and on every new connection a client first asks who is there. Endpoints may lead to any
// node of the cluster (see cluster_binding.h).
//
// Read next: sessions.cc and node_connections.cc, which apply the check.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CHECK_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CHECK_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <memory>

#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {

inline constexpr char kUnconfirmedNode[] = "not confirmed as a node of this cluster";

bool IsExpectedNode(const kv::v1::Routes::Identity& expected, const kv::v1::Routes::Identity& actual);

// A session's request that does nothing but fetch the routes.
kv::v1::SessionRequest RoutesRequest();
// Makes that request in a session of its own. `routes` stays empty if the node knows none.
grpc::Status FetchRoutes(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                         kv::v1::Routes& routes);

// A channel reconnects by itself, and perhaps to another process. This fails the call of `context` before anything is
// sent, unless it uses the connection of an earlier call, whose auth_context() is given. The result becomes true then.
std::shared_ptr<const std::atomic<bool>> PinToConnection(grpc::ClientContext& context,
                                                         std::shared_ptr<const grpc::AuthContext> connection);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CHECK_H_
