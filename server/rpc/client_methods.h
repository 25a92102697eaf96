// What another protocol needs to serve the gRPC server's client methods under the same rules.
#ifndef TROUPE_SERVER_RPC_CLIENT_METHODS_H_
#define TROUPE_SERVER_RPC_CLIENT_METHODS_H_

#include <map>
#include <memory>
#include <string>

#include "server/rpc/reconnect_rounds.h"
#include "server/rpc/rpc_call.h"
#include "server/rpc/rpc_server.h"

namespace troupe {

struct ClientMethods {
  std::map<std::string, RpcMethod> by_path;  // with their access checks
  RpcServer::Admission admit;
  RpcServer::RefusalObserver report_refusal;
  std::shared_ptr<ReconnectRounds> reconnect_rounds = std::make_shared<ReconnectRounds>();
  std::function<ClusterNames()> cluster = [] { return ClusterNames(); };  // as RpcServer::cluster
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_CLIENT_METHODS_H_
