// The table of etcd's RPCs, with one row for each, as in server/api/. gRPC and the JSON gateway both serve it.
//
// Read next: method_guard.h, which calls the rows.
#ifndef TROUPE_SERVER_ETCD_METHODS_H_
#define TROUPE_SERVER_ETCD_METHODS_H_

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "actor/base/time.h"
#include "server/api/api.h"

namespace troupe::etcd {

class RecipeRunner;

// An admitted call. It is valid until the handler returns.
struct EtcdCall {
  const ApiBackend& backend;
  const std::shared_ptr<RpcCall>& rpc;
  GuardedOperation operation;
  const Principal& principal;
  std::string keyspace;
  // Counts the queued renewals of all the node's KeepAlive streams.
  const std::shared_ptr<std::atomic<size_t>>& pending_renewals;
  RecipeRunner& recipes;
};

// Finishes the call if it returns false.
bool ParseRequest(const EtcdCall& call, const std::string& bytes, google::protobuf::MessageLite& request);

// A call without a deadline gets the longest time, because Kubernetes sets none for its largest lists.
Duration TimeoutFor(const EtcdCall& call);

// A callback for EtcdService that finishes the call with `response` under the result's header, or with its error.
template <typename Response>
auto ReplyWithHeader(std::shared_ptr<RpcCall> rpc, Response response) {
  return [rpc = std::move(rpc), response = std::move(response)](const auto& result) mutable {
    if (result.ok()) *response.mutable_header() = result->header();
    rpc->Finish(result.status(), &response);
  };
}

struct EtcdMethod {
  std::optional<AccessKind> needs;  // without it, anyone may call
  void (*serve)(const EtcdCall&, const std::string& request) = nullptr;
  std::unique_ptr<RpcStream> (*open)(const EtcdCall&) = nullptr;  // in place of `serve`, for a stream
  RpcMethod options = {};
  AccessRule::Audit audit = AccessRule::Audit::kDenials;
};

// By their paths, such as "/etcdserverpb.KV/Range".
const std::map<std::string, EtcdMethod>& EtcdMethods();

// The error for any other path, which says what to use instead.
absl::Status UnsupportedMethod(const std::string& path);

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_METHODS_H_
