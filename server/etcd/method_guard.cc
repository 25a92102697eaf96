#include "server/etcd/method_guard.h"

#include <functional>
#include <string_view>
#include <tuple>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "server/node/node.h"
#include "server/rpc/reconnect_rounds.h"

namespace troupe::etcd {
namespace {

GuardedOperation OperationOf(const std::string& path, const EtcdMethod& method) {
  return {path,
          AccessRule(method.needs.has_value() ? AccessRule::Who::kGranted : AccessRule::Who::kAnyone, method.audit)};
}

std::string KeyspaceOfCaller(const Principal& principal) {
  return principal.user->keyspace.empty() ? kDefaultKeyspace : principal.user->keyspace;
}

}  // namespace

struct EtcdGuard::Admitted {
  Admitted(const TableRow& its_row, std::shared_ptr<RpcCall> its_rpc) : row(its_row), rpc(std::move(its_rpc)) {}

  void End(const absl::Status& status) {
    if (!ended.exchange(true)) rpc->Finish(status);
  }

  const TableRow& row;
  const std::shared_ptr<RpcCall> rpc;
  std::string keyspace;
  std::atomic<bool> ended = false;
};

// Passes nothing on once the guard has ended the stream. `service` is null if it did so at the start.
class EtcdGuard::Stream final : public RpcStream {
 public:
  Stream(std::shared_ptr<Admitted> state, std::unique_ptr<RpcStream> service)
      : state_(std::move(state)), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    if (!state_->ended) service_->Take(message);
  }
  void CallerEnded() override {
    if (!state_->ended) service_->CallerEnded();
  }
  void Drain() override { state_->End(absl::UnavailableError("this node is stopping: connect to another")); }

 private:
  const std::shared_ptr<Admitted> state_;
  const std::unique_ptr<RpcStream> service_;
};

absl::StatusOr<Principal> EtcdGuard::Authorize(const TableRow& row, const RemotePeer& peer,
                                               const std::string& authorization) const {
  const auto& [path, method] = row;
  AccessControl& access = backend_.access;
  // In transitional mode, Admit would ignore this token, and its user would end up in the default keyspace.
  if (!peer.tls && !authorization.empty() && access.mode() != TlsMode::kOff) {
    return access.CheckLogin(path, peer, "", authorization);  // always an error without TLS
  }
  absl::StatusOr<Principal> principal = access.Admit(OperationOf(path, method), peer, BearerToken(authorization));
  if (principal.ok() && backend_.node.quarantine().active()) principal = backend_.node.quarantine().Check();
  if (principal.ok()) {
    if (method.needs.has_value() && !access.Check(*principal, path, {*method.needs, ""}).ok())
      return kPermissionDenied();
    return principal;
  }
  if (absl::IsUnavailable(principal.status())) {
    // Go's client gives up a watch after "no leader", but resumes it after any other UNAVAILABLE.
    return method.open == nullptr ? kNoLeader() : principal.status();
  }
  if (!peer.tls) return principal;  // etcd has no error for a lack of TLS
  if (!authorization.empty()) return kInvalidAuthToken();
  return peer.certificate.has_value() ? kPermissionDenied() : kUserNameEmpty();
}

absl::Status EtcdGuard::Admit(const std::string& path, const RemotePeer& peer, const std::string& authorization) const {
  const auto row = EtcdMethods().find(path);
  if (row == EtcdMethods().end()) return path.starts_with("/grpc.health.") ? absl::OkStatus() : UnsupportedMethod(path);
  return backend_.access.mode() == TlsMode::kOff ? absl::OkStatus() : Authorize(*row, peer, authorization).status();
}

absl::StatusOr<std::string> EtcdGuard::KeyspaceOfProbe(const RemotePeer& peer, const std::string& authorization) const {
  if (!peer.certificate.has_value() && authorization.empty()) return kDefaultKeyspace;
  const GuardedOperation probe{"GET /health", AccessRule(AccessRule::Who::kGranted, AccessRule::Audit::kDenials)};
  const absl::StatusOr<Principal> principal = backend_.access.Admit(probe, peer, BearerToken(authorization));
  if (absl::IsUnavailable(principal.status())) return kNoLeader();
  return principal.ok() ? KeyspaceOfCaller(*principal) : kDefaultKeyspace;
}

