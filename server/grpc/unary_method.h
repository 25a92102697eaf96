// Adapts a service function that takes a request and calls back with a response to a unary RPC method, and one
// that streams its responses to a call.
#ifndef TROUPE_SERVER_GRPC_UNARY_METHOD_H_
#define TROUPE_SERVER_GRPC_UNARY_METHOD_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Returns false, and finishes the call, if the bytes are not such a request.
template <typename Request>
bool ParseOrFinish(RpcCall& call, const std::string& bytes, Request& request) {
  if (request.ParseFromString(bytes)) return true;
  call.Finish(absl::InvalidArgumentError("cannot parse the request as " + request.GetTypeName()));
  return false;
}

// A ScanCaller or WatchCaller that asks for the next message when the client has taken the last one.
template <typename Caller>
Caller StreamingTo(const std::shared_ptr<RpcCall>& call) {
  return {.take =
              [call](const auto& response, std::function<void()> next) {
                call->Send(response);
                call->WhenTaken(std::move(next));
              },
          .end = [call](const absl::Status& status) { call->Finish(WithRetryHint(status)); }};
}

// Returns `method` with its handler set. `handle` gets the caller's timeout as TimeoutOf bounds it.
template <typename Request, typename Response>
RpcMethod Unary(std::function<void(const Request&, Duration, Done<Response>)> handle, RpcMethod method = {}) {
  method.handle = [handle = std::move(handle), atomic = method.atomic](const std::shared_ptr<RpcCall>& call,
                                                                       const std::string& bytes) {
    Request request;
    if (!ParseOrFinish(*call, bytes, request)) return;
    handle(request, TimeoutOf(call->timeout()), [call, atomic](absl::StatusOr<Response> response) {
      if (response.ok()) return call->Finish(absl::OkStatus(), &*response);
      // The services return kResourceExhausted only where a retry can succeed.
      call->Finish(WithRetryHint(atomic ? AsRefusal(response.status()) : response.status()));
    });
  };
  return method;
}

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_UNARY_METHOD_H_
