#include "server/http/rpc_route.h"

#include <glog/logging.h>
#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "server/api/query_message.h"
#include "server/http/browser_rules.h"
#include "server/http/request_options.h"
#include "server/rpc/observed_call.h"

namespace troupe {
namespace {

Duration TimeoutOfRoute(const RpcMethod& method, const HttpRequest& request) {
  if (method.waits()) return absl::InfiniteDuration();  // the service derives it from the wait
  return request.Reads() ? kDefaultTimeout : kMaxHttpTimeout;
}

// A unary call whose response becomes JSON.
class JsonCall final : public RpcCall {
 public:
  JsonCall(const RpcMethod& method, const HttpRequest& request, HttpServer::Respond respond)
      : timeout_(TimeoutOfRoute(method, request)),
        peer_(request.peer),
        authorization_(TokenOf(request)),
        respond_(std::move(respond)) {}

  Duration timeout() const override { return timeout_; }
  bool gone() const override { return false; }
  const RemotePeer& peer() const override { return peer_; }
  const std::string& authorization() const override { return authorization_; }

  void Finish(const absl::Status& status, const google::protobuf::MessageLite* message) override {
    if (!status.ok()) return RespondWith(respond_, JsonFailure(status));
    // Printing is slow, so the server's thread does it, from a copy.
    const auto& response = static_cast<const google::protobuf::Message&>(*message);
    const std::shared_ptr<google::protobuf::Message> copy(response.New());
    copy->CopyFrom(response);
    respond_([copy] { return JsonAnswer(ToJson(*copy)); });
  }

  // Only streams use these, and they have no route.
  void Send(const google::protobuf::MessageLite&) override {}
  void SendBytes(std::string_view) override {}
  size_t untaken() const override { return 0; }
  void WhenTaken(std::function<void()>) override {}
  void KeepUntilOver(std::shared_ptr<void>) override {}

 private:
  const Duration timeout_;
  const RemotePeer peer_;
  const std::string authorization_;  // the bare token, since the console sends it in a cookie
  const HttpServer::Respond respond_;
};

// It is strict, since a misspelled `discard` would replay what should be deleted.
absl::Status ReadRequest(const HttpBinding& binding, const HttpRequest& request, google::protobuf::Message& message) {
  std::set<std::string> names = ParameterNames(message);
  names.insert(binding.more_parameters.begin(), binding.more_parameters.end());
  absl::Status status = CheckParameterNames(request, names);
  if (status.ok()) status = ReadQuery(request.query, message);
  return status.ok() && binding.read_more != nullptr ? binding.read_more(request.query, message) : status;
}

absl::Status ApplyFilter(const ApiMethod& rpc, const FilterContext& context, google::protobuf::Message& request) {
  if (rpc.handler.filter == nullptr || (context.principal.unrestricted() && !rpc.rule.sets_owner))
    return absl::OkStatus();
  CHECK(request.GetDescriptor() == rpc.handler.request->GetDescriptor()) << rpc.name;
  return rpc.handler.filter(context, request);
}

}  // namespace

absl::Status AuthorizeAs(const char* path, const FilterContext& context, google::protobuf::Message& request) {
  return ApplyFilter(*ApiMethods().at(path), context, request);
}

absl::Status AuthorizeQuery(const ApiMethod& rpc, const FilterContext& context, const HttpRequest& request) {
  const std::unique_ptr<google::protobuf::Message> message(rpc.handler.request->New());
  ReadQuery(request.query, *message).IgnoreError();  // AnswerWithRpc reports a malformed parameter
  return ApplyFilter(rpc, context, *message);
}

void AnswerWithRpc(const RouteCall& call) {
  const ApiMethod& rpc = *call.route.options.rpc;
  const GuardedOperation operation = call.route.operation();
  AccessControl& access = call.backend.access;
  const std::unique_ptr<google::protobuf::Message> request(rpc.handler.request->New());
  absl::Status status = ReadRequest(rpc.http, call.request, *request);
  // The service gets the very message that the filter has checked and completed.
  if (status.ok()) status = ApplyFilter(rpc, {access, call.principal, operation.name}, *request);

  std::shared_ptr<RpcCall> reply = std::make_shared<JsonCall>(rpc.options, call.request, call.respond);
  if (rpc.rule.audit != AccessRule::Audit::kDenials) {
    auto record = [&access, operation, principal = call.principal, summary = request->ShortDebugString()](
                      const absl::Status& outcome) { access.RecordCall(principal, operation, summary, outcome); };
    reply = std::make_shared<ObservedCall>(reply, std::move(record));
  }
  if (!status.ok()) return reply->Finish(status);
  rpc.handler.serve_parsed({call.backend.parts->api, rpc.options, reply}, *request);
}

}  // namespace troupe