EtcdCall EtcdGuard::CallOf(const TableRow& row, const std::shared_ptr<RpcCall>& rpc, const Principal& principal) const {
  return {backend_,          rpc,     OperationOf(row.first, row.second), principal, KeyspaceOfCaller(principal),
          pending_renewals_, recipes_};
}

std::map<std::string, RpcMethod> EtcdGuard::Bind() {
  std::map<std::string, RpcMethod> methods;
  for (const TableRow& row : EtcdMethods()) {
    RpcMethod& method = methods[row.first] = row.second.options;
    method.request_too_large = kRequestTooLarge();
    if (row.second.open != nullptr) {
      method.open = [this, &row](const std::shared_ptr<RpcCall>& rpc) { return Open(row, rpc); };
    } else {
      method.handle = std::bind_front(&EtcdGuard::Handle, this, std::cref(row));
    }
  }
  return methods;
}

void EtcdGuard::Handle(const TableRow& row, const std::shared_ptr<RpcCall>& rpc, const std::string& request) {
  const absl::StatusOr<Principal> principal = Authorize(row, rpc->peer(), rpc->authorization());
  if (!principal.ok()) return rpc->Finish(principal.status());
  if (!row.second.options.waits()) return row.second.serve(CallOf(row, rpc, *principal), request);
  const auto state = std::make_shared<Admitted>(row, rpc);
  Track(state, *principal);
  // The state lives for as long as the handler holds the call.
  row.second.serve(CallOf(row, std::shared_ptr<RpcCall>(state, rpc.get()), *principal), request);
}

std::unique_ptr<RpcStream> EtcdGuard::Open(const TableRow& row, const std::shared_ptr<RpcCall>& rpc) {
  const auto state = std::make_shared<Admitted>(row, rpc);
  const absl::StatusOr<Principal> principal = Authorize(row, rpc->peer(), rpc->authorization());
  if (!principal.ok()) {
    state->End(principal.status());
    return std::make_unique<Stream>(state, nullptr);
  }
  Track(state, *principal);
  return std::make_unique<Stream>(state, row.second.open(CallOf(row, rpc, *principal)));
}

void EtcdGuard::Track(const std::shared_ptr<Admitted>& stream, const Principal& principal) {
  stream->keyspace = KeyspaceOfCaller(principal);
  MutexLock lock(mutex_);
  streams_.push_back(stream);
}

std::vector<std::shared_ptr<EtcdGuard::Admitted>> EtcdGuard::OpenStreams() {
  std::vector<std::shared_ptr<Admitted>> open;
  MutexLock lock(mutex_);
  for (const std::weak_ptr<Admitted>& weak : streams_) {
    if (auto stream = weak.lock(); stream != nullptr && !stream->ended) open.push_back(std::move(stream));
  }
  streams_.assign(open.begin(), open.end());
  return open;
}

void EtcdGuard::RecheckStreams() {
  const std::vector<std::shared_ptr<Admitted>> streams = OpenStreams();
  if (backend_.access.mode() == TlsMode::kOff && !backend_.node.quarantine().active()) return;
  // A connection may have thousands of streams. Their caller is checked once.
  std::map<std::tuple<const RemotePeer*, const TableRow*, std::string_view>, absl::StatusOr<Principal>> callers;
  for (const std::shared_ptr<Admitted>& stream : streams) {
    const RpcCall& rpc = *stream->rpc;
    const auto [caller, is_new] = callers.try_emplace({&rpc.peer(), &stream->row, rpc.authorization()});
    absl::StatusOr<Principal>& principal = caller->second;
    if (is_new) principal = Authorize(stream->row, rpc.peer(), rpc.authorization());
    if (!principal.ok()) {
      stream->End(absl::IsUnavailable(principal.status()) && rpc.requires_leader() ? kNoLeader() : principal.status());
    } else if (KeyspaceOfCaller(*principal) != stream->keyspace) {
      stream->End(kPermissionDenied());
    }
  }
}

void EtcdGuard::EvictStreams() {
  for (const std::shared_ptr<Admitted>& stream : OpenStreams()) {
    // A renewal cannot wait. A watch can, and if it requires a leader, the service ends it with the error for that.
    const bool renews = stream->row.second.options.cut_off == WhenCutOff::kRenewal;
    if (renews || (backend_.reconnect_rounds.lasting() && !stream->rpc->requires_leader())) stream->End(CutOffError());
  }
}

}  // namespace troupe::etcd
