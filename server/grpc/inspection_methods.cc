#include "server/grpc/inspection_methods.h"

#include <functional>
#include <utility>

#include "server/grpc/unary_method.h"

namespace troupe {
namespace {

template <typename Request, typename Response>
RpcMethod InspectorMethod(const ActorInspector& inspector,
                          void (ActorInspector::*handle)(const Request&, Duration, Done<Response>), RpcMethod method) {
  return Unary<Request, Response>(std::bind_front(handle, inspector), std::move(method));
}

}  // namespace

std::map<std::string, RpcMethod> InspectionMethods(const ActorInspector& inspector) {
  const std::string service = "/troupe.actor.v1.VirtualActorService/";
  const RpcMethod reading{.answers_may_be_large = true};
  const RpcMethod operating{.for_operators = true};
  return {{service + "ListTypes", InspectorMethod(inspector, &ActorInspector::ListTypes, operating)},
          {service + "ListVirtualActors", InspectorMethod(inspector, &ActorInspector::ListVirtualActors, reading)},
          {service + "DescribeActor", InspectorMethod(inspector, &ActorInspector::DescribeActor, reading)},
          {service + "ReadEvents", InspectorMethod(inspector, &ActorInspector::ReadEvents, reading)},
          {service + "ListDeadLetters", InspectorMethod(inspector, &ActorInspector::ListDeadLetters, reading)},
          {service + "ReplayDeadLetters", InspectorMethod(inspector, &ActorInspector::ReplayDeadLetters, operating)},
          {service + "DeleteActor", InspectorMethod(inspector, &ActorInspector::DeleteActor, operating)},
          {service + "ForgetType", InspectorMethod(inspector, &ActorInspector::ForgetType, operating)}};
}

}  // namespace troupe
