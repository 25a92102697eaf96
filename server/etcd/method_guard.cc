#include "server/etcd/method_guard.h"

#include <functional>
#include <string_view>
#include <tuple>
#include <utility>

#include "kvstore/auth/token.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/users/user_changes.h"
#include "server/api/restore_guard.h"
#include "server/node/node.h"
#include "server/rpc/reconnect_rounds.h"

namespace troupe::etcd {
namespace {

GuardedOperation OperationOf(const std::string& path, const EtcdMethod& method) {
  const bool is_open = method.needs == MethodNeeds::kNothing;
  return {path, AccessRule(is_open ? AccessRule::Who::kAnyone : AccessRule::Who::kGranted, method.audit)};
}

bool MeetsNeeds(AccessControl& access, const Principal& principal, const std::string& path, MethodNeeds needs) {
  const auto has = [&](AccessKind kind) { return access.Check(principal, path, {kind, ""}).ok(); };
  switch (needs) {
    case MethodNeeds::kNothing:
      return true;
    case MethodNeeds::kLoginUnderTls:
    case MethodNeeds::kRead:
      return has(AccessKind::kReadKeyspace);
    case MethodNeeds::kWrite:
      return has(AccessKind::kWriteKeyspace);
    case MethodNeeds::kReadAll:
      return has(AccessKind::kReadKeyspace) && has(AccessKind::kWholeKeyspace);
    case MethodNeeds::kWriteAll:
      return has(AccessKind::kWriteKeyspace) && has(AccessKind::kWholeKeyspace);
    case MethodNeeds::kRoot:
      // A root that may only read could otherwise create a user that may write.
      return has(AccessKind::kWriteKeyspace) && has(AccessKind::kKeyspaceRoot);
  }
  return false;
}

bool HasLostRange(const AuthUser& before, const AuthUser& now) {
  if (!now.IsLimitedToRanges()) return false;
  return !before.IsLimitedToRanges() || !now.etcd.readable.Contains(before.etcd.readable) ||
         !now.etcd.writable.Contains(before.etcd.writable);
}

// After UNAVAILABLE, clients open their watches again, and only those in the lost range are then cancelled.
constexpr EtcdError kRangeLost{absl::StatusCode::kUnavailable, "the user has lost a permission; open the stream again"};
// Installers set the same password again. After this code, a client logs in again and resumes its watches and locks.
constexpr EtcdError kLoginRevoked{absl::StatusCode::kUnavailable,
                                  "the token of this password is revoked; log in again"};

bool IsTokenOfPassword(const std::string& authorization, const AuthUser& user) {
  return user.etcd.password.has_value() && TokenIdOf(BearerToken(authorization)) == user.etcd.password->token_id;
}

}  // namespace

struct EtcdGuard::Admitted {
  Admitted(const TableRow& its_row, std::shared_ptr<RpcCall> its_rpc) : row(its_row), rpc(std::move(its_rpc)) {}

  void End(const absl::Status& status) {
    if (!ended.exchange(true)) rpc->Finish(status);
  }

  const TableRow& row;
  const std::shared_ptr<RpcCall> rpc;
  std::atomic<bool> ended = false;
  Mutex mutex;
  std::shared_ptr<const AuthUser> user TROUPE_GUARDED_BY(mutex);  // as of the last check
};

// Passes nothing on once the guard has ended the stream. `service` is null if it did so at the start.
class EtcdGuard::Stream final : public RpcStream {
 public:
  Stream(const EtcdGuard& guard, std::shared_ptr<Admitted> state, std::unique_ptr<EtcdStream> service)
      : guard_(guard), state_(std::move(state)), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    if (state_->ended) return;
    if (const std::optional<Principal> principal = guard_.Recheck(*state_)) service_->Take(message, *principal);
  }
  void CallerEnded() override {
    if (!state_->ended) service_->CallerEnded();
  }
  void Drain() override { state_->End(absl::UnavailableError("this node is stopping: connect to another")); }

 private:
  const EtcdGuard& guard_;
  const std::shared_ptr<Admitted> state_;
  const std::unique_ptr<EtcdStream> service_;
};

EtcdGuard::EtcdGuard(const ApiBackend& backend, RecipeRunner& recipes, PortTls tls)
    : backend_(backend),
      recipes_(recipes),
      passwords_(backend.node.system().executor()),
      authenticator_(backend.access, backend.node.auth().policy(), passwords_, tls) {}

