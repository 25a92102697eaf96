#include "clients/cpp/node_connections.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/grpc_status.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/node_check.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// A wait for a connection checks this often whether the call was cancelled.
constexpr absl::Duration kCancelCheck = absl::Milliseconds(50);
// The time in which a broken connection shows after an UNAVAILABLE.
constexpr absl::Duration kBreakShows = absl::Milliseconds(20);

std::string NoAnswerIn(absl::Duration time) {
  return absl::StrCat("no answer in ", absl::FormatDuration(absl::Trunc(time, absl::Milliseconds(1))));
}

// Says why a channel is in TRANSIENT_FAILURE: "connection refused". Only a call that fails can tell.
std::string ReasonOfFailure(const Connection& connection) {
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + kBreakShows));
  kv::v1::GetLimitsResponse response;
  const grpc::Status status = kv::v1::KvService::Stub(connection.channel).GetLimits(&context, {}, &response);
  std::string cause = GrpcCause(status.error_message());
  if (status.ok() || cause.empty() || status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) return "no answer";
  return cause;
}

// Returns why the connection is not up by `deadline`, or none once it is.
std::optional<std::string> AwaitReady(const Connection& connection, absl::Time deadline,
                                      const std::stop_token& cancel) {
  const absl::Time begin = absl::Now();
  while (true) {
    const grpc_connectivity_state state = connection.channel->GetState(/*try_to_connect=*/true);
    if (state == GRPC_CHANNEL_READY) return std::nullopt;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) return ReasonOfFailure(connection);
    const absl::Time now = absl::Now();
    if (now >= deadline || cancel.stop_requested()) return NoAnswerIn(now - begin);
    connection.channel->WaitForStateChange(state, absl::ToChronoTime(std::min(deadline, now + kCancelCheck)));
  }
}

// Runs `rpc`, and tells gRPC's own errors from those of the node. `timeout` is only for the message.
absl::Status SendOn(const Connection& connection, const Connection::Rpc& rpc, absl::Duration timeout,
                    absl::Time deadline, const std::stop_token& cancel) {
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(deadline));
  const std::stop_callback on_cancel(cancel, [&] { context.TryCancel(); });
  const grpc::Status status = rpc(connection, &context);
  if (status.ok()) return absl::OkStatus();
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && status.error_message() == "Deadline Exceeded") {
    return absl::DeadlineExceededError(
        absl::StrCat("no answer from ", connection.address, " within ", absl::FormatDuration(timeout)));
  }
  if (status.error_code() == grpc::StatusCode::CANCELLED && !cancel.stop_requested()) {
    return ConnectionLostError(absl::StrCat(connection.address, " ended the call, as a node does that stops"));
  }
  absl::Status error = ToAbsl(status);
  // A node that says UNAVAILABLE itself stays connected, so a connection that breaks now was the cause. But a node that
  // stops closes the connection right after its refusal.
  if (absl::IsUnavailable(error) && !IsNotApplied(error) &&
      connection.channel->WaitForStateChange(GRPC_CHANNEL_READY, absl::ToChronoTime(absl::Now() + kBreakShows))) {
    return ConnectionLostError(
        absl::StrCat("the connection to ", connection.address, " broke before the answer (", error.message(), ")"));
  }
  return error;
}

}  // namespace

