// Blocking calls that are safe to repeat: those of watches, leases, locks and range deletes.
//
// Unlike UnaryCalls::Ask, a call gives each node only a part of its time, so that it survives a frozen or partitioned
// node, and it can be cancelled by itself. It needs no VersionGate, because an older node does not have these methods,
// and a newer one checks the cluster version. The class is thread-safe.
#ifndef TROUPE_CLIENTS_CPP_FAILOVER_CALLS_H_
#define TROUPE_CLIENTS_CPP_FAILOVER_CALLS_H_

#include <grpcpp/grpcpp.h>

#include <functional>
#include <stop_token>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "clients/cpp/retry_rules.h"
#include "clients/cpp/sessions.h"
#include "clients/cpp/unary_calls.h"

namespace troupe {

class FailoverCalls {
 public:
  using Rpc = std::function<grpc::Status(Connection&, grpc::ClientContext*)>;

  // One operation, which may consist of many calls. Its token is stopped by CancelCalls, by `cancel` or by Cancel.
  class Scope {
   public:
    explicit Scope(FailoverCalls& calls, const std::stop_token& cancel = {})
        : by_client_(calls.ClientToken(), Stop{source_}), by_caller_(cancel, Stop{source_}) {}

    std::stop_token token() const { return source_.get_token(); }
    void Cancel() { source_.request_stop(); }

   private:
    struct Stop {
      void operator()() { source.request_stop(); }
      std::stop_source source;
    };

    std::stop_source source_;
    std::stop_callback<Stop> by_client_;
    std::stop_callback<Stop> by_caller_;
  };

  struct Policy {
    absl::Duration timeout;
    std::stop_token cancel = {};
    // The part of the timeout that the first attempt gets. It doubles with each attempt that uses it up.
    double first_share = 1.0 / 3;
    // For a long poll: the node may hold the call for this long, and the timeout begins afterwards.
    absl::Duration hold = {};
    // Makes OutcomeUnknown true of the result if any attempt may have been applied.
    bool writes = false;
    // Keeps trying even if every node refuses the first connection.
    bool persistent = false;
    std::function<bool(const absl::Status&)> retry_if = IsRetryable;
  };

  // `sessions` knows the nodes, and must outlive this object, which has connections of its own.
  explicit FailoverCalls(Sessions& sessions);

  // Makes attempts, with backoff, until one succeeds or fails for good, or the time is up.
  absl::Status Call(const Policy& policy, const Rpc& rpc);
  // One attempt. After a failure that may be the node's fault, the next one starts at another node.
  absl::Status Attempt(absl::Duration timeout, const std::stop_token& cancel, const Rpc& rpc);

  Sessions& sessions() { return sessions_; }

  // Cancels the scopes that exist. Later ones are not affected.
  void CancelCalls();

 private:
  std::stop_token ClientToken();

  Sessions& sessions_;
  Mutex mutex_;
  std::stop_source cancel_all_ TROUPE_GUARDED_BY(mutex_);
  UnaryCalls unary_;
};

// Waits for so long. Returns false, and at once, if `cancel` is stopped.
bool PauseUnlessCancelled(absl::Duration pause, const std::stop_token& cancel);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_FAILOVER_CALLS_H_
