#include "server/access/access_control.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using Who = AccessRule::Who;
using UserPtr = std::shared_ptr<const AuthUser>;

UserPtr BuiltInUser(const char* name, bool admin) {
  return std::make_shared<const AuthUser>(AuthUser{.name = name, .permissions = {.admin = admin}});
}

const UserPtr& Administrator() {
  static const auto* const user = new UserPtr(BuiltInUser(kAdminUser, /*admin=*/true));
  return *user;
}

// Where TLS is not required, a caller without credentials may do everything.
const UserPtr& TrustedAnonymous() {
  static const auto* const user = new UserPtr(BuiltInUser("", /*admin=*/true));
  return *user;
}

const UserPtr& Nobody() {
  static const auto* const user = new UserPtr(BuiltInUser("", /*admin=*/false));
  return *user;
}

std::string InUtc(absl::Time time) { return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone()); }

// Lets a client tell the node's own UNAVAILABLE from that of a broken connection.
absl::Status WithRetryInfo(absl::Status status) {
  internal::v1::RetryInfo retry;
  retry.mutable_retry_delay()->set_nanos(100'000'000);
  status.SetPayload(kRetryInfoUrl, absl::Cord(retry.SerializeAsString()));
  return status;
}

absl::Status Lacks(const Principal& principal, const std::string& what) {
  return absl::PermissionDeniedError(
      absl::StrCat("user ", principal.user->name, " ", what, "; an administrator can grant it with `troupe auth`"));
}

absl::Status CheckRole(const Principal& principal, Who who) {
  const Permissions& permissions = principal.user->permissions;
  if (who == Who::kAdmin && !permissions.admin) return Lacks(principal, "lacks the admin permission");
  if (who == Who::kMonitor && !permissions.CanMonitor()) return Lacks(principal, "lacks the monitor permission");
  return absl::OkStatus();
}

absl::Status CheckActorGrant(const Principal& principal, const Access& access) {
  const Permissions& permissions = principal.user->permissions;
  const std::string_view actor = access.target;
  if (!permissions.admin && IsReservedActorType(actor.substr(0, actor.find(':')))) {
    return absl::PermissionDeniedError(KeyForPeople(actor) + kReservedTypeRemedy);
  }
  if (access.kind != AccessKind::kInspect && permissions.CanCall(actor)) return absl::OkStatus();
  if (access.kind != AccessKind::kCall && permissions.CanInspect(actor)) return absl::OkStatus();
  if (access.kind != AccessKind::kInspect) return Lacks(principal, "may not call the actor " + KeyForPeople(actor));
  return Lacks(principal,
               "may not inspect the actor " + KeyForPeople(actor) + ", which needs the permission --inspect");
}

absl::Status CheckGrant(const Principal& principal, const Access& access) {
  const Permissions& permissions = principal.user->permissions;
  const auto denied = [&](const char* what) { return Lacks(principal, what + KeyForPeople(access.target)); };
  switch (access.kind) {
    case AccessKind::kRead:
      return permissions.CanRead(access.target) ? absl::OkStatus() : denied("may not read the key ");
    case AccessKind::kList:
      return permissions.CanReadAll(access.target) ? absl::OkStatus()
                                                   : denied("may not read all keys with the prefix ");
    case AccessKind::kWrite:
      return permissions.CanWrite(access.target) ? absl::OkStatus() : denied("may not write the key ");
    case AccessKind::kWritePrefix:
      return permissions.CanWriteAll(access.target) ? absl::OkStatus()
                                                    : denied("may not write all keys with the prefix ");
    case AccessKind::kLease:
      if (permissions.admin || !permissions.write.empty()) return absl::OkStatus();
      return Lacks(principal, "needs the permission to write some key in order to use leases");
    case AccessKind::kCall:
    case AccessKind::kInspect:
    case AccessKind::kCallOrInspect:
      return CheckActorGrant(principal, access);
    case AccessKind::kCallOrInspectPrefix:
      if (permissions.CanInspectAll(access.target)) return absl::OkStatus();
      [[fallthrough]];
    case AccessKind::kCallPrefix:
      return permissions.CanCallAll(access.target) ? absl::OkStatus()
                                                   : denied("may not call all actors with the prefix ");
    case AccessKind::kThrottle:
      return permissions.CanCall(access.target) ? absl::OkStatus() : denied("may not call the rate limiter ");
    case AccessKind::kPublish:
      return permissions.CanPublish(access.target) ? absl::OkStatus() : denied("may not publish to the topic ");
    case AccessKind::kSubscribe:
      return permissions.CanSubscribe(access.target) ? absl::OkStatus() : denied("may not subscribe to ");
    case AccessKind::kDescribeTopic:
      return permissions.CanMonitor() || permissions.CanPublish(access.target) ||
                     permissions.CanSubscribe(access.target)
                 ? absl::OkStatus()
                 : denied("may neither publish nor subscribe to the topic ");
    case AccessKind::kPool:
      return permissions.CanUsePool(access.target) ? absl::OkStatus() : denied("may not use the pool ");
    case AccessKind::kHost:
      return permissions.CanHost(access.target) ? absl::OkStatus() : denied("may not host the actor type ");
    case AccessKind::kManage:
      return permissions.CanManage(access.target) ? absl::OkStatus() : denied("may not manage ");
    case AccessKind::kWriteKeyspace:
      if (principal.user->keyspace_read_only) {
        return Lacks(principal, "may not write to the keyspace " + principal.user->keyspace);
      }
      [[fallthrough]];
    case AccessKind::kReadKeyspace:
      if (permissions.admin || !principal.user->keyspace.empty()) return absl::OkStatus();
      return Lacks(principal, "has no keyspace");
    case AccessKind::kWholeKeyspace:
      if (!principal.user->IsLimitedToRanges()) return absl::OkStatus();
      return absl::PermissionDeniedError(
          absl::StrCat("user ", principal.user->name, " is limited to the ranges of its etcd roles"));
    case AccessKind::kKeyspaceRoot:
      if (principal.user->IsKeyspaceRoot()) return absl::OkStatus();
      return absl::PermissionDeniedError(absl::StrCat("user ", principal.user->name, " lacks etcd's role root"));
    case AccessKind::kBrowseKeyspace: {
      // The console's listings do not stay within ranges.
      const bool granted =
          !access.target.empty() && access.target == principal.user->keyspace && !principal.user->IsLimitedToRanges();
      // An administrator can read every keyspace in a backup anyway.
      return granted || permissions.admin ? absl::OkStatus() : denied("may not read the keyspace ");
    }
  }
  return denied("may not use ");
}

}  // namespace

