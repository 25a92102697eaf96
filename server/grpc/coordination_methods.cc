#include "server/grpc/coordination_methods.h"

#include <functional>
#include <memory>
#include <utility>

#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/watch_service.h"
#include "server/grpc/unary_method.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {
namespace {

void ServeWatch(WatchService& service, const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  kv::v1::WatchRequest request;
  if (!ParseOrFinish(*call, bytes, request)) return;
  call->KeepUntilOver(service.Watch(request, StreamingTo<WatchCaller>(call)));
}

template <typename Service, typename Request, typename Response>
RpcMethod ServiceMethod(Service& service, void (Service::*handle)(const Request&, Duration, Done<Response>),
                        RpcMethod method = {}) {
  return Unary<Request, Response>(std::bind_front(handle, &service), std::move(method));
}

}  // namespace

std::map<std::string, RpcMethod> CoordinationMethods(WatchService& watch, LeaseService& leases, LockService& locks) {
  const std::string lease = "/troupe.kv.v1.LeaseService/";
  const std::string lock = "/troupe.kv.v1.LockService/";
  // Revoke and Acquire can fail after their first write, so they mark their refusals themselves.
  const RpcMethod atomic{.atomic = true};
  const RpcMethod listing{.atomic = true, .answers_may_be_large = true};
  const RpcMethod long_poll{.kind = RpcMethod::Kind::kLongPoll};
  return {{"/troupe.kv.v1.WatchService/Watch",
           {.kind = RpcMethod::Kind::kSubscription, .handle = std::bind_front(&ServeWatch, std::ref(watch))}},
          {lease + "Grant", ServiceMethod(leases, &LeaseService::Grant, atomic)},
          {lease + "KeepAlive", ServiceMethod(leases, &LeaseService::KeepAlive, atomic)},
          {lease + "Revoke", ServiceMethod(leases, &LeaseService::Revoke)},
          {lease + "Describe", ServiceMethod(leases, &LeaseService::Describe, listing)},
          {lease + "List", ServiceMethod(leases, &LeaseService::List, listing)},
          {lock + "Acquire", ServiceMethod(locks, &LockService::Acquire, long_poll)},
          {lock + "Release", ServiceMethod(locks, &LockService::Release, atomic)},
          {lock + "Observe", ServiceMethod(locks, &LockService::Observe, {.kind = long_poll.kind, .atomic = true})}};
}

}  // namespace troupe
