#include "server/grpc/worker_pool_methods.h"

#include <functional>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "cluster/app/call_error.h"
#include "cluster/workers/worker_pools.h"
#include "server/api/duplex_method.h"
#include "server/grpc/unary_method.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {
namespace {

void ServeSubmit(WorkerPools& pools, const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  messaging::v1::SubmitRequest request;
  if (!ParseOrFinish(*call, bytes, request)) return;
  const auto finish = [call](const absl::StatusOr<messaging::v1::SubmitResponse>& response) {
    call->Finish(response.status(), response.ok() ? &*response : nullptr);
  };
  call->KeepUntilOver(pools.Submit(std::move(request), call->timeout(), finish));
}

}  // namespace

std::map<std::string, RpcMethod> WorkerPoolMethods(WorkerPools& pools, Executor& executor) {
  using messaging::v1::ListWorkerPoolsRequest;
  using messaging::v1::ListWorkerPoolsResponse;
  const std::string service = "/troupe.messaging.v1.WorkerPoolService/";
  const auto list = [&pools](const ListWorkerPoolsRequest&, Duration timeout, Done<ListWorkerPoolsResponse> done) {
    pools.List(timeout, std::move(done));
  };
  const RpcMethod submit{
      .kind = RpcMethod::Kind::kLongPoll,
      .reply_dropped = CallFailure(CallError::OVERLOADED, CallError::DELIVERED,
                                   "the tasks ran, but this connection has too many unread replies for their results"),
      .request_too_large = Undelivered(CallError::TOO_LARGE, "the request is too large; submit at most 2 MiB at once"),
      .handle = std::bind_front(&ServeSubmit, std::ref(pools))};
  return {{service + "Submit", submit},
          {service + "Work", Duplex<messaging::v1::WorkRequest>(executor, std::bind_front(&WorkerPools::Work, &pools))},
          {service + "ListWorkerPools", Unary<ListWorkerPoolsRequest, ListWorkerPoolsResponse>(list)}};
}

}  // namespace troupe
