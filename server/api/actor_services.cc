// The services that call, inspect and host actors: their filters, their handlers, and then their tables.
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cluster/app/app_host.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "cluster/app/call_stream.h"
#include "cluster/app/payload_codec.h"
#include "cluster/tracing/trace_context.h"
#include "cluster/transport/event_loop.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/rate_limiters.h"
#include "proto/call_status.h"
#include "server/api/duplex_method.h"
#include "server/api/filter_parts.h"
#include "server/api/handlers.h"
#include "server/api/redaction.h"
#include "server/node/node.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/actor/v1/host.pb.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

static CallRouter& ServiceOf(const ApiBackend& api, ServiceTag<CallRouter>) { return api.node.app_host().router(); }
static ActorService& ServiceOf(const ApiBackend& api, ServiceTag<ActorService>) { return api.node.actor_service(); }
static ActorInspector ServiceOf(const ApiBackend& api, ServiceTag<ActorInspector>) {
  return {api.node.cluster(), api.node.kv().router(), api.node.virtual_actors()};
}
static RateLimiters ServiceOf(const ApiBackend& api, ServiceTag<RateLimiters>) {
  return {api.node.kv().router(), api.node.virtual_actors()};
}

namespace {

namespace actor1 = actor::v1;

// An empty type lists the actors of all types.
std::string PrefixOfActorType(const std::string& type) { return type.empty() ? "" : type + ":"; }

absl::Status Authorize(const FilterContext& context, actor1::LookupRequest& request) {
  return NeedForCall(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::Call& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  ScopeIdempotencyKey(context.principal, *request.mutable_idempotency_key());
  return NeedForCall(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListVirtualActorsRequest& request) {
  // The service rejects a prefix that it would not apply.
  return Need(context, AccessKind::kCallOrInspectPrefix, PrefixOfActorType(request.type()) + request.id_prefix());
}

template <typename Request>
absl::Status AuthorizeInspection(const FilterContext& context, Request& request) {
  return Need(context, AccessKind::kInspect, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::GetActorStatusRequest& request) {
  return Need(context, AccessKind::kCallOrInspect, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListDeadLettersRequest& request) {
  if (request.type().empty()) return AuthorizeInspection(context, request);
  // A grant that covers the name "TYPE:" covers all actors of the type.
  absl::Status status = Need(context, AccessKind::kInspect, PrefixOfActorType(request.type()));
  return status.ok() && !request.actor().empty() ? AuthorizeInspection(context, request) : status;
}

// A dead letter may be a message that no client could send, so `call` is not enough. The service rejects a request that
// names both a type and an actor.
absl::Status Authorize(const FilterContext& context, actor1::ReplayDeadLettersRequest& request) {
  return Need(context, AccessKind::kManage,
              request.type().empty() ? request.actor() : PrefixOfActorType(request.type()));
}

absl::Status Authorize(const FilterContext& context, actor1::DeleteActorRequest& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return Need(context, AccessKind::kManage, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::GetRunRequest& request) {
  return Need(context, AccessKind::kCallOrInspect, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListRunsRequest& request) {
  return Need(context, AccessKind::kCallOrInspectPrefix, PrefixOfActorType(request.type()));
}

absl::Status Authorize(const FilterContext& context, actor1::ThrottleRequest& request) {
  return NeedForCall(context, AccessKind::kThrottle, absl::StrCat(kLimiterActorType, ":", request.limiter()));
}

// The switch has no default, so that a new kind of frame does not compile until it has a check.
absl::Status Authorize(const FilterContext& context, actor1::ClientFrame& frame) {
  switch (frame.kind_case()) {
    case actor1::ClientFrame::kAsk:
      return Authorize(context, *frame.mutable_ask());
    case actor1::ClientFrame::kTell:
      return Authorize(context, *frame.mutable_tell());
    case actor1::ClientFrame::KIND_NOT_SET:
      break;
  }
  return absl::OkStatus();
}

void AddDenial(actor1::ServerFrames& response, uint64_t id, const absl::Status& reason) {
  actor1::ServerFrame& frame = *response.add_frames();
  frame.set_id(id);
  actor1::ServerFrame::Failure& failure = *frame.mutable_failure();
  failure.set_code(reason.raw_code());
  failure.set_message(std::string(reason.message()));
  *failure.mutable_error() = CallErrorOf(reason).value_or(actor1::CallError());
}

absl::Status Authorize(const FilterContext& context, actor1::ClientFrames& request) {
  return AuthorizeEach<actor1::ServerFrames, actor1::ClientFrame>(context, *request.mutable_frames(), Authorize,
                                                                  AddDenial);
}

// The owner derives the IDs of steps and unnamed children from the run's name, which a result does not have. So they
// need a grant that covers the name "TYPE:", and with it all actors of the type.
absl::Status AuthorizeEntry(const FilterContext& context, const actor1::RunCommand::Make& make) {
  const std::string& name = make.name();
  switch (make.kind()) {
    case actor1::Run::Entry::CALL:
      return Need(context, AccessKind::kCall, absl::StrCat(name.substr(0, name.rfind('.')), ":"));
    case actor1::Run::Entry::CHILD:
      return Need(context, AccessKind::kCall, absl::StrCat(name, ":", make.child_id()));
    default:
      return absl::OkStatus();
  }
}

absl::Status AuthorizeSends(const FilterContext& context, const actor1::InvocationResult::Turn& turn) {
  for (const auto* sends : {&turn.sends(), &turn.tells()}) {
    for (const actor1::InvocationResult::Send& send : *sends) {
      if (absl::Status status = Need(context, AccessKind::kCall, send.actor()); !status.ok()) return status;
    }
  }
  for (const actor1::RunCommand& command : turn.commands()) {
    if (absl::Status status = AuthorizeEntry(context, command.make()); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// A hosted actor may send only to actors that its worker may call. The turns after a denied one have seen its state, so
// WorkerHost has them run again if the actor is durable.
void FailDeniedTurns(const FilterContext& context, actor1::InvocationResult& result) {
  for (actor1::InvocationResult::Turn& turn : *result.mutable_turns()) {
    const absl::Status status = AuthorizeSends(context, turn);
    if (status.ok()) continue;
    turn.Clear();
    turn.set_code(status.raw_code());
    turn.set_error(absl::StrCat("the actor's worker cannot send its message: ", status.message()));
  }
}

absl::Status Authorize(const FilterContext& context, actor1::HostRequest& request) {
  for (const actor1::HostRequest::Type& type : request.open().types()) {
    if (absl::Status status = NeedForStream(context, AccessKind::kHost, type.name()); !status.ok()) return status;
  }
  for (actor1::InvocationResult& result : *request.mutable_results()) FailDeniedTurns(context, result);
  return absl::OkStatus();
}

class ConnectStream final : public RpcStream {
 public:
  ConnectStream(CallRouter& router, AccessControl& access, const std::shared_ptr<RpcCall>& call)
      : stream_(std::make_shared<CallStream>(
            router, CallStream::Sink{
                        .send = [call](const actor::v1::ServerFrames& frames) { call->Send(frames); },
                        .finish = [call](const absl::Status& status) { call->Finish(status); },
                        .timeout_of = [](uint32_t ms) { return TimeoutOf(ms); },
                        .defer = [](std::function<void()> task) { return EventLoop::AtEndOfRound(std::move(task)); },
                        .redact =
                            [&access, call](const std::string& actor, const absl::Status& error) {
                              return RedactCallError(*PermissionsOfCaller(access, *call), actor, error);
                            }})),
        trace_context_(ValidTraceContext(call->traceparent(), call->tracestate())) {}

  void Take(const std::string& message) override {
    actor::v1::ClientFrames frames;
    if (!frames.ParseFromString(message)) return stream_->Close(UnparsableCall(frames));
    const TraceScope scope(trace_context_);
    stream_->Receive(std::move(frames));
  }
  void CallerEnded() override { stream_->Close(absl::OkStatus()); }
  void Drain() override {
    stream_->Close(
        absl::UnavailableError("this node is stopping or cut off; calls without a result were not delivered"));
  }

 private:
  const std::shared_ptr<CallStream> stream_;
  const std::string trace_context_;
};

std::unique_ptr<RpcStream> OpenConnect(const ApiCall& call) {
  return std::make_unique<ConnectStream>(call.backend.node.app_host().router(), call.backend.access, call.rpc);
}

std::unique_ptr<RpcStream> OpenHost(const ApiCall& call) {
  return Duplex(call, call.backend.node.virtual_actors(), &VirtualRuntime::OpenWorker);
}

// It looks up the caller's permissions only after a failure, so that a successful call does not pay for that.
template <typename Response>
Done<Response> FinishActorCall(const ApiCall& call, std::string actor) {
  return [&access = call.backend.access, rpc = call.rpc,
          actor = std::move(actor)](const absl::StatusOr<Response>& response) {
    if (response.ok()) return rpc->Finish(absl::OkStatus(), &*response);
    rpc->Finish(RedactCallError(*PermissionsOfCaller(access, *rpc), actor, response.status()));
  };
}

void ServeAsk(const ApiCall& call, actor1::Call request) {
  Done<actor1::Reply> done = FinishActorCall<actor1::Reply>(call, request.actor());
  ServiceOf(call.backend, ServiceTag<CallRouter>())
      .Ask(std::move(request), TimeoutOf(call.rpc->timeout()), std::move(done));
}

void ServeTell(const ApiCall& call, actor1::Call request) {
  Done<actor1::Accepted> done = FinishActorCall<actor1::Accepted>(call, request.actor());
  ServiceOf(call.backend, ServiceTag<CallRouter>())
      .Tell(std::move(request), TimeoutOf(call.rpc->timeout()), std::move(done));
}

void ServeActorListing(const ApiCall& call, const actor1::ListVirtualActorsRequest& request) {
  ServiceOf(call.backend, ServiceTag<ActorInspector>())
      .ListVirtualActors(request, TimeoutOf(call.rpc->timeout()),
                         FinishRedacted<actor1::ListVirtualActorsResponse>(call));
}

void ServeActorStatus(const ApiCall& call, const actor1::GetActorStatusRequest& request) {
  ServiceOf(call.backend, ServiceTag<ActorInspector>())
      .GetActorStatus(request, call.rpc->timeout(), FinishRedacted<actor1::ActorStatus>(call));
}

void ServeRun(const ApiCall& call, const actor1::GetRunRequest& request) {
  ServiceOf(call.backend, ServiceTag<ActorInspector>())
      .GetRun(request, call.rpc->timeout(), FinishRedacted<actor1::GetRunResponse>(call));
}

void ServeRunListing(const ApiCall& call, const actor1::ListRunsRequest& request) {
  ServiceOf(call.backend, ServiceTag<ActorInspector>())
      .ListRuns(request, TimeoutOf(call.rpc->timeout()), FinishRedacted<actor1::ListRunsResponse>(call));
}

// As in ?statuses=FAILED,CANCELLED.
absl::Status ReadRunStatuses(const UrlQuery& query, google::protobuf::Message& request) {
  const auto names = query.find("statuses");
  if (names == query.end()) return absl::OkStatus();
  for (const absl::string_view name : absl::StrSplit(names->second, ',', absl::SkipEmpty())) {
    actor1::Run::Status status;
    if (!actor1::Run::Status_Parse(std::string(name), &status)) {
      return absl::InvalidArgumentError("statuses must list PENDING, RUNNING, COMPLETED, FAILED or CANCELLED");
    }
    static_cast<actor1::ListRunsRequest&>(request).add_statuses(status);
  }
  return absl::OkStatus();
}

ApiService ActorRpcs() {
  const RpcMethod calling{
      .calls_actor = true,
      .reply_dropped = CallFailure(CallError::OVERLOADED, CallError::DELIVERED,
                                   "the reply was dropped, because this connection has too many unread replies"),
      .request_too_large = Undelivered(
          CallError::TOO_LARGE,
          absl::StrCat("the request is too large: the limit for its payload is ", kMaxCallPayloadBytes, " bytes"))};
  const std::vector<ApiMethod> rows = {
      {"Lookup", Unary<&CallRouter::Lookup, Authorize>(), allow::kGranted, calling},
      {"Ask", Unary<ServeAsk, Authorize>(), allow::kGranted, calling},
      {"Tell", Unary<ServeTell, Authorize>(), allow::kGranted, calling},
      {"Connect", Filtered<actor1::ClientFrames, Authorize>({.open = OpenConnect}), allow::kGranted,
       RpcMethod{.cut_off = WhenCutOff::kDrain}},
      {"ListActors",
       Unary<&ActorService::ListActors>(),
       allow::kMonitor,
       {.for_operators = true},
       HttpBinding{"GET /api/v1/actors", kMonitoringRoutes}},
  };
  return {"troupe.actor.v1.ActorService", ServiceHealth::kWithNode, rows};
}

ApiService HostRpcs() {
  const std::vector<ApiMethod> rows = {
      {"Host", Filtered<actor1::HostRequest, Authorize>({.open = OpenHost}), allow::kGranted,
       RpcMethod{.cut_off = WhenCutOff::kActorHost}},
  };
  return {"troupe.actor.v1.HostService", ServiceHealth::kWithNode, rows};
}

ApiService VirtualActorRpcs() {
  const RpcMethod reading{.answers_may_be_large = true};
  const RpcMethod operating{.for_operators = true};
  const RpcMethod polling{
      .kind = RpcMethod::Kind::kLongPoll, .counts_as_subscription = true, .cut_off = WhenCutOff::kAwaitsQuorum};
  // Applications make these calls, and must not use up the operators' budget.
  const RpcMethod managing;
  const std::vector<ApiMethod> rows = {
      // IDs are users' data, as keys are, so the monitor permission shows only the types.
      {"ListTypes", Unary<&ActorInspector::ListTypes>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/virtual/types", kMonitoringRoutes}},
      {"ListVirtualActors", Unary<ServeActorListing, Authorize>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/virtual/actors", kInspectionRoutes}},
      {"DescribeActor", Unary<&ActorInspector::DescribeActor, AuthorizeInspection>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/virtual/describe", kInspectionRoutes}},
      {"GetActorStatus", Unary<ServeActorStatus, Authorize>(), allow::kGranted, polling,
       HttpBinding{"GET /api/v1/virtual/status", kInspectionRoutes}},
      {"ReadEvents", Unary<&ActorInspector::ReadEvents, AuthorizeInspection>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/virtual/events", kInspectionRoutes}},
      {"ListDeadLetters", Unary<&ActorInspector::ListDeadLetters, Authorize>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/virtual/dead_letters", kInspectionRoutes}},
      {"ReplayDeadLetters", Unary<&ActorInspector::ReplayDeadLetters, Authorize>(), allow::kGrantedAction, managing,
       HttpBinding{"POST /api/v1/virtual/replay"}},
      {"DeleteActor", Unary<&ActorInspector::DeleteActor, Authorize>(), allow::kGrantedAction, managing,
       HttpBinding{"POST /api/v1/virtual/delete"}},
      {"ForgetType", Unary<&ActorInspector::ForgetType>(), allow::kAdminAction, operating,
       HttpBinding{"POST /api/v1/virtual/forget"}},
      {"GetRun", Unary<ServeRun, Authorize>(), allow::kGranted, polling,
       HttpBinding{"GET /api/v1/virtual/run", kInspectionRoutes}},
      {"ListRuns", Unary<ServeRunListing, Authorize>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/virtual/runs", kInspectionRoutes, {"statuses"}, ReadRunStatuses}},
      {"Throttle", Unary<&RateLimiters::Throttle, Authorize>(), allow::kGranted},
  };
  return {"troupe.actor.v1.VirtualActorService", ServiceHealth::kWithStore, rows};
}

}  // namespace

std::vector<ApiService> ActorServices() { return {ActorRpcs(), HostRpcs(), VirtualActorRpcs()}; }

}  // namespace troupe
