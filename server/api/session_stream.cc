#include "server/api/session_stream.h"

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/tracing/trace_context.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// A larger request is left to the status of the stream, since the rejection would be many times its size.
constexpr int kMaxRejectedCalls = 1024;

SessionCaller CallerOf(const std::shared_ptr<RpcCall>& call, const std::shared_ptr<SessionBudget>& budget,
                       const std::shared_ptr<std::atomic<bool>>& draining) {
  return {.send = [call](const kv::v1::SessionResponse& response) { call->Send(response); },
          .untaken = [call] { return call->untaken(); },
          .when_taken = [call](std::function<void()> then) { call->WhenTaken(std::move(then)); },
          // A session with calls in flight outlives the server, so it keeps the budget alive.
          .end =
              [call, budget, draining](const absl::Status& why) {
                const bool drained = why.ok() && *draining;
                call->Finish(drained ? absl::UnavailableError("this node is stopping or cut off; calls without an "
                                                              "answer were not started")
                                     : why);
              },
          .traceparent = ValidTraceContext(call->traceparent(), call->tracestate())};
}

}  // namespace

void RejectSessionCalls(RpcCall& call, const kv::v1::SessionRequest& request, const absl::Status& reason) {
  if (request.calls_size() > kMaxRejectedCalls) return;
  const std::string error = EncodeStatus(AsRefusal(absl::Status(reason.code(), reason.message())));
  kv::v1::SessionResponse response;
  for (const auto& rejected : request.calls()) {
    if (rejected.request_case() == kv::v1::SessionRequest::Call::kCancel) continue;
    auto& answer = *response.add_answers();
    answer.set_id(rejected.id());
    answer.set_error(error);
  }
  call.Send(response);
}

SessionStream::SessionStream(KvService& service, const std::shared_ptr<SessionBudget>& budget,
                             const ReconnectRounds& rounds, const std::shared_ptr<RpcCall>& call)
    : rounds_(rounds),
      call_(call),
      session_(std::make_shared<KvSession>(service, *budget, CallerOf(call, budget, draining_))) {}

void SessionStream::Take(const std::string& message) {
  kv::v1::SessionRequest request;
  if (!request.ParseFromString(message)) {
    call_->Finish(absl::InvalidArgumentError(absl::StrCat("cannot parse the request as ", request.GetTypeName())));
  } else if (*draining_) {
    RejectSessionCalls(*call_, request, absl::UnavailableError("this node is stopping; nothing was done"));
  } else if (rounds_.DueSince(opened_in_round_)) {
    // Draining would reject even stale reads for as long as an earlier call waits for a leader.
    *draining_ = true;
    RejectSessionCalls(*call_, request, CutOffError());
    session_->Abandon(absl::UnknownError("this node is cut off; the outcome is not known"));
  } else {
    session_->Take(request);
  }
}

void SessionStream::CallerEnded() {
  caller_ended_ = true;
  session_->End();
}

void SessionStream::Drain() {
  // A session whose client has sent everything ends with OK by itself.
  if (caller_ended_) return;
  *draining_ = true;
  session_->End();
}

}  // namespace troupe
