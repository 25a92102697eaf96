// Decides whether and when the client retries a call. It does no I/O and reads no clock.
//
// A FailoverRule says what an error means for one kind of call. A FailoverPolicy follows one call through its attempts,
// and applies the rule within the deadline. Calls about keys are batched, so sessions.h shares only the helpers at the
// top.
//
// Read next: retrying_calls.h, which makes the attempts of blocking calls, and actor_failover.h.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_FAILOVER_POLICY_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_FAILOVER_POLICY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace troupe {

// With less time left, another attempt would not be answered, and the last error explains more than a timeout.
inline constexpr absl::Duration kLastTry = absl::Milliseconds(100);

// Whether a later attempt may succeed, for a request that is safe to repeat.
bool IsRetryable(const absl::Status& error);

// Whether a node has refused the caller. A retry would not change that.
inline bool IsAccessError(const absl::Status& status) {
  return absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status);
}

// Whether a node has refused an attempt because its request ID belongs to another write, or has been acknowledged.
bool IsIdInUse(const absl::Status& error);

// The result of a write whose earlier attempt may have been applied: a later refusal says nothing about that.
absl::Status AfterUnknown(const absl::Status& last);

// Randomness for IDs and nonces. Copies of a process would share a generator, so each call asks the operating system.
uint64_t BitsForId();

// Pauses that double from 20 ms to 1 s, with jitter, so that callers who failed together do not return together.
class RetryBackoff {
 public:
  // Follows the error's retry hint, if that is longer.
  absl::Duration PauseAfter(const absl::Status& error);

 private:
  absl::Duration pause_;
};

// Whether a connection that failed with this cause (see GrpcCause) was accepted and then closed. A load balancer does
// that until it notices that a node has stopped, so the next connection may succeed.
bool WasClosedEarly(const std::string& cause);

// The pauses of one call after such connections. They add up to less than a second, because a port that speaks another
// protocol closes every connection.
class ReconnectPauses {
 public:
  // None when the call should give up.
  std::optional<absl::Duration> Next();

 private:
  int count_ = 0;
};

// What to do about a failed attempt.
struct Recovery {
  enum Retry {
    kNever,
    kOncePerNode,    // without a pause
    kUntilDeadline,  // with backoff
  };

  Retry retry = kNever;
  bool next_node = false;   // the next attempt, or the next call, starts at another node
  bool disconnect = false;  // the connection may be dead
};
using FailoverRule = std::function<Recovery(const absl::Status& error)>;

// For idempotent calls. Waits for a node that is overloaded, and tries the others if it is unavailable.
Recovery RetryIfUnavailable(const absl::Status& error);
// Also skips nodes that lack the method. After a timeout, the next call starts at another node.
Recovery RetryOrSkipOlder(const absl::Status& error);
// The same for calls that are not idempotent: it never retries an attempt that may have been applied.
Recovery RetryIfNotApplied(const absl::Status& error);
// For idempotent calls that must outlast an election or a frozen node: watches, leases, locks and range deletes.
Recovery RetryIfTransient(const absl::Status& error);

struct FailoverOptions {
  absl::Duration timeout;
  FailoverRule rule = nullptr;
  // If the rule retries timeouts until the deadline, the first attempt gets only this part of the timeout, so that a
  // frozen node cannot use up all of it. The share doubles with each attempt that runs out of time. With 1, an
  // attempt has all of the time.
  double first_share = 1.0 / 3;
  // For a long poll: the node may hold the call for this long, and the timeout begins afterwards.
  absl::Duration hold = {};
  // Makes OutcomeUnknown true of the result if any attempt may have been applied.
  bool writes = false;
  // Keeps trying even if every node refuses the first connection.
  bool persistent = false;
  // An unanswered attempt goes on while the next one starts. Backoff then follows each round through the nodes.
  bool hedge = false;
  // No retry starts with less time left.
  absl::Duration min_time_left = kLastTry;
  // For small calls. One address may be a load balancer's, so they share the timeout even then, and race handshakes.
  bool urgent = false;
  // An attempt outlasts its share while its reply is arriving. Only for unary calls.
  bool large_reply = false;
  // For unary calls that may rightly take long: an attempt ends early if its node fails this check.
  enum { kUnchecked, kAnswers, kInMajority } health = kUnchecked;
};

// For calls to the owner of a durable actor, topic or state pool that are safe to repeat. A node that hangs or is cut
// off may hold a call, so an attempt gets only a part of the timeout. Nodes that lack the method are skipped.
FailoverOptions OwnerFailover(absl::Duration timeout);

// Not thread-safe.
class FailoverPolicy {
 public:
  FailoverPolicy(FailoverOptions options, absl::Time now);

  // When Begin is due. InfiniteFuture means not before the next event, and never if no attempt is running.
  absl::Time NextAttemptTime() const;
  // Starts an attempt at one of so many nodes. Returns when to give it up, unless it is hedged.
  absl::Time Begin(size_t nodes, absl::Time now);
  // An attempt has a connection, and is writing its request. Only hedging needs this event.
  void OnSent(absl::Time now);
  // The node that has the attempt is healthy, so the hedge that was due can wait.
  void PostponeHedge(absl::Time now);
  Recovery OnFailure(const absl::Status& error, absl::Time now);

  absl::Time deadline() const { return deadline_; }
  size_t attempts() const { return attempts_; }
  // The result of the call, if no other attempt follows.
  const absl::Status& error() const { return error_; }

 private:
  absl::Time LastStart() const { return deadline_ - options_.min_time_left; }
  absl::Time RetryTime(const Recovery& recovery, const absl::Status& error, absl::Time now);

  const FailoverOptions options_;
  const absl::Time held_until_;
  const absl::Time deadline_;
  absl::Duration share_;  // the next attempt's part of the timeout
  RetryBackoff backoff_;
  absl::Time next_time_ = absl::InfinitePast();
  absl::Time attempt_begin_;
  absl::Time attempt_end_;

  size_t nodes_ = 1;
  size_t attempts_ = 0;
  size_t running_ = 0;
  size_t nodes_tried_ = 0;  // these two count towards kOncePerNode
  size_t reconnects_ = 0;
  bool reached_ = false;  // some attempt has had a connection
  bool maybe_written_ = false;
  bool stopped_ = false;
  absl::Status error_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_FAILOVER_POLICY_H_
