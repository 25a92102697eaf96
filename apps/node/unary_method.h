// Adapts a service function that takes a request and calls back with a response to a unary RPC method.
#ifndef TROUPE_APPS_NODE_UNARY_METHOD_H_
#define TROUPE_APPS_NODE_UNARY_METHOD_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "apps/rpc/rpc_call.h"
#include "cluster/operators/done.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"

namespace troupe {

// Returns `method` with its handler set. `handle` gets the caller's timeout as TimeoutOf bounds it.
template <typename Request, typename Response>
RpcMethod Unary(std::function<void(const Request&, Duration, Done<Response>)> handle, RpcMethod method = {}) {
  method.handle = [handle = std::move(handle)](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
    Request request;
    if (!request.ParseFromString(bytes)) {
      return call->Finish(absl::InvalidArgumentError("this is no " + request.GetTypeName()));
    }
    handle(request, TimeoutOf(call->timeout()), [call](absl::StatusOr<Response> response) {
      if (response.ok()) return call->Finish(absl::OkStatus(), &*response);
      // The services return kResourceExhausted only where a retry can succeed.
      call->Finish(WithRetryHint(response.status()));
    });
  };
  return method;
}

}  // namespace troupe

#endif  // TROUPE_APPS_NODE_UNARY_METHOD_H_
