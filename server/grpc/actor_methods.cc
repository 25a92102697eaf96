#include "server/grpc/actor_methods.h"

#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "cluster/app/call_stream.h"
#include "cluster/app/payload_codec.h"
#include "cluster/tracing/trace_context.h"
#include "cluster/transport/event_loop.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

absl::Status Unparsable(const google::protobuf::MessageLite& request) {
  return Undelivered(CallError::MALFORMED, "the request is not a valid " + request.GetTypeName());
}

// Unlike the store's methods, these add no retry hint: an error may be the application's.
template <typename Request, typename Response>
RpcMethod RoutedMethod(CallRouter& router, void (CallRouter::*route)(Request, Duration, Done<Response>)) {
  return {.reply_dropped = CallFailure(CallError::OVERLOADED, CallError::DELIVERED,
                                       "the reply was dropped, because this connection has too many unread replies"),
          .request_too_large = Undelivered(
              CallError::TOO_LARGE,
              absl::StrCat("the request is too large: the limit for its payload is ", kMaxCallPayloadBytes, " bytes")),
          .handle = [&router, route](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
            Request request;
            if (!request.ParseFromString(bytes)) return call->Finish(Unparsable(request));
            (router.*route)(std::move(request), TimeoutOf(call->timeout()),
                            [call](const absl::StatusOr<Response>& response) {
                              call->Finish(response.status(), response.ok() ? &*response : nullptr);
                            });
          }};
}

class ConnectStream final : public RpcStream {
 public:
  ConnectStream(CallRouter& router, const std::shared_ptr<RpcCall>& call)
      : stream_(std::make_shared<CallStream>(
            router, CallStream::Sink{
                        .send = [call](const actor::v1::ServerFrames& frames) { call->Send(frames); },
                        .finish = [call](const absl::Status& status) { call->Finish(status); },
                        .timeout_of = [](uint32_t ms) { return TimeoutOf(ms); },
                        .defer = [](std::function<void()> task) { return EventLoop::AtEndOfRound(std::move(task)); }})),
        trace_context_(ValidTraceContext(call->traceparent(), call->tracestate())) {}

  void Take(const std::string& message) override {
    actor::v1::ClientFrames frames;
    if (!frames.ParseFromString(message)) return stream_->Close(Unparsable(frames));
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

}  // namespace

std::map<std::string, RpcMethod> ActorMethods(CallRouter& router) {
  const std::string service = "/troupe.actor.v1.ActorService/";
  return {{service + "Lookup", RoutedMethod(router, &CallRouter::Lookup)},
          {service + "Ask", RoutedMethod(router, &CallRouter::Ask)},
          {service + "Tell", RoutedMethod(router, &CallRouter::Tell)},
          {service + "Connect",
           {.kind = RpcMethod::Kind::kStream,
            .open = [&router](const std::shared_ptr<RpcCall>& call) -> std::unique_ptr<RpcStream> {
              return std::make_unique<ConnectStream>(router, call);
            }}}};
}

}  // namespace troupe
