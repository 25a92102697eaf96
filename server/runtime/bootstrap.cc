#include "server/runtime/bootstrap.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <chrono>
#include <deque>
#include <memory>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/internal/connections/hosts_file.h"
#include "cluster/tls/revocation_check.h"
#include "cluster/tls/tls_context.h"
#include "cluster/transport/peer_check.h"
#include "proto/grpc_cause.h"
#include "server/peer/grpc_tls.h"
#include "support/text.h"
#include "troupe/internal/v1/bootstrap.pb.h"

namespace troupe {
namespace {

using bootstrap::NodeState;
using internal::v1::BootstrapPollRequest;
using internal::v1::BootstrapPollResponse;

constexpr char kPollMethod[] = "/troupe.internal.v1.BootstrapService/Poll";
constexpr std::chrono::seconds kPollTimeout(3);
constexpr absl::Duration kDiagnosisTimeout = absl::Seconds(1);
constexpr absl::Duration kPollInterval = absl::Milliseconds(200);
constexpr int kMaxAnswerBytes = 16 << 10;
constexpr size_t kMaxCauseBytes = 80;

BootstrapPollResponse ToProto(const NodeState& state) {
  BootstrapPollResponse response;
  response.set_node_id(state.id);
  response.set_node_name(state.name);
  if (state.phase == NodeState::Phase::kElecting) response.set_phase(BootstrapPollResponse::ELECTING);
  if (state.phase == NodeState::Phase::kMember) response.set_phase(BootstrapPollResponse::MEMBER);
  for (const auto& [flag, value] : state.settings) {
    BootstrapPollResponse::Setting& setting = *response.add_settings();
    setting.set_flag(flag);
    setting.set_value(value);
  }
  for (const std::string& id : state.promise) response.add_promise(id);
  return response;
}

absl::StatusOr<NodeState> FromProto(const grpc::Status& status, const BootstrapPollResponse& response,
                                    const RemotePeer& server) {
  if (absl::Status rejection = RejectionIn(status); !rejection.ok()) return rejection;
  if (!status.ok()) return absl::UnavailableError(GrpcCause(status.error_message()).substr(0, kMaxCauseBytes));
  // Whether plaintext is allowed was decided before the call.
  if (absl::Status node = CheckIsNode(TlsMode::kTransitional, server, response.node_name()); !node.ok()) return node;
  if (!DataDir::IsNodeId(response.node_id())) return absl::UnavailableError("its node ID is malformed");
  NodeState state{.id = response.node_id(),
                  .name = response.node_name(),
                  .promise = {response.promise().begin(), response.promise().end()}};
  if (response.phase() == BootstrapPollResponse::ELECTING) state.phase = NodeState::Phase::kElecting;
  if (response.phase() == BootstrapPollResponse::MEMBER) state.phase = NodeState::Phase::kMember;
  for (const auto& setting : response.settings()) state.settings[setting.flag()] = setting.value();
  return state;
}

// A channel for one poll, so that the name is resolved again and no backoff delays a node that has just started.
std::shared_ptr<grpc::Channel> FreshChannel(const std::string& address, const TlsContext* tls) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kMaxAnswerBytes);
  const std::string target = TargetInHostsFile(address, arguments).value_or("dns:///" + address);
  return PeerChannel(target, tls, arguments);
}

absl::Status CheckNotRevoked(const grpc::ClientContext& context, const TlsContext* tls) {
  if (tls == nullptr) return absl::OkStatus();
  RevocationCheck check(*tls);
  WatchServer(context, check);
  return check.Check();
}