absl::StatusOr<Principal> EtcdGuard::Authorize(const TableRow& row, const RemotePeer& peer,
                                               const std::string& authorization) const {
  const auto& [path, method] = row;
  if (absl::Status secure = authenticator_.CheckConnection(path, peer); !secure.ok()) return secure;
  const bool skips_login =
      method.needs == MethodNeeds::kNothing ||
      (method.needs == MethodNeeds::kLoginUnderTls && authorization.empty() && !authenticator_.tls_required());
  absl::StatusOr<Principal> principal =
      skips_login ? UnidentifiedCaller(peer) : authenticator_.Identify(path, peer, BearerToken(authorization));
  if (principal.ok() && backend_.node.quarantine().active()) principal = backend_.node.quarantine().Check();
  // Until the restore has created a keyspace, that keyspace would be served as an empty one.
  if (const absl::Status restored = CheckRestored(backend_.node.kv().router().routes(), allow::kGranted);
      principal.ok() && !restored.ok()) {
    principal = restored;
  }
  // Go's client gives up a watch after "no leader", but resumes it after any other UNAVAILABLE.
  if (absl::IsUnavailable(principal.status()) && method.open == nullptr) return kNoLeader();
  if (principal.ok() && !skips_login && !MeetsNeeds(backend_.access, *principal, path, method.needs)) {
    return kPermissionDenied();
  }
  return principal;
}

absl::Status EtcdGuard::Admit(const std::string& path, const RemotePeer& peer, const std::string& authorization) const {
  const auto row = EtcdMethods().find(path);
  if (row == EtcdMethods().end()) return path.starts_with("/grpc.health.") ? absl::OkStatus() : UnsupportedMethod(path);
  return Authorize(*row, peer, authorization).status();
}

absl::StatusOr<std::string> EtcdGuard::KeyspaceOfProbe(const RemotePeer& peer, const std::string& authorization) const {
  if (!peer.certificate.has_value() && authorization.empty()) return kDefaultKeyspace;
  constexpr char kProbe[] = "GET /health";
  if (!authenticator_.CheckConnection(kProbe, peer).ok()) return kDefaultKeyspace;
  const absl::StatusOr<Principal> principal = authenticator_.Identify(kProbe, peer, BearerToken(authorization));
  if (absl::IsUnavailable(principal.status())) return kNoLeader();
  return principal.ok() ? KeyspaceOfUser(*principal->user) : kDefaultKeyspace;
}

bool EtcdGuard::KnowsCallers() const {
  // Where TLS is required, the admin certificate needs no policy.
  if (authenticator_.tls_required()) return true;
  const absl::StatusOr<bool> needs_login = authenticator_.NeedsLogin();
  return needs_login.ok() && (!*needs_login || backend_.access.Policy().ok());
}

EtcdCall EtcdGuard::CallOf(const TableRow& row, const std::shared_ptr<RpcCall>& rpc, const Principal& principal) {
  return {.backend = backend_,
          .rpc = rpc,
          .operation = OperationOf(row.first, row.second),
          .principal = principal,
          .keyspace = KeyspaceOfUser(*principal.user),
          .pending_renewals = pending_renewals_,
          .recipes = recipes_,
          .authenticator = authenticator_,
          .passwords = passwords_};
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
    return std::make_unique<Stream>(*this, state, nullptr);
  }
  Track(state, *principal);
  return std::make_unique<Stream>(*this, state, row.second.open(CallOf(row, rpc, *principal)));
}

void EtcdGuard::Track(const std::shared_ptr<Admitted>& stream, const Principal& principal) {
  {
    MutexLock lock(stream->mutex);
    stream->user = principal.user;
  }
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

std::optional<Principal> EtcdGuard::Recheck(Admitted& stream) const {
  const RpcCall& rpc = *stream.rpc;
  // Under the lock, so that a check by an older policy cannot follow one by a newer policy, and look like a loss.
  ReleasableMutexLock lock(stream.mutex);
  const absl::StatusOr<Principal> principal = Authorize(stream.row, rpc.peer(), rpc.authorization());
  const std::shared_ptr<const AuthUser> before = stream.user;
  if (principal.ok()) stream.user = principal->user;
  lock.Unlock();
  if (principal.status() == kInvalidAuthToken() && IsTokenOfPassword(rpc.authorization(), *before)) {
    stream.End(kLoginRevoked());
  } else if (!principal.ok()) {
    stream.End(absl::IsUnavailable(principal.status()) && rpc.requires_leader() ? kNoLeader() : principal.status());
  } else if (KeyspaceOfUser(*principal->user) != KeyspaceOfUser(*before)) {
    stream.End(kPermissionDenied());
  } else if (principal->user != before && HasLostRange(*before, *principal->user)) {
    stream.End(kRangeLost());
  } else {
    return *principal;
  }
  return std::nullopt;
}

void EtcdGuard::RecheckStreams() {
  // A connection may have thousands of streams. Their caller is identified once, and the streams are checked one by one
  // only if it has changed. The user is null until a stream has passed.
  std::map<std::tuple<const RemotePeer*, const TableRow*, std::string_view>, std::shared_ptr<const AuthUser>> callers;
  const std::vector<std::shared_ptr<Admitted>> streams = OpenStreams();
  for (const std::shared_ptr<Admitted>& stream : streams) {
    const RpcCall& rpc = *stream->rpc;
    std::shared_ptr<const AuthUser>& caller = callers[{&rpc.peer(), &stream->row, rpc.authorization()}];
    ReleasableMutexLock lock(stream->mutex);
    const bool unchanged = caller == stream->user;
    lock.Unlock();
    if (unchanged) continue;
    const std::optional<Principal> principal = Recheck(*stream);
    caller = principal.has_value() ? principal->user : nullptr;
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
