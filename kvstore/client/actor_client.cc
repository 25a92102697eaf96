#include "kvstore/client/actor_client.h"

#include <glog/logging.h>

#include <functional>
#include <map>
#include <thread>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "kvstore/client/channel_factory.h"
#include "kvstore/client/kv_api.h"
#include "kvstore/client/node_stream.h"
#include "kvstore/client/rpc_attempt.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using actor::v1::CallError;

constexpr size_t kMaxActorPayloadBytes = 1 << 20;
constexpr size_t kMaxActorCallsInFlight = 4096;

struct PendingActorCall {
  RpcAttempt::Rpc rpc;
  absl::Duration timeout;
  CallError::Delivery if_unanswered = CallError::MAYBE_DELIVERED;  // a lookup has no message to deliver
  std::function<void(const absl::Status&, RpcAttempt::Proto& response)> done;
  std::unique_ptr<RpcAttempt> attempt;
  size_t endpoint = 0;
  size_t endpoints_left = 0;  // including the current one
  bool cancelled = false;
  std::vector<ConnectFailure> unreachable;
  absl::Status rejection;  // the most useful error of a node that did not deliver the message
};

absl::Status NotDeliveredError(const absl::Status& status, CallError::Reason reason) {
  return ActorApi::WithCallError(status, reason, CallError::NOT_DELIVERED);
}

absl::Status CheckActorPayload(const actor::v1::Call& call) {
  if (call.json().size() + call.protobuf().size() <= kMaxActorPayloadBytes) return absl::OkStatus();
  return NotDeliveredError(absl::OutOfRangeError("the payload exceeds the limit of 1 MiB"), CallError::TOO_LARGE);
}

// Adds the CallError to the failure of a request that was sent, if it comes from gRPC or from a node's gRPC server
// instead of its actor service.
absl::Status ClassifyFailure(const absl::Status& status, const std::string& endpoint, const PendingActorCall& call) {
  if (ActorApi::CallErrorOf(status).delivery() != CallError::DELIVERY_UNSPECIFIED) return status;
  if (absl::IsUnimplemented(status)) {
    return NotDeliveredError(
        absl::UnimplementedError(absl::StrCat("the node at ", endpoint, " is too old to call actors (0.2 or earlier)")),
        CallError::REASON_UNSPECIFIED);
  }
  if (IsAccessError(status)) return NotDeliveredError(status, CallError::DENIED);
  if (absl::IsInvalidArgument(status)) return NotDeliveredError(status, CallError::MALFORMED);
  if (IsPolicyUnavailable(status)) return NotDeliveredError(status, CallError::HOST_UNAVAILABLE);
  if (RetryHintOf(status).has_value()) return NotDeliveredError(status, CallError::OVERLOADED);
  const bool waiting_to_join = status.GetPayload("type.googleapis.com/troupe.cluster.v1.GetStatusResponse").has_value();
  // The server gives this refusal no details, so only its text tells it from a broken connection.
  const bool stopping = status == absl::UnavailableError("this node is stopping; nothing was done");
  if (waiting_to_join || stopping) return NotDeliveredError(status, CallError::HOST_UNAVAILABLE);
  if (absl::IsDeadlineExceeded(status)) {
    const std::string cause = absl::StrCat("no answer from ", endpoint, " within ", absl::FormatDuration(call.timeout));
    return ActorApi::WithCallError(absl::DeadlineExceededError(cause), CallError::TIMEOUT, call.if_unanswered);
  }
  const std::string cause = absl::StrCat("the call to ", endpoint, " broke off (", status.message(), ")");
  return ActorApi::WithCallError(absl::UnknownError(cause), CallError::CONNECTION_LOST, call.if_unanswered);
}

// Whether the message was not delivered, for a reason that may not apply to another node.
bool AnotherNodeMayDeliver(const CallError& error) {
  return error.delivery() == CallError::NOT_DELIVERED &&
         (error.reason() == CallError::HOST_UNAVAILABLE || error.reason() == CallError::OVERLOADED ||
          error.reason() == CallError::CONNECTION_LOST || error.reason() == CallError::REASON_UNSPECIFIED);
}

}  // namespace

