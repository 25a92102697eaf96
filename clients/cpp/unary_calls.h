// How the client library makes all calls but those about keys.
#ifndef TROUPE_CLIENTS_CPP_UNARY_CALLS_H_
#define TROUPE_CLIENTS_CPP_UNARY_CALLS_H_

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/channel_factory.h"
#include "clients/cpp/client_target.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/node_check.h"
#include "clients/cpp/node_stream.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"
#include "troupe/kv/v1/backup.grpc.pb.h"

namespace troupe {

struct Connection {
  Connection(std::string its_address, std::shared_ptr<grpc::Channel> its_channel)
      : address(std::move(its_address)),
        channel(its_channel),
        kv(its_channel),
        backup(its_channel),
        cluster(its_channel),
        actors(its_channel) {}

  const std::string address;
  const std::shared_ptr<grpc::Channel> channel;
  kv::v1::KvService::Stub kv;
  kv::v1::BackupService::Stub backup;
  cluster::v1::ClusterService::Stub cluster;
  actor::v1::ActorService::Stub actors;

  // Who has answered at a discovered address, and on which of the channel's connections.
  struct Confirmation {
    kv::v1::Routes::Identity identity;
    std::shared_ptr<const grpc::AuthContext> transport;
  };
  std::shared_ptr<const Confirmation> confirmation;  // guarded by the mutex of UnaryCalls
};

// Calls of single requests: each goes to the node that was reached last, at first to the first endpoint. When no
// connection can be made, and only then, it goes to the next, because then nothing was sent. Each node may use an equal
// share of the time that is left to connect.
class UnaryCalls {
 public:
  using ExpectedAt = std::function<std::optional<kv::v1::Routes::Identity>(const std::string& address)>;

  explicit UnaryCalls(const ClientTarget& target)
      : UnaryCalls([endpoints = target.endpoints] { return endpoints; },
                   std::make_shared<ChannelFactory>(target.options)) {}
  // `known` gives the nodes that may be asked, the endpoints first. More may become known, and then `expected_at` must
  // say who is to answer there (see node_check.h). It gives none for an endpoint.
  UnaryCalls(std::function<std::vector<std::string>()> known, std::shared_ptr<ChannelFactory> channels,
             ExpectedAt expected_at = nullptr)
      : known_(std::move(known)), expected_at_(std::move(expected_at)), channels_(std::move(channels)) {}

  // Runs `rpc(connection, context)` on the first node that can be reached. `cancel` ends this call alone.
  template <typename Rpc>
  absl::Status Call(absl::Duration timeout, Rpc rpc, const std::stop_token& cancel = {}) {
    if (absl::Status usable = channels_->Check(); !usable.ok()) return usable;
    const absl::Time deadline = absl::Now() + timeout;
    const Cancellation cancels{cancels_.load(), cancel};
    const std::vector<std::string> nodes = Nodes();
    std::vector<ConnectFailure> failures;
    for (size_t i = 0; i < nodes.size(); ++i) {
      const absl::Time now = absl::Now();
      const absl::Time connect_by = now + std::max(absl::ZeroDuration(), deadline - now) / (nodes.size() - i);
      std::string failure;
      // The second round is for a discovered node whose channel has reconnected since its check, and for new
      // credentials.
      for (int round = 0; round < 2; ++round) {
        const std::shared_ptr<Connection> connection = Connect(nodes[i], connect_by, cancels, failure);
        const bool usable = connection != nullptr && Confirm(*connection, connect_by, cancels, failure);
        if (Cancelled(cancels)) return absl::CancelledError("cancelled before it was sent");
        if (!usable) break;
        Prefer(nodes[i]);
        std::shared_ptr<const std::atomic<bool>> reconnected;
        const auto pinned = [&](Connection& to, grpc::ClientContext* context) {
          if (const auto confirmed = ConfirmationOf(to)) reconnected = PinToConnection(*context, confirmed->transport);
          return rpc(to, context);
        };
        absl::Status status = Send(*connection, nodes[i], timeout, deadline, cancels, pinned);
        if (channels_->HasNewCredentials(status, connection->channel)) {
          if (round == 0 && absl::Now() < connect_by) continue;
          // A stream outlasts the deadline, and its owner resumes it.
          return absl::UnavailableError("the connection's credentials have been replaced by newer ones");
        }
        if (IsPolicyUnavailable(status)) PreferNext();
        if (reconnected == nullptr || !*reconnected) return status;
        Disconnect(nodes[i], connection->channel);
        failure = kUnconfirmedNode;
      }
      failures.push_back({nodes[i], failure});
    }
    return channels_->Explain(std::move(failures));
  }

