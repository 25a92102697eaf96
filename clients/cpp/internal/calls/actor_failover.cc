#include "clients/cpp/internal/calls/actor_failover.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clients/cpp/actor_api.h"
#include "clients/cpp/internal/connections/node_stream.h"
#include "clients/cpp/kv_api.h"
#include "proto/call_status.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using actor::v1::CallError;

// An actor keeps the receipt of a call for twice as long.
constexpr absl::Duration kMaxVirtualCallTime = absl::Minutes(1);
// A node that gives up answers shortly before the deadline. A retry would only replace its error with a timeout.
constexpr absl::Duration kMaxFinalStretch = absl::Milliseconds(500);

// Whether the reason may not apply to another node.
bool IsNodeSpecific(CallError::Reason reason) {
  return reason == CallError::HOST_UNAVAILABLE || reason == CallError::OVERLOADED ||
         reason == CallError::CONNECTION_LOST || reason == CallError::REASON_UNSPECIFIED;
}

}  // namespace

absl::Status NotDeliveredError(const absl::Status& status, CallError::Reason reason) {
  return ActorApi::WithCallError(status, reason, CallError::NOT_DELIVERED);
}

ActorFailover::ActorFailover(Kind kind, const std::vector<std::string>& endpoints, size_t first_endpoint,
                             absl::Duration timeout, absl::Time now)
    : kind_(kind),
      endpoints_(endpoints),
      timeout_(kind == Kind::kVirtual ? std::min(timeout, kMaxVirtualCallTime) : timeout),
      policy_(
          {.timeout = timeout_,
           .rule = [this](const absl::Status&) { return NextStep(); },
           .hedge = kind == Kind::kVirtual,
           .min_time_left = kind == Kind::kVirtual ? std::min(timeout_ / 5, kMaxFinalStretch) : absl::ZeroDuration()},
          now),
      next_endpoint_(first_endpoint) {}

ActorFailover::Attempt ActorFailover::Begin(absl::Time now) {
  const size_t count = endpoints_.size();
  while (busy_.contains(next_endpoint_)) next_endpoint_ = (next_endpoint_ + 1) % count;
  // The endpoints that may still be tried share the remaining time to connect.
  const size_t shares = kind_ == Kind::kVirtual ? count : count - policy_.attempts() % count;
  const Attempt attempt{policy_.attempts(), next_endpoint_, now + (deadline() - now) / shares,
                        !unknown_.ok() || !busy_.empty()};
  policy_.Begin(count, now);
  busy_.insert(attempt.endpoint);
  next_endpoint_ = (next_endpoint_ + 1) % count;
  return attempt;
}

void ActorFailover::OnEnd(const Attempt& attempt, const absl::Status& status, bool sent, absl::Time now) {
  busy_.erase(attempt.endpoint);
  if (outcome_.has_value()) return;
  if (status.ok()) {
    outcome_ = status;
    preferred_ = attempt.endpoint;
    return;
  }
  if (cancelled_) {
    if (sent && kind_ != Kind::kLookup) unknown_ = status;
    return;
  }
  // A node may refuse a caller before the request has been written.
  if (sent || IsAccessError(status)) {
    OnFailure(attempt, status);
  } else if (attempt.number < endpoints_.size()) {
    const std::string cause = absl::IsDeadlineExceeded(status) ? "no answer in time" : GrpcCause(status.message());
    unreachable_.push_back({endpoints_[attempt.endpoint], cause});
  }
  reconnect_ = !sent && WasClosedEarly(GrpcCause(status.message())) && reconnects_.Next().has_value();
  policy_.OnFailure(status, now);
}