// Takes each call through the endpoints, on one I/O thread that starts with the first call.
class ActorClient::Dispatcher {
 public:
  Dispatcher(std::vector<std::string> endpoints, ClientOptions options)
      : endpoints_(std::move(endpoints)), channel_factory_(std::move(options)), channels_(endpoints_.size()) {
    CHECK(!endpoints_.empty()) << "an ActorClient needs at least one endpoint";
  }

  ~Dispatcher() {
    {
      const MutexLock lock(mutex_);
      closing_ = true;
      if (calls_.empty()) queue_.Shutdown();
    }
    CancelCalls();
    if (thread_.joinable()) thread_.join();
  }

  template <typename Response, typename Request>
  Future<Response> Start(const char* method, Request request, absl::Duration timeout) {
    auto [future, reply] = MakeFuture<Response>();
    auto call = std::make_unique<PendingActorCall>();
    call->rpc = {absl::StrCat("/troupe.actor.v1.ActorService/", method), std::make_unique<Request>(std::move(request)),
                 std::make_unique<Response>(), absl::Now() + timeout};
    call->timeout = timeout;
    if (std::is_same_v<Request, actor::v1::LookupRequest>) call->if_unanswered = CallError::NOT_DELIVERED;
    call->done = [resolve = std::make_shared<Reply<Response>>(std::move(reply))](const absl::Status& status,
                                                                                 RpcAttempt::Proto& response) {
      (*resolve)(status.ok() ? Outcome<Response>(std::move(static_cast<Response&>(response))) : status);
    };
    const absl::Status admitted = Admit(std::move(call));
    return admitted.ok() ? std::move(future) : ResolvedFuture<Response>(admitted);
  }

  void CancelCalls() {
    const MutexLock lock(mutex_);
    for (const auto& [attempt, call] : calls_) {
      call->cancelled = true;
      call->attempt->Cancel();
    }
  }

 private:
  absl::Status Admit(std::unique_ptr<PendingActorCall> call) {
    if (const absl::Status usable = channel_factory_.Check(); !usable.ok())
      return NotDeliveredError(usable, CallError::REASON_UNSPECIFIED);
    const MutexLock lock(mutex_);
    if (closing_) return NotDeliveredError(absl::CancelledError("cancelled"), CallError::REASON_UNSPECIFIED);
    if (calls_.size() >= kMaxActorCallsInFlight) {
      const std::string cause = absl::StrCat("this client has ", kMaxActorCallsInFlight, " calls in flight");
      return NotDeliveredError(absl::ResourceExhaustedError(cause), CallError::OVERLOADED);
    }
    if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
    call->endpoint = preferred_;
    call->endpoints_left = endpoints_.size();
    StartAttempt(std::move(call));
    return absl::OkStatus();
  }

  void StartAttempt(std::unique_ptr<PendingActorCall> call) TROUPE_REQUIRES(mutex_) {
    std::shared_ptr<grpc::Channel>& channel = channels_[call->endpoint];
    if (channel == nullptr || channel_factory_.ShouldReplace(channel)) {
      channel = channel_factory_.Connect(endpoints_[call->endpoint]);
    }
    // The remaining endpoints share the remaining time to connect.
    const absl::Time now = absl::Now();
    const absl::Time connect_by = now + (call->rpc.deadline - now) / call->endpoints_left;
    call->attempt = std::make_unique<RpcAttempt>(call->rpc, channel, connect_by, queue_);
    const RpcAttempt* const attempt = call->attempt.get();
    calls_.emplace(attempt, std::move(call));
  }

  void Run() {
    void* tag = nullptr;
    for (bool ok = false; queue_.Next(&tag, &ok);) {
      absl::Status result;
      const std::unique_ptr<PendingActorCall> finished = Advance(*static_cast<RpcAttempt::Tag*>(tag), ok, result);
      if (finished == nullptr) continue;
      // Outside the lock, because the diagnosis may block, and a callback may start another call.
      if (NoNodeAnswered(result)) {
        result = NotDeliveredError(channel_factory_.Explain(finished->unreachable), CallError::HOST_UNAVAILABLE);
      }
      finished->done(result, *finished->rpc.response);
    }
  }