  // Like Call, for calls that change nothing: each node is asked, until one answers. A node that has restarted since
  // the last call leaves a connection that looks good until it is used, so it is asked once more. A node that has too
  // much to do is asked again after the time that it names.
  template <typename Rpc>
  absl::Status Ask(absl::Duration timeout, Rpc rpc) {
    const absl::Time deadline = absl::Now() + timeout;
    const uint64_t cancels = cancels_.load();
    for (size_t left = Nodes().size();;) {
      const absl::Status status = Call(deadline - absl::Now(), rpc);
      if (const std::optional<absl::Duration> pause = RetryHintOf(status); pause && absl::Now() + *pause < deadline) {
        if (!Pause(*pause, cancels)) return absl::CancelledError("cancelled");
        continue;
      }
      if (!absl::IsUnavailable(status) || NoNodeAnswered(status) || left-- == 0 || absl::Now() + kLastTry > deadline) {
        return status;
      }
      // A node that says so itself, as when it stops, would say it again.
      if (!OutcomeUnknown(status) && !PreferNext()) return status;
    }
  }

  // Like Ask, but after a timeout the following call starts at the next node. A frozen node keeps its connection, so
  // nothing else reveals it.
  template <typename Rpc>
  absl::Status AskAndAvoidSilent(absl::Duration timeout, Rpc rpc) {
    absl::Status status = Ask(timeout, rpc);
    if (absl::IsDeadlineExceeded(status)) PreferNext();
    return status;
  }

  // Like AskAndAvoidSilent, but also moves on from a node that lacks the method. UNIMPLEMENTED if all of them do.
  template <typename Rpc>
  absl::Status AskAndSkipOlder(absl::Duration timeout, Rpc rpc) {
    const absl::Time deadline = absl::Now() + timeout;
    for (size_t left = Nodes().size();; --left) {
      absl::Status status = AskAndAvoidSilent(deadline - absl::Now(), rpc);
      if (!absl::IsUnimplemented(status) || !PreferNext() || left <= 1) return status;
    }
  }

  // Makes the following call start at the next node. Returns false if there is no other.
  bool PreferNext() {
    const std::vector<std::string> nodes = Nodes();
    if (nodes.size() < 2) return false;
    Prefer(nodes[1]);
    return true;
  }

  // Like PreferNext, unless another call has moved on from this node already.
  void PassOver(const std::string& node) {
    const std::vector<std::string> nodes = Nodes();
    if (nodes.size() > 1 && nodes[0] == node) Prefer(nodes[1]);
  }
  // Makes later calls to the node use a new connection instead of this one, which a partition may have left dead.
  void Disconnect(const std::string& node, const std::shared_ptr<grpc::Channel>& channel) {
    const MutexLock lock(mutex_);
    const auto found = connections_.find(node);
    if (found != connections_.end() && found->second->channel == channel) connections_.erase(found);
  }

  // Waits for so long. Returns false, and at once, if CancelCalls was called since cancels() gave this number.
  bool Pause(absl::Duration pause, uint64_t cancels) {
    MutexLock lock(mutex_);
    return !cancelled_.WaitFor(mutex_, absl::ToChronoNanoseconds(pause), [&] { return cancels_.load() != cancels; });
  }
  uint64_t cancels() const { return cancels_.load(); }