Principal UnidentifiedCaller(const RemotePeer& peer) { return {.user = Nobody(), .address = peer.address}; }

Principal TrustedAnonymousCaller(const RemotePeer& peer) {
  return {.user = TrustedAnonymous(), .address = peer.address};
}

auth::v1::WhoAmIResponse DescribePrincipal(const Principal& principal, TlsMode mode) {
  auth::v1::WhoAmIResponse response;
  response.set_user(principal.user->name);
  response.set_authenticated_by(principal.proof == Principal::Proof::kToken         ? "token"
                                : principal.proof == Principal::Proof::kCertificate ? "certificate"
                                                                                    : "none");
  const Permissions& permissions = principal.user->permissions;
  auth::v1::Permissions& out = *response.mutable_permissions();
  out.mutable_read()->Add(permissions.read.begin(), permissions.read.end());
  out.mutable_write()->Add(permissions.write.begin(), permissions.write.end());
  out.mutable_call()->Add(permissions.call.begin(), permissions.call.end());
  out.mutable_publish()->Add(permissions.publish.begin(), permissions.publish.end());
  out.mutable_subscribe()->Add(permissions.subscribe.begin(), permissions.subscribe.end());
  out.mutable_pool()->Add(permissions.pool.begin(), permissions.pool.end());
  out.mutable_host()->Add(permissions.host.begin(), permissions.host.end());
  out.mutable_manage()->Add(permissions.manage.begin(), permissions.manage.end());
  out.mutable_inspect()->Add(permissions.inspect.begin(), permissions.inspect.end());
  out.set_monitor(permissions.monitor);
  out.set_admin(permissions.admin);
  if (!principal.user->keyspace.empty()) {
    response.mutable_keyspace()->set_name(principal.user->keyspace);
    response.mutable_keyspace()->set_read_only(principal.user->keyspace_read_only);
  }
  response.set_tls_mode(TlsModeName(mode));
  return response;
}

std::string_view BearerToken(std::string_view authorization) {
  constexpr absl::string_view kScheme = "Bearer ";
  if (!absl::StartsWithIgnoreCase({authorization.data(), authorization.size()}, kScheme)) return authorization;
  const size_t begin = authorization.find_first_not_of(' ', kScheme.size());
  return begin == std::string_view::npos ? authorization : authorization.substr(begin);
}

AccessControl::AccessControl(TlsMode mode, AuditLog::Sink audit, std::function<absl::Time()> now)
    : mode_(mode), now_(std::move(now)), audit_(std::move(audit), now_) {}

absl::StatusOr<Principal> AccessControl::Admit(const GuardedOperation& operation, const RemotePeer& peer,
                                               std::string_view token) {
  const Who who = operation.rule.who;
  Principal principal = UnidentifiedCaller(peer);
  if (who == Who::kAnyone) return principal;
  absl::Status status = who == Who::kNode ? AuthenticateNode(peer) : Authenticate(peer, token, principal);
  if (status.ok()) status = CheckRole(principal, who);
  if (status.ok()) return principal;
  if (!absl::IsUnavailable(status)) RecordDenial(principal, operation.name, status);
  return status;
}

absl::Status AccessControl::Check(const Principal& principal, std::string_view operation, const Access& access) {
  absl::Status status = CheckGrant(principal, access);
  if (!status.ok()) RecordDenial(principal, operation, status);
  return status;
}

std::shared_ptr<const AuthUser> AccessControl::UserOf(const RemotePeer& peer, std::string_view token) {
  Principal principal = UnidentifiedCaller(peer);
  return Authenticate(peer, token, principal).ok() ? principal.user : Nobody();
}