  // Returns the call, and sets `result`, if the event has finished it.
  std::unique_ptr<PendingActorCall> Advance(const RpcAttempt::Tag& tag, bool ok, absl::Status& result) {
    const MutexLock lock(mutex_);
    if (!tag.attempt->Advance(tag, ok)) return nullptr;
    std::unique_ptr<PendingActorCall> call = std::move(calls_.extract(tag.attempt).mapped());
    if (closing_) call->cancelled = true;
    if (!IsFinal(*call, result)) {
      call->endpoint = (call->endpoint + 1) % endpoints_.size();
      StartAttempt(std::move(call));
      return nullptr;
    }
    if (closing_ && calls_.empty()) queue_.Shutdown();
    return call;
  }

  // Evaluates the finished attempt. Returns false if the call should move to the next endpoint.
  bool IsFinal(PendingActorCall& call, absl::Status& result) TROUPE_REQUIRES(mutex_) {
    const std::string& endpoint = endpoints_[call.endpoint];
    result = call.attempt->status();
    if (result.ok()) {
      preferred_ = call.endpoint;
      return true;
    }
    if (call.cancelled) {
      result = WithCallError(absl::CancelledError("cancelled"), CallError::REASON_UNSPECIFIED,
                             call.attempt->sent() ? call.if_unanswered : CallError::NOT_DELIVERED);
      return true;
    }
    // A node may refuse a caller before the request has been written.
    if (call.attempt->sent() || IsAccessError(result)) {
      result = ClassifyFailure(result, endpoint, call);
      const CallError error = CallErrorOf(result);
      if (!AnotherNodeMayDeliver(error)) {
        // A frozen node keeps its connection, so later calls start elsewhere.
        const bool unanswered = error.reason() == CallError::TIMEOUT || error.reason() == CallError::CONNECTION_LOST;
        preferred_ = (call.endpoint + (unanswered ? 1 : 0)) % endpoints_.size();
        return true;
      }
      if (call.rejection.ok() || !absl::IsUnimplemented(result)) call.rejection = result;
    } else {
      const std::string cause = absl::IsDeadlineExceeded(result) ? "no answer in time" : GrpcCause(result.message());
      call.unreachable.push_back({endpoint, cause});
    }
    if (--call.endpoints_left > 0 && absl::Now() < call.rpc.deadline) return false;
    result = call.rejection;
    if (result.ok()) result = NoNodeAnsweredError(DescribeFailures(call.unreachable));
    return true;
  }

  const std::vector<std::string> endpoints_;
  ChannelFactory channel_factory_;
  grpc::CompletionQueue queue_;
  std::thread thread_;

  Mutex mutex_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_ TROUPE_GUARDED_BY(mutex_);
  std::map<const RpcAttempt*, std::unique_ptr<PendingActorCall>> calls_ TROUPE_GUARDED_BY(mutex_);
  size_t preferred_ TROUPE_GUARDED_BY(mutex_) = 0;  // the endpoint at which new calls start
  bool closing_ TROUPE_GUARDED_BY(mutex_) = false;
};

ActorClient::ActorClient(std::vector<std::string> endpoints) : ActorClient(std::move(endpoints), ClientOptions()) {}

ActorClient::ActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : dispatcher_(std::make_unique<Dispatcher>(std::move(endpoints), std::move(options))) {}

ActorClient::~ActorClient() = default;

Future<actor::v1::LookupResponse> ActorClient::Lookup(std::string_view name, const ActorCallOptions& options) {
  actor::v1::LookupRequest request;
  request.set_actor(std::string(name));
  request.set_node(options.node);
  return dispatcher_->Start<actor::v1::LookupResponse>("Lookup", std::move(request), options.timeout);
}

Future<actor::v1::Reply> ActorClient::SendAsk(actor::v1::Call call, absl::Duration timeout) {
  if (const absl::Status size = CheckActorPayload(call); !size.ok()) return ResolvedFuture<actor::v1::Reply>(size);
  return dispatcher_->Start<actor::v1::Reply>("Ask", std::move(call), timeout);
}

Future<actor::v1::Accepted> ActorClient::SendTell(actor::v1::Call call, absl::Duration timeout) {
  if (const absl::Status size = CheckActorPayload(call); !size.ok()) return ResolvedFuture<actor::v1::Accepted>(size);
  return dispatcher_->Start<actor::v1::Accepted>("Tell", std::move(call), timeout);
}

void ActorClient::CancelCalls() { dispatcher_->CancelCalls(); }

}  // namespace troupe