absl::Status NodeConnections::Send(const Connection::Rpc& rpc, absl::Duration timeout, const std::stop_token& cancel) {
  if (absl::Status usable = channels_->Check(); !usable.ok()) return usable;
  const absl::Time deadline = absl::Now() + timeout;
  const std::vector<std::string> nodes = Nodes();
  std::vector<ConnectFailure> failures;
  failures.reserve(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    const absl::Time now = absl::Now();
    const absl::Time connect_by = now + std::max(absl::ZeroDuration(), deadline - now) / (nodes.size() - i);
    std::optional<std::string> failure;
    // The second round is for a discovered node whose channel has reconnected since its check, and for new credentials.
    for (int round = 0; round < 2; ++round) {
      Connection connection = ConnectionTo(nodes[i]);
      failure = AwaitReady(connection, connect_by, cancel);
      if (!failure.has_value()) failure = Confirm(connection, connect_by, cancel);
      if (cancel.stop_requested()) return absl::CancelledError("cancelled before it was sent");
      if (failure.has_value()) break;
      Prefer(nodes[i]);
      std::shared_ptr<const std::atomic<bool>> reconnected;
      const auto pinned = [&](const Connection& to, grpc::ClientContext* context) {
        if (to.identity.has_value()) reconnected = PinToConnection(*context, to.transport);
        return rpc(to, context);
      };
      absl::Status status = SendOn(connection, pinned, timeout, deadline, cancel);
      if (channels_->HasNewCredentials(status, connection.channel)) {
        if (round == 0 && absl::Now() < connect_by) continue;
        // A stream outlasts the deadline, and its owner resumes it.
        return absl::UnavailableError("the connection's credentials have been replaced by newer ones");
      }
      if (reconnected == nullptr || !*reconnected) return status;
      Disconnect(connection);
    }
    failures.push_back({nodes[i], failure.value_or(kUnconfirmedNode)});
  }
  return channels_->Explain(std::move(failures));
}

void NodeConnections::PassOver(const std::string& node) {
  const std::vector<std::string> nodes = Nodes();
  if (nodes.size() > 1 && nodes[0] == node) Prefer(nodes[1]);
}

void NodeConnections::Disconnect(const Connection& connection) {
  const MutexLock lock(mutex_);
  const auto found = connections_.find(connection.address);
  if (found != connections_.end() && found->second.channel == connection.channel) connections_.erase(found);
}

std::vector<std::string> NodeConnections::Nodes() {
  std::vector<std::string> nodes = known_.addresses();
  const MutexLock lock(mutex_);
  std::rotate(nodes.begin(), std::ranges::find(nodes, preferred_), nodes.end());
  return nodes;
}

void NodeConnections::Prefer(const std::string& node) {
  const MutexLock lock(mutex_);
  preferred_ = node;
}

// A channel that failed waits before it tries again, so a new one takes its place and tries at once.
Connection NodeConnections::ConnectionTo(const std::string& node) {
  const MutexLock lock(mutex_);
  Connection& connection = connections_[node];
  if (connection.channel == nullptr || channels_->ShouldReplace(connection.channel)) {
    connection = {node, channels_->Connect(node)};
  }
  return connection;
}

std::optional<std::string> NodeConnections::Confirm(Connection& connection, absl::Time deadline,
                                                    const std::stop_token& cancel) {
  const auto expected = known_.expected_at ? known_.expected_at(connection.address) : std::nullopt;
  if (!expected.has_value()) return std::nullopt;
  if (connection.identity.has_value() && IsExpectedNode(*expected, *connection.identity)) return std::nullopt;
  kv::v1::Routes routes;
  const auto fetch = [&](const Connection& to, grpc::ClientContext* context) {
    grpc::Status status = FetchRoutes(to.channel, context, routes);
    connection.transport = context->auth_context();
    return status;
  };
  const absl::Duration timeout = deadline - absl::Now();
  const absl::Status status = SendOn(connection, fetch, timeout, deadline, cancel);
  if (!IsExpectedNode(*expected, routes.sender())) {
    if (absl::IsDeadlineExceeded(status)) return NoAnswerIn(timeout);
    return status.ok() ? kUnconfirmedNode : std::string(status.message());
  }
  connection.identity = routes.sender();
  const MutexLock lock(mutex_);
  const auto found = connections_.find(connection.address);
  if (found != connections_.end() && found->second.channel == connection.channel) found->second = connection;
  return std::nullopt;
}

}  // namespace troupe