absl::Status AccessControl::Authenticate(const RemotePeer& peer, std::string_view token, Principal& principal) {
  // Without the nodes' TLS, a connection has TLS only through --http-tls-cert, which authenticates nobody.
  if (peer.tls && !token.empty() && mode_ != TlsMode::kOff) {
    return AuthenticateToken(token, PasswordTokens::kRefused, principal);
  }
  if (peer.certificate.has_value()) return AuthenticateCertificate(*peer.certificate, principal);
  if (mode_ != TlsMode::kRequired) {
    principal.user = TrustedAnonymous();
    return absl::OkStatus();
  }
  return absl::UnauthenticatedError(peer.tls ? "this node requires a client certificate or a token"
                                             : "this node requires TLS, and the connection is plaintext");
}

absl::Status AccessControl::AuthenticateToken(std::string_view token, PasswordTokens password_tokens,
                                              Principal& principal) {
  const absl::StatusOr<std::shared_ptr<const AuthPolicy>> policy = Policy();
  if (!policy.ok()) return policy.status();
  absl::StatusOr<TokenGrant> grant = (*policy)->FindToken(token);
  if (!grant.ok()) return grant.status();
  principal.user = std::move(grant->user);
  principal.proof = Principal::Proof::kToken;
  principal.token_id = std::move(grant->token_id);
  if (grant->from_password && password_tokens == PasswordTokens::kRefused) {
    return absl::UnauthenticatedError(
        "the token of a password is valid only on etcd's port; `troupe auth token create` makes one for this port");
  }
  const absl::Time now = now_();
  if (now >= grant->expires) {
    return absl::UnauthenticatedError(
        absl::StrCat("the token expired at ", InUtc(grant->expires), "; `troupe auth token create` makes a new one"));
  }
  expiring_.Record(
      {ExpiringCredentials::Kind::kToken, principal.user->name, principal.address, grant->expires, grant->lifetime},
      now);
  return absl::OkStatus();
}

absl::Status AccessControl::AuthenticateCertificate(const CertificateIdentity& certificate, Principal& principal) {
  const absl::Time now = now_();
  // A connection can outlive the certificate that it began with.
  if (now > certificate.expires) {
    return absl::UnauthenticatedError(
        absl::StrCat("the client certificate expired at ", InUtc(certificate.expires), "; renew it, and reconnect"));
  }
  UserPtr user = Administrator();
  if (certificate.common_name != kAdminUser) {
    const absl::StatusOr<std::shared_ptr<const AuthPolicy>> policy = Policy();
    if (!policy.ok()) return policy.status();
    user = (*policy)->FindUser(certificate.common_name);
  }
  if (user == nullptr) {
    return absl::UnauthenticatedError(absl::StrCat("the client certificate names ",
                                                   KeyForPeople(certificate.common_name),
                                                   ", which is not a user; `troupe auth user add` creates one"));
  }
  principal.user = std::move(user);
  principal.proof = Principal::Proof::kCertificate;
  expiring_.Record({ExpiringCredentials::Kind::kCertificate, principal.user->name, principal.address,
                    certificate.expires, certificate.lifetime},
                   now);
  return absl::OkStatus();
}

// The transport goes on to compare the certificate with the name that the node claims.
absl::Status AccessControl::AuthenticateNode(const RemotePeer& peer) const {
  if (!peer.tls) {
    if (mode_ != TlsMode::kRequired) return absl::OkStatus();
    return absl::UnauthenticatedError("the peer requires TLS; start this node with --tls-cert, --tls-key and --tls-ca");
  }
  if (peer.certificate.has_value() && peer.certificate->server_auth) return absl::OkStatus();
  return absl::PermissionDeniedError("only nodes may call this, with a certificate that has the usage serverAuth");
}

absl::StatusOr<std::shared_ptr<const AuthPolicy>> AccessControl::Policy() const {
  const PolicySource* source = source_;
  if (source == nullptr)
    return WithRetryInfo(absl::UnavailableError("this node is not in a cluster yet, so it knows no users"));
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> policy = source->Current();
  if (!policy.ok()) return WithRetryInfo(policy.status());
  return policy;
}

void AccessControl::RecordCall(const Principal& principal, const GuardedOperation& operation, std::string_view request,
                               const absl::Status& outcome) {
  const AccessRule::Audit audit = operation.rule.audit;
  const AuditEvent event{.user = principal.user->name,
                         .token_id = principal.token_id,
                         .address = principal.address,
                         .operation = operation.name,
                         .request = audit == AccessRule::Audit::kAction ? request : "",
                         .outcome = outcome};
  audit == AccessRule::Audit::kDataTransfer ? audit_.RecordDataTransfer(event) : audit_.RecordAction(event);
}

void AccessControl::RecordDenial(const Principal& principal, std::string_view operation, const absl::Status& reason) {
  audit_.RecordDenial({.user = principal.user->name,
                       .token_id = principal.token_id,
                       .address = principal.address,
                       .operation = operation,
                       .outcome = reason});
}

}  // namespace troupe
