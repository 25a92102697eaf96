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

// Only after UNAVAILABLE do clients open a stream again, for which they log in anew, and resume their watches and
// locks.
constexpr EtcdError kLoginRevoked{absl::StatusCode::kUnavailable,
                                  "the token of this password is revoked; log in again"};
constexpr EtcdError kLoginNeeded{absl::StatusCode::kUnavailable, "this stream now needs a login; open it again"};

bool IsTokenOfPassword(const std::string& authorization, const AuthUser& user) {
  return user.etcd.password.has_value() && TokenIdOf(BearerToken(authorization)) == user.etcd.password->token_id;
}

// The error for an open stream of `user`, whose caller would now be refused.
absl::Status EndOfRefusedStream(const absl::Status& refusal, const RpcCall& rpc, const AuthUser& user) {
  if (absl::IsUnavailable(refusal)) return rpc.requires_leader() ? kNoLeader() : refusal;
  // Go's client has no token before authentication is enabled, even if it has a password.
  if (user.name.empty()) return kLoginNeeded();
  return refusal == kInvalidAuthToken() && IsTokenOfPassword(rpc.authorization(), user) ? kLoginRevoked() : refusal;
}

}  // namespace

struct EtcdGuard::Admitted {
  Admitted(const TableRow& its_row, std::shared_ptr<RpcCall> its_rpc, std::shared_ptr<const AuthUser> its_user)
      : row(its_row), rpc(std::move(its_rpc)), user(std::move(its_user)) {}

  void End(const absl::Status& status) {
    // In this order, so that whatever is sent after `ended` was seen cannot get ahead of the status.
    rpc->Finish(status);
    ended = true;
  }

  const TableRow& row;
  const std::shared_ptr<RpcCall> rpc;
  // Both are constant once the stream is tracked. A bidirectional stream has a service, which checks the keys of its
  // messages itself. Any other call has the needs of its one request.
  std::unique_ptr<EtcdStream> service;
  KeyNeeds needs;
  std::atomic<bool> ended = false;
  Mutex mutex;
  std::shared_ptr<const AuthUser> user TROUPE_GUARDED_BY(mutex);  // as of the last check
  // The caller has been checked against this policy or a later one.
  std::weak_ptr<const AuthPolicy> policy TROUPE_GUARDED_BY(mutex);
};

// Passes nothing on once the guard has ended the stream.
class EtcdGuard::Stream final : public RpcStream {
 public:
  Stream(const EtcdGuard& guard, std::shared_ptr<Admitted> state) : guard_(guard), state_(std::move(state)) {}

  void Take(const std::string& message) override {
    if (!state_->ended && guard_.Recheck(*state_) != nullptr) state_->service->Take(message);
  }
  void CallerEnded() override {
    if (!state_->ended) state_->service->CallerEnded();
  }
  void Drain() override { state_->End(absl::UnavailableError("this node is stopping: connect to another")); }

 private:
  const EtcdGuard& guard_;
  const std::shared_ptr<Admitted> state_;
};

EtcdGuard::EtcdGuard(const ApiBackend& backend, RecipeRunner& recipes, PortTrust trust, int hashing_threads)
    : backend_(backend),
      recipes_(recipes),
      passwords_(backend.node.system().executor(), hashing_threads),
      authenticator_(backend.access, backend.node.auth().policy(), passwords_, trust) {}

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
  const auto state = std::make_shared<Admitted>(row, rpc, principal->user);
  // The state lives for as long as the handler holds the call.
  const std::shared_ptr<RpcCall> holding_state(state, rpc.get());
  EtcdCall call = CallOf(row, holding_state, *principal);
  call.lasting_needs = &state->needs;
  call.still_admitted = AdmissionOf(state);
  row.second.serve(call, request);
  Track(state);
}

std::unique_ptr<RpcStream> EtcdGuard::Open(const TableRow& row, const std::shared_ptr<RpcCall>& rpc) {
  const absl::StatusOr<Principal> principal = Authorize(row, rpc->peer(), rpc->authorization());
  const auto state = std::make_shared<Admitted>(row, rpc, principal.ok() ? principal->user : nullptr);
  if (principal.ok()) {
    EtcdCall call = CallOf(row, rpc, *principal);
    call.still_admitted = AdmissionOf(state);
    state->service = row.second.open(call);
    Track(state);
  } else if (const auto answers = row.second.options.answers_refusal; answers && answers(principal.status())) {
    return refused_watches_.Open(
        rpc, [this, &row, rpc] { return Authorize(row, rpc->peer(), rpc->authorization()).status(); });
  } else {
    state->End(principal.status());
  }
  return std::make_unique<Stream>(*this, state);
}

void EtcdGuard::Track(const std::shared_ptr<Admitted>& stream) {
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

std::shared_ptr<const AuthUser> EtcdGuard::Recheck(Admitted& stream) const {
  const RpcCall& rpc = *stream.rpc;
  // Under the lock, so that the service cannot get an older policy's caller after a newer one's.
  ReleasableMutexLock lock(stream.mutex);
  const absl::StatusOr<Principal> principal = Authorize(stream.row, rpc.peer(), rpc.authorization());
  absl::Status end;
  if (!principal.ok()) {
    end = EndOfRefusedStream(principal.status(), rpc, *stream.user);
  } else if (principal->user == stream.user) {
    return stream.user;
  } else if (KeyspaceOfUser(*principal->user) != KeyspaceOfUser(*stream.user) ||
             (principal->user->IsLimitedToRanges() &&
              !AllowsKeys(backend_.access, stream.row.first, *principal, stream.needs))) {
    end = kPermissionDenied();
  } else {
    if (stream.service != nullptr) stream.service->SetCaller(*principal);
    return stream.user = principal->user;
  }
  lock.Unlock();
  stream.End(end);
  return nullptr;
}

std::function<bool()> EtcdGuard::AdmissionOf(const std::shared_ptr<Admitted>& stream) const {
  return [this, weak = std::weak_ptr(stream)] {
    const std::shared_ptr<Admitted> state = weak.lock();
    if (state == nullptr || state->ended) return false;
    const std::shared_ptr<const AuthPolicy> latest = backend_.node.auth().policy().Latest();
    {
      MutexLock lock(state->mutex);
      if (state->policy.lock() == latest) return true;
    }
    if (Recheck(*state) == nullptr) return false;
    MutexLock lock(state->mutex);
    state->policy = latest;
    return true;
  };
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
    if (!unchanged) caller = Recheck(*stream);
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
