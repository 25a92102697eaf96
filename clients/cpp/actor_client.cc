#include "clients/cpp/actor_client.h"

#include <glog/logging.h>
#include <grpcpp/alarm.h>

#include <algorithm>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <thread>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/client_target.h"
#include "clients/cpp/internal/calls/actor_failover.h"
#include "clients/cpp/internal/calls/callback_thread.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/calls/rpc_attempt.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "clients/cpp/kv_api.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using actor::v1::CallError;

constexpr size_t kMaxActorPayloadBytes = 1 << 20;
constexpr size_t kMaxActorCallsInFlight = 4096;
constexpr absl::Duration kHealthCheckTimeout = absl::Milliseconds(500);

struct ActorAttempt {
  ActorFailover::Attempt plan;
  std::shared_ptr<grpc::Channel> channel;
  RpcAttempt::Rpc rpc;
  std::optional<RpcAttempt> attempt;
  uint64_t cluster_moves = 0;    // when it began
  bool is_health_check = false;  // it asks about the node of the attempt before it
};

struct PendingActorCall {
  // Makes the request of one attempt, and the place for its response.
  std::function<RpcAttempt::Rpc(const WriteIds::Id* id, bool retry)> make_rpc;
  std::function<void(const absl::Status&, RpcAttempt::Proto* response)> done;
  std::unique_ptr<const WriteIds::Id> id;  // only a call to a virtual actor has one
  std::optional<ActorFailover> failover;
  std::list<ActorAttempt> attempts;
  bool may_hedge = false;  // a health check has failed
  std::unique_ptr<RpcAttempt::Proto> response;

  // Set until the queue has returned its tag, also if it was cancelled.
  std::optional<grpc::Alarm> timer;
  absl::Time timer_time;
  RpcAttempt::Tag timer_tag{nullptr};
};

absl::Duration HealthCheckTimeout(const PendingActorCall& call, absl::Time now) {
  return std::min(kHealthCheckTimeout, (call.failover->deadline() - now) / 8);
}

absl::Status CheckActorCall(const actor::v1::Call& call) {
  if (call.json().size() + call.protobuf().size() > kMaxActorPayloadBytes) {
    return NotDeliveredError(absl::OutOfRangeError("the payload exceeds the limit of 1 MiB"), CallError::TOO_LARGE);
  }
  return absl::OkStatus();
}

ActorFailover::Kind FailoverKindOf(const actor::v1::LookupRequest&) { return ActorFailover::Kind::kLookup; }
ActorFailover::Kind FailoverKindOf(const actor::v1::Call& call) {
  return ActorApi::IsVirtual(call.actor()) ? ActorFailover::Kind::kVirtual : ActorFailover::Kind::kNamed;
}

void IdentifyCall(actor::v1::Call& call, const WriteIds::Id* id, bool retry) {
  if (id == nullptr) return;
  id->Fill(*call.mutable_request_id());
  call.set_retry(retry);
}

}  // namespace

// Runs the attempts that each call's ActorFailover asks for, on one I/O thread that starts with the first call.
class ActorClient::Dispatcher {
 public:
  explicit Dispatcher(const ClientTarget& target)
      : endpoints_(target.endpoints),
        channel_factory_(target.options, target.endpoints),
        channels_(endpoints_.size()) {}

  ~Dispatcher() {
    {
      const MutexLock lock(mutex_);
      closing_ = true;
      if (calls_.empty() && queue_.has_value()) queue_->Shutdown();
    }
    CancelCalls();
    JoinCallbackThread(thread_);
  }

  template <typename Response, typename Request>
  Future<Response> Start(const char* method, Request request, absl::Duration timeout) {
    auto [future, reply] = MakeFuture<Response>();
    const ActorFailover::Kind kind = FailoverKindOf(request);
    auto call = std::make_unique<PendingActorCall>();
    call->make_rpc = [method, request = std::move(request)]([[maybe_unused]] const WriteIds::Id* id,
                                                            [[maybe_unused]] bool retry) {
      auto copy = std::make_unique<Request>(request);
      if constexpr (std::is_same_v<Request, actor::v1::Call>) IdentifyCall(*copy, id, retry);
      return RpcAttempt::Rpc{absl::StrCat("/troupe.actor.v1.ActorService/", method), std::move(copy),
                             std::make_unique<Response>()};
    };
    call->done = [resolve = std::make_shared<Reply<Response>>(std::move(reply))](const absl::Status& status,
                                                                                 RpcAttempt::Proto* response) {
      (*resolve)(status.ok() ? Outcome<Response>(std::move(*static_cast<Response*>(response))) : status);
    };
    const absl::Status admitted = Admit(std::move(call), kind, timeout);
    return admitted.ok() ? std::move(future) : ResolvedFuture<Response>(admitted);
  }

  void CancelCalls() {
    const MutexLock lock(mutex_);
    for (const auto& [address, call] : calls_) {
      call->failover->Cancel();
      Drive(*call);
    }
  }