// Adds the answers to `round`. Returns the addresses at which a TLS handshake may have failed.
std::vector<std::string> PollInto(bootstrap::Round& round, const std::vector<std::string>& addresses,
                                  const TlsContext* tls) {
  struct Poll {
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncResponseReader<BootstrapPollResponse>> call;
    BootstrapPollResponse response;
    grpc::Status status;
  };
  grpc::CompletionQueue queue;
  std::deque<Poll> polls(addresses.size());
  for (size_t i = 0; i < polls.size(); ++i) {
    Poll& poll = polls[i];
    poll.context.set_deadline(std::chrono::system_clock::now() + kPollTimeout);
    grpc::TemplatedGenericStub<BootstrapPollRequest, BootstrapPollResponse> stub(FreshChannel(addresses[i], tls));
    poll.call = stub.PrepareUnaryCall(&poll.context, kPollMethod, BootstrapPollRequest(), &queue);
    poll.call->StartCall();
    poll.call->Finish(&poll.response, &poll.status, &poll);
  }
  void* tag = nullptr;
  bool ok = false;
  for (size_t i = 0; i < polls.size(); ++i) queue.Next(&tag, &ok);
  std::vector<std::string> failed;
  for (size_t i = 0; i < polls.size(); ++i) {
    const Poll& poll = polls[i];
    round.insert_or_assign(addresses[i], FromProto(poll.status, poll.response, ServerOf(poll.context, tls != nullptr)));
    if (absl::Status revoked = CheckNotRevoked(poll.context, tls); !revoked.ok()) round.at(addresses[i]) = revoked;
    if (poll.status.error_code() == grpc::StatusCode::UNAVAILABLE) failed.push_back(addresses[i]);
  }
  return failed;
}

bootstrap::Round PollAll(const std::vector<std::string>& addresses, const TlsContext* tls) {
  bootstrap::Round round;
  const std::vector<std::string> failed = PollInto(round, addresses, tls);
  if (tls == nullptr) return round;
  const std::vector<absl::Status> causes = DiagnoseTls(*tls, failed, kDiagnosisTimeout);
  std::vector<std::string> plaintext;
  for (size_t i = 0; i < failed.size(); ++i) {
    if (!causes[i].ok()) round.insert_or_assign(failed[i], causes[i]);
    if (absl::IsUnimplemented(causes[i]) && tls->mode() == TlsMode::kTransitional) plaintext.push_back(failed[i]);
  }
  PollInto(round, plaintext, nullptr);
  return round;
}

}  // namespace

void Bootstrap::AddTo(std::map<std::string, RpcMethod>& methods) {
  methods[kPollMethod] = {
      .for_operators = true,
      .handle = [this](const std::shared_ptr<RpcCall>& call, const std::string&) { Answer(*call); }};
}

absl::StatusOr<bool> Bootstrap::Elect(DataDir& directory, const std::vector<std::string>& addresses,
                                      std::map<std::string, std::string> settings, Waiting waiting) {
  using Action = bootstrap::Decision::Action;
  bootstrap::Election election({.id = directory.node_id(),
                                .name = directory.node_name(),
                                .settings = std::move(settings),
                                .promise = directory.ReadPromise()});
  Report(election.state());
  while (true) {
    const bootstrap::Decision decision = election.OnRound(PollAll(addresses, tls_.get()));
    if (decision.action == Action::kJoin || decision.action == Action::kBootstrap) {
      return decision.action == Action::kBootstrap;
    }
    // The cause may quote other nodes.
    absl::Status status = decision.action == Action::kPromise ? directory.SavePromise(election.state().promise)
                                                              : waiting(Harmless(decision.cause), decision.remedy);
    if (!status.ok()) return status;
    Report(election.state());
    absl::SleepFor(kPollInterval);
  }
}

void Bootstrap::OnNodeStarted(const DataDir& directory, std::function<bool()> is_member) {
  const MutexLock lock(mutex_);
  state_ = NodeState{.id = directory.node_id(), .name = directory.node_name()};
  is_member_ = std::move(is_member);
}

void Bootstrap::Report(const NodeState& state) {
  const MutexLock lock(mutex_);
  state_ = state;
}

void Bootstrap::Answer(RpcCall& call) const {
  std::optional<NodeState> state;
  {
    const MutexLock lock(mutex_);
    state = state_;
    if (state.has_value() && is_member_ && is_member_()) state->phase = NodeState::Phase::kMember;
  }
  if (!state.has_value()) return call.Finish(absl::UnavailableError("it is starting"));
  const BootstrapPollResponse response = ToProto(*state);
  call.Finish(absl::OkStatus(), &response);
}

}  // namespace troupe
