// Makes blocking calls: it runs the attempts that a FailoverPolicy asks for on NodeConnections. Thread-safe.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RETRYING_CALLS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RETRYING_CALLS_H_

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/client_target.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/connections/node_connections.h"

namespace troupe {

// How often an overdue wait checks whether its message is still arriving.
inline constexpr absl::Duration kDownloadCheck = absl::Milliseconds(250);
inline constexpr absl::Duration kLongestPoll = absl::Seconds(20);

class RetryingCalls {
 public:
  // `rule` is for the calls whose options have none.
  RetryingCalls(KnownNodes nodes, std::shared_ptr<ChannelFactory> channels, FailoverRule rule);
  // Calls only the endpoints, with RetryOrSkipOlder.
  explicit RetryingCalls(const ClientTarget& target);

  // Makes attempts until one succeeds or the policy gives up. With `cancel`, that token alone cancels the call.
  absl::Status Run(const Connection::Rpc& rpc, FailoverOptions options, std::optional<std::stop_token> cancel = {});

  template <typename Stub, typename Request, typename Response>
  absl::StatusOr<Response> Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                const std::type_identity_t<Request>& request, FailoverOptions options,
                                std::optional<std::stop_token> cancel = {}) {
    Response response;
    const auto rpc = [&](const Connection& connection, grpc::ClientContext* context) {
      return (Stub(connection.channel).*method)(context, request, &response);
    };
    if (absl::Status status = Run(rpc, std::move(options), std::move(cancel)); !status.ok()) return status;
    return response;
  }

  // A long poll at an owner. Each attempt asks for what is left of `wait`, and the timeout begins afterwards.
  template <typename Stub, typename Request, typename Response>
  absl::StatusOr<Response> Poll(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                std::type_identity_t<Request> request, absl::Duration wait, absl::Duration timeout,
                                std::optional<std::stop_token> cancel = {}) {
    FailoverOptions options = OwnerFailover(timeout);
    options.hold = std::clamp(wait, absl::ZeroDuration(), kLongestPoll);
    if (wait > absl::ZeroDuration()) options.health = FailoverOptions::kInMajority;
    const absl::Time until = absl::Now() + options.hold;
    Response response;
    const auto rpc = [&](const Connection& connection, grpc::ClientContext* context) {
      request.set_wait_ms(static_cast<uint32_t>(std::max<int64_t>(0, absl::ToInt64Milliseconds(until - absl::Now()))));
      return (Stub(connection.channel).*method)(context, request, &response);
    };
    if (absl::Status status = Run(rpc, std::move(options), std::move(cancel)); !status.ok()) return status;
    return response;
  }

  // Cancels the calls in flight, and stops the tokens that were given out. Later calls are not affected.
  void CancelCalls();
  // For an operation that consists of several calls.
  std::stop_token CancelToken();

  void RefreshNodes() const { connections_.known().refresh(); }
  bool IsDownloading(const Connection& connection) const { return connections_.IsDownloading(connection); }

 private:
  // Extends the deadline of `context` to that of the call. It gives up after the original one as soon as nothing is
  // arriving, and before it if the node fails the health check of `options`.
  grpc::Status RunSupervised(const Connection::Rpc& rpc, const Connection& connection, grpc::ClientContext& context,
                             const FailoverOptions& options, const FailoverPolicy& policy) const;
  bool IsHealthy(const Connection& connection, bool needs_majority, absl::Duration timeout,
                 const std::stop_token& cancel) const;

  const FailoverRule rule_;
  NodeConnections connections_;
  Mutex mutex_;
  std::stop_source cancel_all_ TROUPE_GUARDED_BY(mutex_);
};

// An operation that is cancelled by CancelCalls, by the caller's token or by Cancel.
class CancelScope {
 public:
  explicit CancelScope(RetryingCalls& calls, const std::stop_token& cancel = {})
      : by_client_(calls.CancelToken(), [this] { Cancel(); }), by_caller_(cancel, [this] { Cancel(); }) {}

  std::stop_token token() const { return source_.get_token(); }
  void Cancel() { source_.request_stop(); }

 private:
  std::stop_source source_;
  std::stop_callback<std::function<void()>> by_client_;
  std::stop_callback<std::function<void()>> by_caller_;
};

// Waits for so long. Returns false, and at once, if `cancel` is stopped.
bool PauseUnlessCancelled(absl::Duration pause, const std::stop_token& cancel);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RETRYING_CALLS_H_