  void CancelCalls() {
    const MutexLock lock(mutex_);
    ++cancels_;
    cancelled_.NotifyAll();
    for (grpc::ClientContext* context : under_way_) context->TryCancel();
  }

 private:
  struct Cancellation {
    uint64_t count;  // the calls of CancelCalls before this call began
    std::stop_token token;
  };
  bool Cancelled(const Cancellation& cancels) const {
    return cancels_.load() != cancels.count || cancels.token.stop_requested();
  }

  // The nodes to try, the one that was reached last before all others.
  std::vector<std::string> Nodes() {
    std::vector<std::string> nodes = known_();
    const MutexLock lock(mutex_);
    const auto preferred = std::find(nodes.begin(), nodes.end(), preferred_);
    if (preferred != nodes.end()) std::rotate(nodes.begin(), preferred, nodes.end());
    return nodes;
  }
  void Prefer(const std::string& node) {
    const MutexLock lock(mutex_);
    preferred_ = node;
  }

  // Returns a connection that is up. When there is none by `deadline`, or the call is cancelled, returns null and gives
  // the reason in `failure`.
  std::shared_ptr<Connection> Connect(const std::string& node, absl::Time deadline, const Cancellation& cancels,
                                      std::string& failure) {
    const absl::Time begin = absl::Now();
    const std::shared_ptr<Connection> connection = Prepared(node);
    grpc::Channel& channel = *connection->channel;
    while (true) {
      const grpc_connectivity_state state = channel.GetState(/*try_to_connect=*/true);
      if (state == GRPC_CHANNEL_READY) return connection;
      if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) {
        failure = ReasonOfFailure(*connection);
        return nullptr;
      }
      const absl::Time now = absl::Now();
      if (now >= deadline || Cancelled(cancels)) {
        failure = absl::StrCat("no answer in ", absl::FormatDuration(absl::Trunc(now - begin, absl::Milliseconds(1))));
        return nullptr;
      }
      channel.WaitForStateChange(state, absl::ToChronoTime(std::min(deadline, now + kCancelCheck)));
    }
  }

  // Whether the connection leads to an endpoint or to the expected node. If not, gives the reason in `failure`.
  bool Confirm(Connection& connection, absl::Time deadline, const Cancellation& cancels, std::string& failure) {
    const auto expected = expected_at_ ? expected_at_(connection.address) : std::nullopt;
    if (!expected.has_value()) return true;
    const auto earlier = ConfirmationOf(connection);
    if (earlier != nullptr && IsExpectedNode(*expected, earlier->identity)) return true;
    kv::v1::Routes routes;
    std::shared_ptr<const grpc::AuthContext> transport;
    const auto fetch = [&](Connection& to, grpc::ClientContext* context) {
      grpc::Status status = FetchRoutes(to.kv, context, routes);
      transport = context->auth_context();
      return status;
    };
    const absl::Duration timeout = absl::Trunc(deadline - absl::Now(), absl::Milliseconds(1));
    const absl::Status status = Send(connection, connection.address, timeout, deadline, cancels, fetch);
    if (!IsExpectedNode(*expected, routes.sender())) {
      failure = status.ok() ? kUnconfirmedNode : std::string(status.message());
      if (absl::IsDeadlineExceeded(status)) failure = absl::StrCat("no answer in ", absl::FormatDuration(timeout));
      return false;
    }
    const MutexLock lock(mutex_);
    connection.confirmation =
        std::make_shared<Connection::Confirmation>(Connection::Confirmation{routes.sender(), std::move(transport)});
    return true;
  }

  std::shared_ptr<const Connection::Confirmation> ConfirmationOf(const Connection& connection) {
    const MutexLock lock(mutex_);
    return connection.confirmation;
  }

