#include "server/etcd/auth_methods.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/users/password.h"
#include "kvstore/etcd/users/user_changes.h"
#include "server/etcd/authenticator.h"
#include "server/node/node.h"

namespace troupe::etcd {
namespace {

// Far above a name with the largest range. It keeps larger requests out of the queues and the audit log.
constexpr size_t kMaxAuthRequestBytes = 32 << 10;

bool ParseAuthRequest(const EtcdCall& call, const std::string& bytes, google::protobuf::Message& request) {
  if (bytes.size() > kMaxAuthRequestBytes) {
    call.rpc->Finish(kRequestTooLarge());
    return false;
  }
  if (!ParseUnchecked(call, bytes, request)) return false;
  request.DiscardUnknownFields();
  return true;
}

absl::Status AuthFailureForClient(const absl::Status& status) {
  if (status.ok() || IsEtcdError(status)) return status;
  // AuthService gives this code when the cluster's rows are at their limit.
  return absl::IsOutOfRange(status) ? kNoSpace() : ToEtcdError(status);
}

// One change to the users, from its request to its audited response. It outlives the EtcdCall.
class UserChange : public std::enable_shared_from_this<UserChange> {
 public:
  using Apply = std::function<absl::Status(const UserChangeContext&, AuthRows&)>;

  // `summary` goes to the audit log, so it must have no password.
  UserChange(const EtcdCall& call, const std::string& summary, Apply apply)
      : backend_(call.backend),
        passwords_(call.passwords),
        rpc_(call.rpc),
        operation_(call.operation),
        principal_(call.principal),
        summary_(absl::StrCat("keyspace: ", call.keyspace, summary.empty() ? "" : " ", summary)),
        deadline_(Now() + TimeoutFor(call)),
        apply_(std::move(apply)),
        context_{.keyspace = call.keyspace, .tls_required = call.authenticator.tls_required()} {}

  void Submit() {
    const auto edit = [apply = apply_, context = context_, caller = principal_](AuthRows& rows) {
      absl::Status allowed = CheckCallerIsRoot(caller.user->name, caller.token_id, context.keyspace, rows);
      if (!allowed.ok()) return allowed;
      const AuthRows before = rows;
      const absl::Status applied = apply(context, rows);
      return applied.ok() ? CheckEtcdShare(before, rows) : applied;
    };
    backend_.node.auth().service().ChangeRows(edit, deadline_ - Now(),
                                              std::bind_front(&UserChange::Finish, shared_from_this()));
  }

  // As in etcd, the request may have a bcrypt hash in base64 instead of a password. With neither, the user gets none.
  void SubmitWithPassword(const std::string& user, const std::string& password, const std::string& hash_in_base64) {
    // etcd passes this text on from Go's bcrypt.
    if (password.size() > kMaxPasswordBytes)
      return Refuse(absl::UnknownError("bcrypt: password length exceeds 72 bytes"));
    if (password.find('\0') != std::string::npos) return Refuse(kInvalidAuthManagement());
    if (!password.empty())
      return passwords_.Hash(password, CurrentPasswordOf(user),
                             std::bind_front(&UserChange::SubmitWithHash, shared_from_this()));
    if (hash_in_base64.empty()) return Submit();
    std::string hash;
    if (!absl::Base64Unescape(hash_in_base64, &hash) || !IsUsableBcryptHash(hash))
      return Refuse(kInvalidAuthManagement());
    SubmitWithHash(hash);
  }

 private:
  Instant Now() const { return backend_.node.system().executor().Now(); }

  // If the cached policy is outdated, the password merely gets a new token.
  std::optional<StoredPassword> CurrentPasswordOf(const std::string& name) const {
    const std::shared_ptr<const AuthPolicy> policy = backend_.node.auth().policy().Latest();
    const std::shared_ptr<const AuthUser> user = policy == nullptr ? nullptr : policy->FindUser(name);
    // The time of the answer must not tell a root whether it has guessed the password of another keyspace's user.
    if (user == nullptr || user->keyspace != context_.keyspace) return std::nullopt;
    return user->etcd.password;
  }