 private:
  absl::Status Admit(std::unique_ptr<PendingActorCall> call, ActorFailover::Kind kind, absl::Duration timeout) {
    if (const absl::Status usable = channel_factory_.Check(); !usable.ok())
      return NotDeliveredError(usable, CallError::REASON_UNSPECIFIED);
    const MutexLock lock(mutex_);
    if (closing_) return NotDeliveredError(absl::CancelledError("cancelled"), CallError::REASON_UNSPECIFIED);
    if (calls_.size() >= kMaxActorCallsInFlight) {
      const std::string cause = absl::StrCat("this client has ", kMaxActorCallsInFlight, " calls in flight");
      return NotDeliveredError(absl::ResourceExhaustedError(cause), CallError::OVERLOADED);
    }
    if (!queue_.has_value()) {
      queue_.emplace();
      thread_ = std::thread([this] { Run(); });
    }
    if (kind == ActorFailover::Kind::kVirtual) call->id = ids_.Take();
    call->failover.emplace(kind, endpoints_, preferred_, timeout, absl::Now());
    PendingActorCall& admitted = *call;
    calls_.emplace(&admitted, std::move(call));
    Drive(admitted);
    return absl::OkStatus();
  }

  // Starts or cancels attempts and the timer, as the call's failover wants.
  void Drive(PendingActorCall& call) TROUPE_REQUIRES(mutex_) {
    const absl::Time now = absl::Now();
    const auto due = [&] {
      const bool checking = std::ranges::any_of(call.attempts, &ActorAttempt::is_health_check);
      return checking ? absl::InfiniteFuture() : call.failover->NextAttemptTime();
    };
    if (due() <= now) {
      // A node reports any failure of a hedge as "may have been delivered", so none is sent without need.
      call.attempts.empty() || call.may_hedge ? StartAttempt(call, call.failover->Begin(now)) : CheckHealth(call, now);
    }
    if (call.failover->abandoned()) {
      for (ActorAttempt& running : call.attempts) running.attempt->Cancel();
    }
    const absl::Time next = due();
    if (call.timer.has_value()) {
      if (next != call.timer_time) call.timer->Cancel();
    } else if (next != absl::InfiniteFuture()) {
      call.timer_time = next;
      call.timer.emplace().Set(&*queue_, absl::ToChronoTime(next), &call.timer_tag);
      owners_.emplace(&call.timer_tag, &call);
    }
  }

  void StartAttempt(PendingActorCall& call, const ActorFailover::Attempt& plan) TROUPE_REQUIRES(mutex_) {
    std::shared_ptr<grpc::Channel>& channel = channels_[plan.endpoint];
    if (channel == nullptr || channel_factory_.ShouldReplace(channel)) {
      channel = channel_factory_.Connect(endpoints_[plan.endpoint]);
    }
    ActorAttempt& running = call.attempts.emplace_back();
    running.plan = plan;
    running.cluster_moves = channel_factory_.cluster().moves();
    running.channel = channel;
    running.rpc = call.make_rpc(call.id.get(), plan.retry);
    running.rpc.deadline = call.failover->deadline();
    owners_.emplace(&running.attempt.emplace(running.rpc, channel, plan.connect_by, *queue_), &call);
  }

  void CheckHealth(PendingActorCall& call, absl::Time now) TROUPE_REQUIRES(mutex_) {
    const std::shared_ptr<grpc::Channel> channel = call.attempts.back().channel;
    ActorAttempt& check = call.attempts.emplace_back();
    check.is_health_check = true;
    check.channel = channel;
    check.rpc = MajorityCheck(now + HealthCheckTimeout(call, now));
    owners_.emplace(&check.attempt.emplace(check.rpc, channel, check.rpc.deadline, *queue_), &call);
  }

  void Run() {
    internal::MarkCallbackThread();
    void* tag = nullptr;
    for (bool ok = false; queue_->Next(&tag, &ok);) {
      const std::unique_ptr<PendingActorCall> finished = Advance(*static_cast<RpcAttempt::Tag*>(tag), ok);
      if (finished == nullptr) continue;
      // Outside the lock, because the diagnosis may block, and a callback may start another call.
      absl::Status result = finished->failover->Result();
      if (NoNodeAnswered(result)) {
        result =
            NotDeliveredError(channel_factory_.Explain(finished->failover->unreachable()), CallError::HOST_UNAVAILABLE);
      }
      finished->done(result, finished->response.get());
    }
  }

