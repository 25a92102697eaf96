// The gRPC streams between nodes, declared in proto/troupe/internal/v1/link.proto.
//
// cluster/transport decides when to connect and queues the frames. This module supplies it with connections: grpc++
// dials them, and the node's own server (server/rpc) accepts them. Every lane is served both by gRPC and with the TCP
// framing, so nodes need not agree on which lanes they dial by gRPC.
//
//   TcpTransport transport;
//   DialWithGrpc(transport, DefaultGrpcLanes());
//   auto server = GrpcServer::Listen(host_port, transport, LinkMethods(transport));
//
// Read next: grpc_dialer.cc and link_service.cc for the two sides, and cluster/transport/lane_dial.h for the fallback.
#ifndef TROUPE_SERVER_PEER_GRPC_LINKS_H_
#define TROUPE_SERVER_PEER_GRPC_LINKS_H_

#include <map>
#include <set>
#include <string>

#include "cluster/transport/tcp_transport.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// The lanes on which gRPC costs less than 10% of key-value throughput; see docs/internals/transport.md.
std::set<Lane> DefaultGrpcLanes();

// Makes these lanes dial by gRPC. Call it before the transport starts. Each lane gets a thread at its first dial.
void DialWithGrpc(TcpTransport& transport, const std::set<Lane>& lanes);

// The methods of LinkService, which pass their streams to `transport`. It must outlive their server.
std::map<std::string, RpcMethod> LinkMethods(TcpTransport& transport);

}  // namespace troupe

#endif  // TROUPE_SERVER_PEER_GRPC_LINKS_H_
