// Makes the handler of a table's row from the service's logic and the request's filter. The compiler checks that both
// take the same request. The templates are instantiated for each RPC, so all that they can share is in handlers.cc.
#ifndef TROUPE_SERVER_API_HANDLERS_H_
#define TROUPE_SERVER_API_HANDLERS_H_

#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"
#include "server/api/api.h"
#include "server/api/redaction.h"

namespace troupe {

std::vector<ApiService> KeyServices();
std::vector<ApiService> ActorServices();
std::vector<ApiService> MessagingServices();
std::vector<ApiService> AdminServices();

// The error for a request that cannot be parsed, where errors carry a CallError.
absl::Status UnparsableCall(const google::protobuf::MessageLite& request);
// Returns false, and finishes the call, if the bytes are not such a request.
bool ParseOrFinish(const ApiCall& call, const std::string& bytes, google::protobuf::MessageLite& request);

// The Done of a unary call.
class FinishCall {
 public:
  explicit FinishCall(const ApiCall& call) : rpc_(call.rpc), options_(&call.options) {}

  template <typename Response>
  void operator()(const absl::StatusOr<Response>& response) const {
    response.ok() ? rpc_->Finish(response.status(), &*response) : Fail(response.status());
  }

 private:
  void Fail(const absl::Status& error) const;

  std::shared_ptr<RpcCall> rpc_;
  const RpcMethod* options_;
};

// The same for a response that has an overload of Redact. It takes the permissions that the caller has at the end.
template <typename Response>
Done<Response> FinishRedacted(const ApiCall& call) {
  return [&access = call.backend.access, rpc = call.rpc, finish = FinishCall(call)](absl::StatusOr<Response> response) {
    if (response.ok()) Redact(*PermissionsOfCaller(access, *rpc), *response);
    finish(response);
  };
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

// Each file of tables overloads ServiceOf(const ApiBackend&, ServiceTag<S>) for the classes that have its logic.
template <typename Service>
struct ServiceTag {};

// What a row may name as its logic: a method of a service, or a function that finishes the call itself.
template <typename Logic>
struct LogicTraits;

template <typename Service, typename Argument, typename Response>
struct LogicTraits<void (Service::*)(Argument, Duration, Done<Response>)> {
  using Request = std::remove_cvref_t<Argument>;

  template <auto kLogic>
  static void Serve(const ApiCall& call, google::protobuf::Message& request) {
    (ServiceOf(call.backend, ServiceTag<Service>()).*kLogic)(static_cast<Argument&&>(request),
                                                             TimeoutOf(call.rpc->timeout()), FinishCall(call));
  }
};

template <typename Service, typename... Arguments>
struct LogicTraits<void (Service::*)(Arguments...) const> : LogicTraits<void (Service::*)(Arguments...)> {};

template <typename Argument>
struct LogicTraits<void (*)(const ApiCall&, Argument)> {
  using Request = std::remove_cvref_t<Argument>;

  template <auto kLogic>
  static void Serve(const ApiCall& call, google::protobuf::Message& request) {
    kLogic(call, static_cast<Argument&&>(request));
  }
};

template <typename Request>
using RequestFilter = absl::Status (*)(const FilterContext&, Request&);

// Adds a filter to any handler, such as {.open = OpenKvSession}.
template <typename Request, RequestFilter<Request> kFilter>
ApiHandler Filtered(ApiHandler handler) {
  handler.request = &Request::default_instance();
  handler.filter = [](const FilterContext& context, google::protobuf::Message& request) {
    return kFilter(context, static_cast<Request&>(request));
  };
  return handler;
}

// The handler of an RPC with one request. A service's method gets the caller's timeout as TimeoutOf bounds it.
template <auto kLogic>
ApiHandler Unary() {
  using Traits = LogicTraits<decltype(kLogic)>;
  const auto serve = [](const ApiCall& call, const std::string& bytes) {
    typename Traits::Request request;
    if (ParseOrFinish(call, bytes, request)) Traits::template Serve<kLogic>(call, request);
  };
  return {
      .request = &Traits::Request::default_instance(), .serve = serve, .serve_parsed = Traits::template Serve<kLogic>};
}

template <auto kLogic, RequestFilter<typename LogicTraits<decltype(kLogic)>::Request> kFilter>
ApiHandler Unary() {
  return Filtered<typename LogicTraits<decltype(kLogic)>::Request, kFilter>(Unary<kLogic>());
}

}  // namespace troupe

#endif  // TROUPE_SERVER_API_HANDLERS_H_