  void SubmitWithHash(const absl::StatusOr<std::string>& hash) {
    if (!hash.ok()) return Refuse(hash.status());
    absl::StatusOr<internal::v1::PasswordVerifier> verifier = NewVerifier(*hash, SecureRandomBytes);
    if (!verifier.ok()) return Refuse(verifier.status());
    context_.password = *std::move(verifier);
    context_.bcrypt_hash = *hash;
    Submit();
  }

  void Refuse(const absl::Status& error) {
    backend_.access.RecordCall(principal_, operation_, summary_, error);
    rpc_->Finish(error);
  }

  void Finish(const absl::Status& outcome) {
    backend_.access.RecordCall(principal_, operation_, summary_, outcome);
    // The responses of all changes have only a header, as their first field, so one type serializes for all.
    etcdserverpb::AuthEnableResponse response;
    *response.mutable_header() = backend_.node.etcd().LocalHeader(context_.keyspace);
    rpc_->Finish(AuthFailureForClient(outcome), &response);
  }

  const ApiBackend& backend_;
  PasswordChecker& passwords_;
  const std::shared_ptr<RpcCall> rpc_;
  const GuardedOperation operation_;
  const Principal principal_;
  const std::string summary_;
  const Instant deadline_;
  const Apply apply_;
  UserChangeContext context_;
};

template <typename Request>
std::shared_ptr<UserChange> NewUserChange(const EtcdCall& call, const Request& request) {
  return std::make_shared<UserChange>(
      call, request.ShortDebugString(),
      [request](const UserChangeContext& context, AuthRows& rows) { return ApplyChange(request, context, rows); });
}

template <typename Request>
void ServeChange(const EtcdCall& call, const std::string& bytes) {
  Request request;
  if (ParseAuthRequest(call, bytes, request)) NewUserChange(call, request)->Submit();
}

template <typename Request>
void ServeChangeWithPassword(const EtcdCall& call, const std::string& bytes) {
  Request request;
  if (!ParseAuthRequest(call, bytes, request)) return;
  // They leave the request before it is summarized for the audit log.
  const std::string password = std::exchange(*request.mutable_password(), "");
  const std::string hash = std::exchange(*request.mutable_hashedpassword(), "");
  NewUserChange(call, request)->SubmitWithPassword(request.name(), password, hash);
}

template <typename Request>
void ServeReadOfUsers(const EtcdCall& call, const std::string& bytes) {
  Request request;
  if (!ParseAuthRequest(call, bytes, request)) return;
  auto reply = [&access = call.backend.access, rpc = call.rpc, request, principal = call.principal,
                operation = call.operation.name,
                header = call.backend.node.etcd().LocalHeader(call.keyspace)](const absl::StatusOr<AuthRows>& rows) {
    if (!rows.ok()) return rpc->Finish(AuthFailureForClient(rows.status()));
    auto response = ReadUsers(request, *principal.user, *rows);
    if (absl::IsPermissionDenied(response.status())) access.RecordDenial(principal, operation, response.status());
    if (!response.ok()) return rpc->Finish(response.status());
    *response->mutable_header() = header;
    rpc->Finish(absl::OkStatus(), &*response);
  };
  call.backend.node.auth().service().ReadRowsShared(std::move(reply));
}

void ServeAuthenticate(const EtcdCall& call, const std::string& bytes) {
  etcdserverpb::AuthenticateRequest request;
  if (!ParseAuthRequest(call, bytes, request)) return;
  const RemotePeer& peer = call.rpc->peer();
  PasswordChecker::Login login{
      .address = peer.address, .password = request.password(), .abandoned = [rpc = call.rpc] { return rpc->gone(); }};
  const auto reply = [rpc = call.rpc](const absl::StatusOr<std::string>& token) {
    if (!token.ok()) return rpc->Finish(absl::IsUnavailable(token.status()) ? kNoLeader() : token.status());
    etcdserverpb::AuthenticateResponse response;
    response.mutable_header();
    response.set_token(*token);
    rpc->Finish(absl::OkStatus(), &response);
  };
  call.authenticator.LogIn(call.operation.name, peer, request.name(), std::move(login), reply);
}

void ServeAuthStatus(const EtcdCall& call, const std::string& /*request*/) {
  const absl::StatusOr<bool> needs_login = call.authenticator.NeedsLogin();
  if (!needs_login.ok()) return call.rpc->Finish(kNoLeader());
  etcdserverpb::AuthStatusResponse response;
  response.set_enabled(*needs_login);
  response.set_authrevision(1);
  call.backend.node.etcd().Status(call.keyspace, {}, TimeoutFor(call), ReplyWithHeader(call.rpc, std::move(response)));
}

}  // namespace

std::map<std::string, EtcdMethod> AuthMethods() {
  namespace pb = ::etcdserverpb;
  using enum MethodNeeds;
  const auto changing = [](decltype(EtcdMethod::serve) serve) {
    return EtcdMethod{kRoot, serve, nullptr, {.reply_dropped = kTimedOut()}, AccessRule::Audit::kAction};
  };
  return {
      // Anybody may call it, so it must not use the budget of the other calls.
      {"/etcdserverpb.Auth/Authenticate", {kNothing, ServeAuthenticate, nullptr, {.for_operators = true}}},
      {"/etcdserverpb.Auth/AuthStatus", {kLoginUnderTls, ServeAuthStatus}},
      {"/etcdserverpb.Auth/AuthEnable", changing(ServeChange<pb::AuthEnableRequest>)},
      {"/etcdserverpb.Auth/AuthDisable", changing(ServeChange<pb::AuthDisableRequest>)},
      {"/etcdserverpb.Auth/UserAdd", changing(ServeChangeWithPassword<pb::AuthUserAddRequest>)},
      {"/etcdserverpb.Auth/UserDelete", changing(ServeChange<pb::AuthUserDeleteRequest>)},
      {"/etcdserverpb.Auth/UserChangePassword", changing(ServeChangeWithPassword<pb::AuthUserChangePasswordRequest>)},
      {"/etcdserverpb.Auth/UserGrantRole", changing(ServeChange<pb::AuthUserGrantRoleRequest>)},
      {"/etcdserverpb.Auth/UserRevokeRole", changing(ServeChange<pb::AuthUserRevokeRoleRequest>)},
      {"/etcdserverpb.Auth/RoleAdd", changing(ServeChange<pb::AuthRoleAddRequest>)},
      {"/etcdserverpb.Auth/RoleDelete", changing(ServeChange<pb::AuthRoleDeleteRequest>)},
      {"/etcdserverpb.Auth/RoleGrantPermission", changing(ServeChange<pb::AuthRoleGrantPermissionRequest>)},
      {"/etcdserverpb.Auth/RoleRevokePermission", changing(ServeChange<pb::AuthRoleRevokePermissionRequest>)},
      {"/etcdserverpb.Auth/UserList", {kRoot, ServeReadOfUsers<pb::AuthUserListRequest>}},
      {"/etcdserverpb.Auth/RoleList", {kRoot, ServeReadOfUsers<pb::AuthRoleListRequest>}},
      // Any user may read its own entry and roles. ReadUsers denies the others.
      {"/etcdserverpb.Auth/UserGet", {kRead, ServeReadOfUsers<pb::AuthUserGetRequest>}},
      {"/etcdserverpb.Auth/RoleGet", {kRead, ServeReadOfUsers<pb::AuthRoleGetRequest>}},
  };
}

}  // namespace troupe::etcd
