#include "clients/cpp/internal/connections/node_connections.h"

#include <algorithm>
#include <atomic>
#include <deque>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/calls/grpc_status.h"
#include "clients/cpp/internal/connections/node_check.h"
#include "clients/cpp/kv_api.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// A wait for a connection checks this often whether the call was cancelled.
constexpr absl::Duration kCancelCheck = absl::Milliseconds(50);
// The time in which a broken connection shows after an UNAVAILABLE.
constexpr absl::Duration kBreakShows = absl::Milliseconds(20);
constexpr absl::Duration kHeadStartOfEndpoint = absl::Seconds(1);
// For all discovered nodes together.
constexpr absl::Duration kHeadStartOfDiscovered = absl::Milliseconds(150);
constexpr absl::Duration kHeadStartOfHandshake = absl::Milliseconds(200);
// gRPC connects only while some thread polls.
constexpr absl::Duration kRivalPoll = absl::Milliseconds(5);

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

// Returns why the connection is not up by `deadline`, or none once it is. The text is empty if it is still connecting.
std::optional<std::string> AwaitReady(const Connection& connection, absl::Time deadline,
                                      const std::stop_token& cancel) {
  while (true) {
    const grpc_connectivity_state state = connection.channel->GetState(/*try_to_connect=*/true);
    if (state == GRPC_CHANNEL_READY) return std::nullopt;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) return ReasonOfFailure(connection);
    const absl::Time now = absl::Now();
    if (now >= deadline || cancel.stop_requested()) return "";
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
  // A node marks its own UNAVAILABLE. Any other comes from a proxy, which stays connected, or from gRPC because the
  // connection has broken.
  if (absl::IsUnavailable(error) && !IsNotApplied(error) &&
      !context.GetServerTrailingMetadata().contains("troupe-origin") &&
      connection.channel->WaitForStateChange(GRPC_CHANNEL_READY, absl::ToChronoTime(absl::Now() + kBreakShows))) {
    return ConnectionLostError(
        absl::StrCat("the connection to ", connection.address, " broke before the answer (", error.message(), ")"));
  }
  return error;
}

}  // namespace

absl::Status NodeConnections::Send(const Connection::Rpc& rpc, absl::Duration timeout, const std::stop_token& cancel,
                                   bool urgent) {
  if (absl::Status usable = channels_->Check(); !usable.ok()) return usable;
  const Outgoing request{rpc, timeout, absl::Now() + timeout, cancel};
  std::vector<ConnectFailure> failures;
  std::deque<std::pair<size_t, Connection>> pending;  // with their places in `failures`
  for (const std::string& node : Nodes()) {
    pending.emplace_back(failures.size(), Connection());
    failures.push_back({node, NoAnswerIn(timeout)});
  }
  for (ReconnectPauses pauses; !pending.empty();) {
    auto [index, connection] = pending.front();
    const std::string& node = failures[index].address;
    const absl::Time now = absl::Now();
    const absl::Time share_ends = now + std::max(absl::ZeroDuration(), request.deadline - now) / pending.size();
    pending.pop_front();
    if (connection.channel == nullptr) connection = ConnectionTo(node);
    std::string failure;
    const absl::Time ready_by = std::min(share_ends, now + HeadStart(node, failures.size()));
    if (urgent) RaceHandshakes(connection, ready_by, cancel);
    if (auto result = SendTo(connection, request, ready_by, share_ends, failure)) return *std::move(result);
    if (!failure.empty()) failures[index].cause = failure;
    if (absl::Now() >= request.deadline) break;
    if (failure.empty()) pending.emplace_back(index, connection);
    const std::optional<absl::Duration> pause = WasClosedEarly(failure) ? pauses.Next() : std::nullopt;
    if (!pause.has_value() || absl::Now() + *pause + kLastTry > request.deadline) continue;
    if (pending.empty()) absl::SleepFor(*pause);
    pending.emplace_back(index, Connection());
  }
  return channels_->Explain(std::move(failures));
}

std::optional<absl::Status> NodeConnections::SendTo(Connection& connection, const Outgoing& request,
                                                    absl::Time ready_by, absl::Time confirm_by, std::string& failure) {
  // The second round is for a discovered node whose channel has reconnected since its check, for new credentials,
  // and for a new cluster.
  for (int round = 0; round < 2; ++round) {
    if (round > 0) connection = ConnectionTo(connection.address);
    std::optional<std::string> unusable = AwaitReady(connection, ready_by, request.cancel);
    if (!unusable.has_value()) unusable = Confirm(connection, confirm_by, request.cancel);
    if (request.cancel.stop_requested()) return absl::CancelledError("cancelled before it was sent");
    if (unusable.has_value()) {
      failure = *std::move(unusable);
      return std::nullopt;
    }
    Prefer(connection.address);
    std::shared_ptr<const std::atomic<bool>> reconnected;
    const auto pinned = [&](const Connection& to, grpc::ClientContext* context) {
      if (to.identity.has_value()) reconnected = PinToConnection(*context, to.transport);
      return request.rpc(to, context);
    };
    const ClusterBinding& cluster = channels_->cluster();
    const uint64_t moves = cluster.moves();
    absl::Status status = SendOn(connection, pinned, request.timeout, request.deadline, request.cancel);
    if (IsNotApplied(status) && cluster.IsForeign(connection.address)) {
      failure = std::string(status.message());
      return std::nullopt;
    }
    if (IsNotApplied(status) && cluster.moves() != moves && round == 0 && absl::Now() < request.deadline) continue;
    if (channels_->HasNewCredentials(status, connection.channel)) {
      if (round == 0 && absl::Now() < confirm_by) continue;
      // A stream outlasts the deadline, and its owner resumes it.
      return absl::UnavailableError("the connection's credentials have been replaced by newer ones");
    }
    if (reconnected == nullptr || !*reconnected) return status;
    Disconnect(connection);
  }
  failure = kUnconfirmedNode;
  return std::nullopt;
}

void NodeConnections::RaceHandshakes(Connection& connection, absl::Time deadline, const std::stop_token& cancel) {
  std::vector<Connection> rivals;
  absl::Time next_rival = absl::Now() + kHeadStartOfHandshake;
  while (AwaitReady(connection, std::min(deadline, absl::Now() + kCancelCheck), cancel) == "") {
    for (const Connection& rival : rivals) {
      if (!rival.channel->WaitForConnected(absl::ToChronoTime(absl::Now() + kRivalPoll))) continue;
      const MutexLock lock(mutex_);
      connections_[rival.address] = connection = rival;
      return;
    }
    if (absl::Now() >= deadline || cancel.stop_requested()) return;
    if (absl::Now() < next_rival) continue;
    next_rival += kHeadStartOfHandshake;
    rivals.push_back({connection.address, channels_->Connect(connection.address)});
    rivals.back().channel->GetState(/*try_to_connect=*/true);
  }
}

absl::Duration NodeConnections::HeadStart(const std::string& node, size_t nodes) const {
  const bool discovered = known_.expected_at && known_.expected_at(node).has_value();
  return discovered ? kHeadStartOfDiscovered / nodes : kHeadStartOfEndpoint;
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
    return status.ok() || IsNotApplied(status) ? kUnconfirmedNode : std::string(status.message());
  }
  connection.identity = routes.sender();
  const MutexLock lock(mutex_);
  const auto found = connections_.find(connection.address);
  if (found != connections_.end() && found->second.channel == connection.channel) found->second = connection;
  return std::nullopt;
}

}  // namespace troupe