  // Returns the call if the event has finished it.
  std::unique_ptr<PendingActorCall> Advance(const RpcAttempt::Tag& tag, bool ok) {
    const MutexLock lock(mutex_);
    const bool is_timer = tag.attempt == nullptr;
    const auto owner = is_timer ? owners_.find(&tag) : owners_.find(tag.attempt);
    PendingActorCall& call = *owner->second;
    if (closing_) call.failover->Cancel();
    if (is_timer) call.timer.reset();
    if (is_timer || AdvanceAttempt(call, tag, ok)) owners_.erase(owner);
    Drive(call);
    if (!call.attempts.empty() || call.timer.has_value()) return nullptr;

    preferred_ = call.failover->preferred_endpoint().value_or(preferred_);
    const absl::Time now = absl::Now();
    const absl::Duration left = call.failover->deadline() - now;
    if (call.id != nullptr && call.response == nullptr && IsIdInUse(call.failover->Result()) &&
        left > absl::ZeroDuration()) {
      call.id = ids_.Replace(*call.id);
      call.failover.emplace(ActorFailover::Kind::kVirtual, endpoints_, preferred_, left, now);
      Drive(call);
      return nullptr;
    }
    call.id.reset();
    std::unique_ptr<PendingActorCall> finished = std::move(calls_.extract(&call).mapped());
    if (closing_ && calls_.empty()) queue_->Shutdown();
    return finished;
  }

  // Returns whether the attempt has ended, which destroys `tag`.
  bool AdvanceAttempt(PendingActorCall& call, const RpcAttempt::Tag& tag, bool ok) TROUPE_REQUIRES(mutex_) {
    RpcAttempt& attempt = *tag.attempt;
    const bool was_sent = attempt.sent();
    const bool ended = attempt.Advance(tag, ok);
    const auto running =
        std::ranges::find_if(call.attempts, [&](const auto& each) { return &*each.attempt == &attempt; });
    if (attempt.sent() && !was_sent && !running->is_health_check) call.failover->OnSent(absl::Now());
    if (!ended) return false;
    const absl::Status status = attempt.status();
    if (running->is_health_check) {
      // On a slow link, the check waits behind a large request or reply.
      const bool transfers =
          absl::IsDeadlineExceeded(status) &&
          channel_factory_.watchdog().HasReceived(running->channel, 2 * HealthCheckTimeout(call, absl::Now()));
      call.may_hedge = !transfers && (!status.ok() || !SaysServing(running->rpc));
      call.attempts.erase(running);
      if (!call.may_hedge && !call.attempts.empty()) call.failover->PostponeHedge(absl::Now());
      return true;
    }
    if (status.ok()) call.response = std::move(running->rpc.response);
    const bool moved = IsNotApplied(status) && channel_factory_.cluster().moves() != running->cluster_moves;
    if (!call.failover->abandoned() && (moved || channel_factory_.HasNewCredentials(status, running->channel))) {
      StartAttempt(call, running->plan);
    } else {
      call.failover->OnEnd(running->plan, status, attempt.sent(), absl::Now());
    }
    call.attempts.erase(running);
    return true;
  }

  const std::vector<std::string> endpoints_;
  ChannelFactory channel_factory_;
  WriteIds ids_;
  std::optional<grpc::CompletionQueue> queue_;  // it starts gRPC, so it waits for the first call, like the thread
  std::thread thread_;

  Mutex mutex_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_ TROUPE_GUARDED_BY(mutex_);
  std::map<const PendingActorCall*, std::unique_ptr<PendingActorCall>> calls_ TROUPE_GUARDED_BY(mutex_);
  // The call of each RpcAttempt, and of each timer's tag.
  std::map<const void*, PendingActorCall*> owners_ TROUPE_GUARDED_BY(mutex_);
  size_t preferred_ TROUPE_GUARDED_BY(mutex_) = 0;  // the endpoint at which new calls start
  bool closing_ TROUPE_GUARDED_BY(mutex_) = false;
};

ActorClient::ActorClient(std::vector<std::string> endpoints) : ActorClient(std::move(endpoints), ClientOptions()) {}

ActorClient::ActorClient(std::vector<std::string> endpoints, ClientOptions options)
    : dispatcher_(std::make_unique<Dispatcher>(ClientTarget(std::move(endpoints), std::move(options)))) {}

ActorClient::~ActorClient() = default;

Future<actor::v1::LookupResponse> ActorClient::Lookup(std::string_view name, const ActorCallOptions& options) {
  actor::v1::LookupRequest request;
  request.set_actor(std::string(name));
  request.set_node(options.node);
  return dispatcher_->Start<actor::v1::LookupResponse>("Lookup", std::move(request), options.timeout);
}

Future<actor::v1::Reply> ActorClient::SendAsk(actor::v1::Call call, absl::Duration timeout) {
  if (const absl::Status valid = CheckActorCall(call); !valid.ok()) return ResolvedFuture<actor::v1::Reply>(valid);
  return dispatcher_->Start<actor::v1::Reply>("Ask", std::move(call), timeout);
}

Future<actor::v1::Accepted> ActorClient::SendTell(actor::v1::Call call, absl::Duration timeout) {
  if (const absl::Status valid = CheckActorCall(call); !valid.ok()) return ResolvedFuture<actor::v1::Accepted>(valid);
  return dispatcher_->Start<actor::v1::Accepted>("Tell", std::move(call), timeout);
}

void ActorClient::CancelCalls() {
  if (!internal::GrpcIsInherited()) dispatcher_->CancelCalls();
}

}  // namespace troupe
