#include "durable/actors/owner/routed_call.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_span.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/links/raft_links.h"

namespace troupe::durable {
namespace {

// An election takes about a second. A longer outage is polled less often.
constexpr Duration kOwnerRetryPause = absl::Milliseconds(20);
constexpr Duration kLongestOwnerRetryPause = absl::Milliseconds(250);
constexpr Duration kRetriesWhileStopping = absl::Seconds(1);
constexpr Duration kWaitWhileCutOff = absl::Milliseconds(500);

// For a call of which no attempt can commit any more. If its turn was invalid, or has crashed every host, then the
// handler has failed, and callers get that as a known outcome, like the handler's own error.
absl::Status FinalErrorAfterUndoneTurn(const absl::Status& error) {
  const CallError::Reason reason = ErrorOfCall(error).reason();
  const bool handler_failed = reason == CallError::MALFORMED || reason == CallError::APPLICATION;
  return handler_failed && IsAfterUndoneTurn(error) ? WithDelivery(error, CallError::DELIVERED)
                                                    : AfterUndoneTurn(error);
}

}  // namespace

VirtualRouter::RoutedCall::RoutedCall(VirtualRouter& router, pb::OwnerCall&& call, Duration timeout,
                                      Done<actor::v1::Reply> done)
    : router_(router),
      call_(std::move(call)),
      began_(executor().Now()),
      deadline_(began_ + timeout),
      done_(std::move(done)),
      attempts_(/*outcome_unknown=*/call_.call().retry()) {
  ++router_.calls_;
  // Only a handler in C++ names a sender, and its host has no limit.
  if (!call_.callers().empty() && call_.sender().empty()) {
    reported_as_ = router_.next_ask_++;
    router_.hosts_.ReportAsk(call_, *reported_as_, /*ended=*/false);
  }
  if (IsUserMessage(call_)) {
    const auto start = call_.kind() == pb::OwnerCall::ASK ? StartAskSpan : StartTellSpan;
    span_ = start(router_.cluster_.tracer(), *call_.mutable_call());
  }
  const bool needs_id = IsUserMessage(call_) || call_.kind() == pb::OwnerCall::DELETE;
  if (!call_.durable() || !needs_id || call_.call().has_request_id()) return;
  MutexLock lock(router_.mutex_);
  own_id_ = router_.ids_.Next();
  actor::v1::CallId& id = *call_.mutable_call()->mutable_request_id();
  id.set_client(EncodeClientId(own_id_.client));
  id.set_sequence(own_id_.sequence);
  id.set_first_unacked(own_id_.first_unacked);
}

VirtualRouter::RoutedCall::~RoutedCall() {
  reported_as_.reset();
  if (!finished_) Finish(CallFailure(CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED, "this node is stopping"));
}

ShardId VirtualRouter::RoutedCall::CurrentShard() const {
  const auto first = static_cast<ShardId>(call_.shard());
  return routes().HasSplit(first) ? router_.ShardOf(call_.call().actor()) : first;
}

void VirtualRouter::RoutedCall::Attempt(int last, Routes::Tried tried, const absl::Status& refusal) {
  if (!attempts_.BeginAfter(last)) return;
  const int attempt = last + 1;
  const ShardId shard = CurrentShard();
  if (shard_.exchange(shard) != shard) tried = {};
  const absl::StatusOr<Routes::Target> target = routes().Find(shard, tried);
  if (!target.ok()) {
    attempts_.EndWithoutEffect();
    const absl::Status& why = refusal.ok() ? target.status() : refusal;
    return RetryLater(attempt, Undelivered(CallError::HOST_UNAVAILABLE, routes().Describe(shard, CauseOf(why))));
  }
  term_ = target->term.value();
  if (span_) {
    span_.SetAttribute("troupe.owner", router_.NodeNameOf(target->replica));
    span_.SetAttribute("troupe.attempts", absl::StrCat(attempt));
  }
  Send(shard, *target)
      .Then([self = shared_from_this(), attempt, shard, replica = target->replica,
             tried = std::move(tried)](CallResult&& result) mutable {
        self->OnResult(attempt, shard, replica, std::move(tried), std::move(result));
      });
  if (!target->here && call_.durable() && !watched_.exchange(true)) router_.WatchLeader(shared_from_this());
}

bool VirtualRouter::RoutedCall::FollowLeader() {
  const int last = attempts_.latest();
  if (finished_) return false;
  const ShardId shard = CurrentShard();
  const Routes::Leader leader = routes().LeaderWithTerm(shard);
  const bool moved = shard != shard_ || (leader.replica != raft::kNobody && leader.term.value() > term_);
  if (last != AttemptCounter::kClosed && moved) {
    Attempt(last);
  } else if (last != AttemptCounter::kClosed && ShouldReturnToClient() && !routes().IsLed(shard)) {
    Fail(last, Undelivered(CallError::HOST_UNAVAILABLE, routes().Describe(shard) + " (this node is cut off)"));
  }
  return true;
}

bool VirtualRouter::RoutedCall::ShouldReturnToClient() const {
  const bool client_retries = call_.sender().empty() && call_.call().has_request_id() && !own_id_.given();
  return router_.cut_off_ && IsUserMessage(call_) && client_retries && executor().Now() - began_ >= kWaitWhileCutOff;
}

Future<actor::v1::Reply> VirtualRouter::RoutedCall::Send(ShardId shard, const Routes::Target& target) {
  pb::OwnerCall call = call_;
  call.set_shard(shard);
  const Duration left = deadline_ - executor().Now();
  if (target.here) {
    const Address<ShardOwner> owner = router_.owners_.Find(shard);
    return owner ? owner.Ask(std::move(call), left) : ResolvedFuture<actor::v1::Reply>(NotOwnerError());
  }
  const absl::StatusOr<Address<VirtualEndpoint>> endpoint = router_.EndpointOf(target.replica);
  if (endpoint.ok()) return endpoint->Ask(std::move(call), left);
  return ResolvedFuture<actor::v1::Reply>(absl::UnavailableError(endpoint.status().message()));
}

void VirtualRouter::RoutedCall::OnResult(int attempt, ShardId shard, raft::ReplicaId replica, Routes::Tried tried,
                                         CallResult&& result) {
  if (result.ok()) {
    result->set_node(router_.NodeNameOf(replica));
    return Finish(std::move(result));
  }
  const bool from_owner = CallErrorOf(result.status()).has_value();
  if (!from_owner) router_.ForgetEndpoint(replica);
  if (IsSplitOf(result.status(), shard)) routes().LearnSplit(shard);
  const absl::Status error =
      from_owner ? result.status() : ClassifyRouteError(result.status(), "the owner of " + call_.call().actor());
  const CallError details = ErrorOfCall(error);
  if (from_owner && details.delivery() == CallError::DELIVERED) return Finish(error);
  const bool undelivered = details.delivery() == CallError::NOT_DELIVERED;
  if (IsAfterUndoneTurn(error)) {
    turn_was_undone_ = true;  // This comes first, so that Fail sees it once the attempt has ended.
    attempts_.EndWithoutEffect();
  } else if (undelivered) {
    attempts_.EndWithoutEffect();
  } else {
    attempts_.EndWithUnknownOutcome();
  }
  const bool transient = details.reason() == CallError::HOST_UNAVAILABLE ||
                         details.reason() == CallError::CONNECTION_LOST || details.delivery() == CallError::DELIVERED;
  if (details.reason() == CallError::OVERLOADED || details.reason() == CallError::MAILBOX_FULL) {
    for (pb::CycleProbe& probe : ReportDelay(call_)) router_.Probe(std::move(probe));
  }
  if (!transient || (!undelivered && !call_.durable())) return Fail(attempt, error);
  if (from_owner) return RetryLater(attempt, error);
  tried.nodes.push_back(NodeOf(replica));
  Attempt(attempt, std::move(tried), result.status());
}

void VirtualRouter::RoutedCall::RetryLater(int attempt, const absl::Status& error) {
  const Instant now = executor().Now();
  const Duration pause = std::clamp((now - began_) / 32, kOwnerRetryPause, kLongestOwnerRetryPause);
  // An attempt that is cut short would have an unknown outcome.
  if (now + 3 * pause >= deadline_ || ShouldReturnToClient()) return Fail(attempt, error);
  if (router_.stopping_) {
    // The hand-over makes calls of any age retry, and they need a moment to find the new owner.
    int64_t since = 0;
    if (retries_while_stopping_since_.compare_exchange_strong(since, now.nanos())) since = now.nanos();
    if (now - Instant::FromNanos(since) >= kRetriesWhileStopping) return Fail(attempt, error);
  }
  (void)executor().RunAt(now + pause, [self = shared_from_this(), attempt] { self->Attempt(attempt); });
}

void VirtualRouter::RoutedCall::Fail(int attempt, const absl::Status& error) {
  if (!attempts_.CloseAfter(attempt)) return;
  const bool may_commit = attempts_.MayHaveTakenEffect();
  if (!may_commit) return Finish(turn_was_undone_ ? FinalErrorAfterUndoneTurn(error) : error);
  if (ErrorOfCall(error).delivery() == CallError::DELIVERED) return Finish(error);
  // The node's own calls keep their reason, by which their senders tell a full inbox from other errors.
  Finish(IsUserMessage(call_) ? MaybeDelivered(error) : WithDelivery(error, CallError::MAYBE_DELIVERED));
}

void VirtualRouter::RoutedCall::Finish(CallResult&& result) {
  if (finished_.exchange(true)) return;
  attempts_.Close();
  --router_.calls_;
  if (reported_as_.has_value()) router_.hosts_.ReportAsk(call_, *reported_as_, /*ended=*/true);
  if (own_id_.given()) {
    MutexLock lock(router_.mutex_);
    router_.ids_.Done(own_id_);
  }
  span_.End(result.status());
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace troupe::durable
