#include "server/rpc/rpc_server.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "server/rpc/rpc_connection.h"

namespace troupe {
namespace {

// A client that is idle may not read its connection at all. If it sends a call after the final GOAWAY, it learns that
// the call was not started, and its library retries.
constexpr absl::Duration kGoawayAckTimeout = absl::Milliseconds(500);
constexpr absl::Duration kDrainPoll = absl::Milliseconds(5);

Amounts HeldForWaits(const RpcLimits& limits) {
  Amounts held = limits.held;
  held[static_cast<size_t>(Held::kWatches)] = limits.subscriptions;
  held[static_cast<size_t>(Held::kCalls)] = limits.long_polls;
  return held;
}

}  // namespace

RpcServer::RpcServer(RpcLimits limits, std::map<std::string, RpcMethod> methods, Methods state)
    : limits_(limits),
      methods_(std::move(methods)),
      open_(state == Methods::kComplete),
      budget_(std::make_shared<CallBudget>(limits.held, limits.min_connection_share)),
      operators_(std::make_shared<CallBudget>(limits.held_for_operators)),
      health_(std::make_shared<CallBudget>(limits.held_for_operators)),
      waits_(std::make_shared<CallBudget>(HeldForWaits(limits), limits.min_connection_share)) {}

RpcServer::~RpcServer() = default;

void RpcServer::Open(std::map<std::string, RpcMethod> methods) {
  CHECK(!open_) << "the server has all its methods already";
  later_methods_ = std::move(methods);
  open_ = true;
  for (const auto& connection : Connections()) connection->StartParkedCalls();
}

void RpcServer::SetIdentity(std::string cluster_id, std::string node_name, std::function<bool()> hidden,
                            std::function<std::string()> origin) {
  CHECK(!has_identity_);
  cluster_id_ = std::move(cluster_id);
  node_name_ = std::move(node_name);
  cluster_hidden_ = std::move(hidden);
  cluster_origin_ = std::move(origin);
  has_identity_ = true;
}

absl::Status RpcServer::CheckCluster(const std::string& meant) const {
  if (meant.empty() || !has_identity_ || meant == cluster_id_) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(
      "node ", node_name_, " belongs to cluster ", cluster_id_, ", but this client uses cluster ",
      absl::CHexEscape(meant),
      "; if a restore is replacing this client's cluster, finish it; otherwise make that node rejoin, or restart the "
      "client if it should use the new cluster"));
}

void RpcServer::ServeUntilOpen(std::map<std::string, RpcMethod> methods) {
  CHECK(!has_interim_ && methods.contains(""));
  interim_methods_ = std::move(methods);
  has_interim_ = true;
  for (const auto& connection : Connections()) connection->StartParkedCalls();
}

size_t RpcServer::PercentOfCallsUsed() const {
  return std::max({budget_->PercentUsed(), waits_->PercentUsed(), operators_->PercentUsed(), health_->PercentUsed()});
}

void RpcServer::AskToReconnect() {
  for (const auto& connection : Connections()) connection->AskToReconnect(kGoawayAckTimeout);
}

void RpcServer::Drain(absl::Duration timeout) {
  const Instant deadline = EventLoop::Now() + timeout;
  {
    MutexLock lock(mutex_);
    closed_ = true;
  }
  std::set<std::shared_ptr<RpcConnection>> draining = Connections();
  for (const auto& connection : draining) connection->Drain(std::min(kGoawayAckTimeout, timeout / 2));
  // Polling spares every call a report to the server.
  while (true) {
    std::erase_if(draining, [](const auto& connection) { return connection->Drained(); });
    if (draining.empty() || EventLoop::Now() >= deadline) return;
    absl::SleepFor(kDrainPoll);
  }
}

void RpcServer::Serve(int fd, const std::string& first_bytes, std::shared_ptr<EventLoop> loop) {
  Serve({.fd = fd, .first_bytes = first_bytes, .tls = nullptr}, std::move(loop));
}

void RpcServer::Serve(AcceptedConnection accepted, std::shared_ptr<EventLoop> loop) {
  auto connection = std::make_shared<RpcConnection>(accepted.fd, std::move(accepted.tls), *this, std::move(loop));
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    connections_.insert(connection);
  }
  connection->Begin(accepted.first_bytes);
}

absl::Status RpcServer::Admit(const std::string& path, const RpcCall& call) const {
  return admission_ ? admission_(path, call.peer(), call.authorization()) : absl::OkStatus();
}

void RpcServer::ReportRefusal(const std::string& path, absl::StatusCode code) const {
  if (refusal_observer_) refusal_observer_(path, code);
}

bool RpcServer::AwaitNone(absl::Duration timeout) {
  MutexLock lock(mutex_);
  return changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                          [this]() TROUPE_REQUIRES(mutex_) { return unary_calls_ == 0; });
}

void RpcServer::Close(absl::Duration patience) {
  {
    MutexLock lock(mutex_);
    closed_ = true;
  }
  for (const auto& connection : Connections()) connection->SayGoodbye();
  const auto gone = [this]() TROUPE_REQUIRES(mutex_) { return connections_.empty(); };
  {
    MutexLock lock(mutex_);
    if (changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(patience), gone)) return;
  }
  for (const auto& connection : Connections()) connection->Close();
  MutexLock lock(mutex_);
  changed_.Wait(mutex_, gone);
}

std::set<std::shared_ptr<RpcConnection>> RpcServer::Connections() {
  MutexLock lock(mutex_);
  return connections_;
}

}  // namespace troupe