  // Returns the connection to try. A channel that failed waits before it tries again, so a new one takes its place and
  // tries at once.
  std::shared_ptr<Connection> Prepared(const std::string& node) {
    const MutexLock lock(mutex_);
    std::shared_ptr<Connection>& connection = connections_[node];
    if (connection == nullptr || channels_->ShouldReplace(connection->channel)) {
      connection = std::make_shared<Connection>(node, channels_->Connect(node));
    }
    return connection;
  }

  template <typename Rpc>
  absl::Status Send(Connection& connection, const std::string& endpoint, absl::Duration timeout, absl::Time deadline,
                    const Cancellation& cancels, Rpc rpc) {
    grpc::ClientContext context;
    context.set_deadline(absl::ToChronoTime(deadline));
    if (!Enter(context, cancels)) return absl::CancelledError("cancelled before it was sent");
    const std::stop_callback on_cancel(cancels.token, [&] { context.TryCancel(); });
    const grpc::Status status = rpc(connection, &context);
    Leave(context);
    if (status.ok()) return absl::OkStatus();
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && status.error_message() == "Deadline Exceeded") {
      return absl::DeadlineExceededError(
          absl::StrCat("no answer from ", endpoint, " within ", absl::FormatDuration(timeout)));
    }
    if (status.error_code() == grpc::StatusCode::CANCELLED && !Cancelled(cancels)) {
      return ConnectionLostError(absl::StrCat(endpoint, " ended the call, as a node does that stops"));
    }
    // A node that stops closes the connection right after its refusal.
    if (absl::Status error = ToAbsl(status); IsNotApplied(error)) return error;
    // A node that says UNAVAILABLE itself stays connected, so a connection that breaks now was the cause.
    if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
        connection.channel->WaitForStateChange(GRPC_CHANNEL_READY, absl::ToChronoTime(absl::Now() + kBreakShows))) {
      return ConnectionLostError(
          absl::StrCat("the connection to ", endpoint, " broke before the answer (", status.error_message(), ")"));
    }
    return ToAbsl(status);
  }

  bool Enter(grpc::ClientContext& context, const Cancellation& cancels) {
    const MutexLock lock(mutex_);
    if (Cancelled(cancels)) return false;
    under_way_.insert(&context);
    return true;
  }

  void Leave(grpc::ClientContext& context) {
    const MutexLock lock(mutex_);
    under_way_.erase(&context);
  }

  // A wait for a connection checks this often whether the call was cancelled.
  static constexpr absl::Duration kCancelCheck = absl::Milliseconds(50);
  // The time in which a broken connection shows after an UNAVAILABLE.
  static constexpr absl::Duration kBreakShows = absl::Milliseconds(20);

  // Says why a channel is in TRANSIENT_FAILURE: "connection refused". Only a call that fails can tell.
  static std::string ReasonOfFailure(Connection& connection) {
    grpc::ClientContext context;
    context.set_deadline(absl::ToChronoTime(absl::Now() + kBreakShows));
    kv::v1::GetLimitsResponse response;
    const grpc::Status status = connection.kv.GetLimits(&context, {}, &response);
    const std::string cause = GrpcCause(status.error_message());
    if (status.ok() || cause.empty() || status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) return "no answer";
    return cause;
  }

  const std::function<std::vector<std::string>()> known_;
  const ExpectedAt expected_at_;
  const std::shared_ptr<ChannelFactory> channels_;
  // Counts CancelCalls, so that a call can see whether there was one since it began.
  std::atomic<uint64_t> cancels_{0};

  Mutex mutex_;
  CondVar cancelled_;
  std::string preferred_ TROUPE_GUARDED_BY(mutex_);  // the node that was reached last
  std::map<std::string, std::shared_ptr<Connection>> connections_ TROUPE_GUARDED_BY(mutex_);
  std::set<grpc::ClientContext*> under_way_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_UNARY_CALLS_H_