void ActorFailover::OnFailure(const Attempt& attempt, const absl::Status& status) {
  const absl::Status failure = Classify(status, endpoints_[attempt.endpoint]);
  const CallError error = ActorApi::CallErrorOf(failure);
  const bool undelivered = error.delivery() == CallError::NOT_DELIVERED;
  const bool unanswered = error.reason() == CallError::TIMEOUT || error.reason() == CallError::CONNECTION_LOST;
  const bool elsewhere = undelivered && IsNodeSpecific(error.reason());
  // A frozen node keeps its connection, so later calls start elsewhere.
  if (!elsewhere) preferred_ = (attempt.endpoint + (unanswered ? 1 : 0)) % endpoints_.size();
  if (kind_ == Kind::kVirtual ? error.delivery() == CallError::DELIVERED : !elsewhere) {
    outcome_ = failure;
    return;
  }
  // This is how a node refuses to retry a call to an actor that is not durable. The earlier error says more.
  const bool retry_refused = attempt.retry && ActorApi::CallErrorOf(status).reason() == CallError::CONNECTION_LOST;
  if (!undelivered) {
    // A first attempt that fails late knows nothing of the retries, so its text may say that nothing was committed.
    if ((attempt.retry && !retry_refused) || unknown_.ok()) unknown_ = failure;
  } else if (rejection_.ok() || error.reason() != CallError::REASON_UNSPECIFIED) {
    rejection_ = failure;
  }
  stopped_ |= retry_refused || !(unanswered || IsNodeSpecific(error.reason()));
  transient_ |= kind_ == Kind::kVirtual && error.reason() != CallError::REASON_UNSPECIFIED;
}

Recovery ActorFailover::NextStep() const {
  if (stopped_) return {};
  return {.retry = transient_ || reconnect_ || !busy_.empty() ? Recovery::kUntilDeadline : Recovery::kOncePerNode,
          .next_node = true};
}

absl::Status ActorFailover::Result() const {
  if (outcome_.has_value()) return *outcome_;
  if (cancelled_) {
    return ActorApi::WithCallError(absl::CancelledError("cancelled"), CallError::REASON_UNSPECIFIED,
                                   unknown_.ok() ? CallError::NOT_DELIVERED : CallError::MAYBE_DELIVERED);
  }
  if (unknown_.ok()) return rejection_.ok() ? NoNodeAnsweredError(DescribeFailures(unreachable_)) : rejection_;
  if (rejection_.ok() || CauseWithoutDelivery(rejection_) == CauseWithoutDelivery(unknown_)) return unknown_;
  // A rejection says nothing about the other attempt, so only its text is used.
  const std::string cause =
      absl::StrCat(CauseWithoutDelivery(unknown_), "; another attempt failed: ", CauseWithoutDelivery(rejection_));
  return ActorApi::WithCallError(absl::Status(unknown_.code(), cause), ActorApi::CallErrorOf(unknown_).reason(),
                                 CallError::MAYBE_DELIVERED);
}

// Adds the CallError to the failure of a request that was sent, if it comes from gRPC or from a node's gRPC server
// instead of its actor service.
absl::Status ActorFailover::Classify(const absl::Status& status, const std::string& endpoint) const {
  if (ActorApi::CallErrorOf(status).delivery() != CallError::DELIVERY_UNSPECIFIED) return status;
  if (absl::IsUnimplemented(status)) return NotDeliveredError(status, CallError::REASON_UNSPECIFIED);
  if (IsAccessError(status)) return NotDeliveredError(status, CallError::DENIED);
  if (absl::IsInvalidArgument(status)) return NotDeliveredError(status, CallError::MALFORMED);
  if (IsPolicyUnavailable(status)) return NotDeliveredError(status, CallError::HOST_UNAVAILABLE);
  if (RetryHintOf(status).has_value()) return NotDeliveredError(status, CallError::OVERLOADED);
  const bool waiting_to_join = status.GetPayload("type.googleapis.com/troupe.cluster.v1.GetStatusResponse").has_value();
  if (waiting_to_join || IsNotApplied(status)) return NotDeliveredError(status, CallError::HOST_UNAVAILABLE);
  const auto if_unanswered = kind_ == Kind::kLookup ? CallError::NOT_DELIVERED : CallError::MAYBE_DELIVERED;
  if (absl::IsDeadlineExceeded(status)) {
    const std::string cause = absl::StrCat("no answer from ", endpoint, " within ", absl::FormatDuration(timeout_));
    return ActorApi::WithCallError(absl::DeadlineExceededError(cause), CallError::TIMEOUT, if_unanswered);
  }
  const std::string cause = absl::StrCat("the call to ", endpoint, " broke off (", status.message(), ")");
  return ActorApi::WithCallError(absl::UnknownError(cause), CallError::CONNECTION_LOST, if_unanswered);
}

}  // namespace troupe
