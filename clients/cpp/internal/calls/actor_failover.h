// Decides where ActorClient sends one call, and what its result is. A FailoverPolicy decides when. It does no I/O, and
// is not thread-safe.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ACTOR_FAILOVER_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ACTOR_FAILOVER_H_

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// A lookup, or a message to a named actor, tries each endpoint once, and only while nothing was delivered. A message to
// a virtual actor is retried until its deadline. Only a durable actor accepts a retry, so an unanswered attempt
// is hedged: it goes on while the next one starts. ActorClient postpones that while the node passes its health check.
class ActorFailover {
 public:
  enum class Kind { kLookup, kNamed, kVirtual };

  struct Attempt {
    size_t number = 0;  // counts from 0
    size_t endpoint = 0;
    absl::Time connect_by;
    bool retry = false;  // as in Call
  };

  // `endpoints` must outlive this object.
  ActorFailover(Kind kind, const std::vector<std::string>& endpoints, size_t first_endpoint, absl::Duration timeout,
                absl::Time now);
  ActorFailover(const ActorFailover&) = delete;

  // These four are as in FailoverPolicy.
  absl::Time NextAttemptTime() const { return abandoned() ? absl::InfiniteFuture() : policy_.NextAttemptTime(); }
  Attempt Begin(absl::Time now);
  void OnSent(absl::Time now) { policy_.OnSent(now); }
  void PostponeHedge(absl::Time now) { policy_.PostponeHedge(now); }

  void OnEnd(const Attempt& attempt, const absl::Status& status, bool sent, absl::Time now);
  void Cancel() { cancelled_ = true; }

  // Whether the running attempts should be cancelled.
  bool abandoned() const { return cancelled_ || outcome_.has_value(); }
  // Call it when no attempt is running or due.
  absl::Status Result() const;

  absl::Time deadline() const { return policy_.deadline(); }
  // The connection failures of the first round through the endpoints.
  const std::vector<ConnectFailure>& unreachable() const { return unreachable_; }
  // Where later calls should start, if this one has learned that.
  std::optional<size_t> preferred_endpoint() const { return preferred_; }

 private:
  absl::Status Classify(const absl::Status& status, const std::string& endpoint) const;
  void OnFailure(const Attempt& attempt, const absl::Status& status);
  Recovery NextStep() const;

  const Kind kind_;
  const std::vector<std::string>& endpoints_;
  const absl::Duration timeout_;
  FailoverPolicy policy_;

  size_t next_endpoint_;
  std::set<size_t> busy_;   // the endpoints with a running attempt
  bool transient_ = false;  // a node was reached, and another round may succeed
  ReconnectPauses reconnects_;
  bool reconnect_ = false;  // the last attempt's connection was closed early, and another should follow
  bool stopped_ = false;
  bool cancelled_ = false;
  std::optional<size_t> preferred_;

  std::optional<absl::Status> outcome_;  // a result that no other attempt can change
  absl::Status unknown_;                 // the last error after which the message may have been delivered
  absl::Status rejection_;               // the most useful error of a node that did not deliver the message
  std::vector<ConnectFailure> unreachable_;
};

absl::Status NotDeliveredError(const absl::Status& status, actor::v1::CallError::Reason reason);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_ACTOR_FAILOVER_H_
