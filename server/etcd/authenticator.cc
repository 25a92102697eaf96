#include "server/etcd/authenticator.h"

#include <utility>

#include "kvstore/auth/token.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/users/password.h"
#include "kvstore/etcd/users/user_changes.h"

namespace troupe::etcd {
namespace {

// etcd gives this error no code.
absl::Status UserHasNoPassword() {
  return absl::UnknownError("auth: authentication failed, password was given for no password user");
}

// Such a user has no rights that an anonymous caller of an open port lacks. An installer goes on using root's
// credentials between `user add root` and `user grant-role root root`, so the user's missing roles must not count yet.
bool ActsAsAnonymousWhileOpen(const AuthUser& user) { return user.etcd.limited && user.keyspace == kDefaultKeyspace; }

bool IsOnLoopback(const RemotePeer& peer) { return peer.address == "::1" || peer.address.starts_with("127."); }

constexpr char kOnlyLoopback[] =
    "until authentication is enabled, etcd's port serves only callers on loopback; run `etcdctl auth enable` on a "
    "node's machine, or start the node with --tls-mode=off to admit anybody";
constexpr char kNameIsNoLogin[] =
    "the name in a certificate from --etcd-tls-ca is a login only if the node has --etcd-client-cert-auth; start the "
    "node with that flag, or log in with a password";

}  // namespace

absl::Status Authenticator::CheckConnection(std::string_view operation, const RemotePeer& peer) const {
  if (!peer.tls && (tls_required() || trust_.tls != PortTls::kOfNode)) return RefusePlaintext(operation, peer);
  if (trust_.tls != PortTls::kOwnCa || peer.certificate.has_value()) return absl::OkStatus();
  return Refuse(operation, peer, "this port requires a client certificate from the CA of --etcd-tls-ca");
}

absl::Status Authenticator::Refuse(std::string_view operation, const RemotePeer& peer, std::string_view reason) const {
  absl::Status refusal = absl::UnauthenticatedError(std::string(reason));
  access_.RecordDenial(UnidentifiedCaller(peer), operation, refusal);
  return refusal;
}

absl::Status Authenticator::RefusePlaintext(std::string_view operation, const RemotePeer& peer) const {
  return Refuse(operation, peer,
                "this request requires TLS, and the connection is plaintext; use an https:// endpoint");
}

absl::StatusOr<std::shared_ptr<const AuthPolicy>> Authenticator::PolicyIfOpen() const {
  if (tls_required()) return nullptr;
  // An open port has no revocation to miss, so its policy may have any age.
  std::shared_ptr<const AuthPolicy> latest = policy_.Latest();
  if (latest == nullptr) {
    return absl::UnavailableError("this node has not loaded the users and roles yet; retry, or use another node");
  }
  if (latest->etcd_auth_enabled()) return nullptr;
  return latest;
}

absl::StatusOr<bool> Authenticator::NeedsLogin() const {
  const absl::StatusOr<std::shared_ptr<const AuthPolicy>> open = PolicyIfOpen();
  if (!open.ok()) return open.status();
  return *open == nullptr;
}

absl::StatusOr<Principal> Authenticator::Identify(std::string_view operation, const RemotePeer& peer,
                                                  std::string_view token) const {
  const absl::StatusOr<std::shared_ptr<const AuthPolicy>> open = PolicyIfOpen();
  if (!open.ok()) return open.status();
  const bool is_open = *open != nullptr;
  if (is_open && !CountsOnOpenPort(**open, peer, token)) {
    if (!MayBeAnonymous(peer)) return Refuse(operation, peer, kOnlyLoopback);
    return TrustedAnonymousCaller(peer);
  }
  // The certificate names a user whose keyspace or rights differ from an anonymous caller's. Ignoring the name would
  // silently send its writes to the default keyspace.
  if (is_open && token.empty() && !HasCertificateLogin(peer)) return Refuse(operation, peer, kNameIsNoLogin);
  if (is_open && !peer.tls && access_.mode() == TlsMode::kTransitional) {
    // The move to TLS must not invite native tokens in plaintext. Those of passwords were sent so before it.
    const absl::StatusOr<TokenGrant> grant = (*open)->FindToken(token);
    if (!grant.ok() || !grant->from_password) return RefusePlaintext(operation, peer);
  }

  Principal principal = UnidentifiedCaller(peer);
  absl::Status status = Authenticate(peer, token, principal);
  if (status.ok()) {
    const bool anonymous = is_open && ActsAsAnonymousWhileOpen(*principal.user) && MayBeAnonymous(peer);
    return anonymous ? TrustedAnonymousCaller(peer) : principal;
  }
  if (absl::IsUnavailable(status)) return status;
  access_.RecordDenial(principal, operation, status);
  if (!token.empty()) return kInvalidAuthToken();
  // Only the latter makes Go's client log in.
  return HasCertificateLogin(peer) ? kPermissionDenied() : kUserNameEmpty();
}

bool Authenticator::MayBeAnonymous(const RemotePeer& peer) const {
  // With its own CA, the port has already demanded a certificate.
  return trust_.admits_strangers || trust_.tls == PortTls::kOwnCa || IsOnLoopback(peer);
}

bool Authenticator::HasCertificateLogin(const RemotePeer& peer) const {
  return peer.certificate.has_value() && (trust_.tls != PortTls::kOwnCa || trust_.client_cert_auth);
}

bool Authenticator::CountsOnOpenPort(const AuthPolicy& policy, const RemotePeer& peer, std::string_view token) const {
  if (token.empty()) {
    if (!peer.certificate.has_value()) return false;
    const std::shared_ptr<const AuthUser> user = policy.FindUser(peer.certificate->common_name);
    return CertificateMayName(user.get()) && (HasCertificateLogin(peer) || !ActsAsAnonymousWhileOpen(*user));
  }
  // Without the nodes' TLS, clients may still send the tokens of their old etcd. Any token of Troupe counts, also a
  // revoked one, so that its client is refused and logs in again.
  return access_.mode() != TlsMode::kOff || TokenIdOf(token).has_value();
}

bool Authenticator::CertificateMayName(const AuthUser* user) const {
  if (user == nullptr) return false;
  // That CA is not the cluster's, so whoever runs it must not be able to become an administrator.
  return trust_.tls != PortTls::kOwnCa || (user->name != kAdminUser && !user->has_native_roles);
}

absl::Status Authenticator::Authenticate(const RemotePeer& peer, std::string_view token, Principal& principal) const {
  if (!token.empty()) return access_.AuthenticateToken(token, AccessControl::PasswordTokens::kAccepted, principal);
  if (!peer.certificate.has_value()) {
    return absl::UnauthenticatedError("etcd's port requires a password, a token or a user's certificate");
  }
  if (!HasCertificateLogin(peer)) return absl::UnauthenticatedError(kNameIsNoLogin);
  absl::Status status = access_.AuthenticateCertificate(*peer.certificate, principal);
  if (!status.ok() || CertificateMayName(principal.user.get())) return status;
  return absl::UnauthenticatedError("a certificate from --etcd-tls-ca cannot name a user that has native roles");
}

void Authenticator::LogIn(std::string_view operation, const RemotePeer& peer, const std::string& name,
                          PasswordChecker::Login login, Done<std::string> done) const {
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> policy = PolicyIfOpen();
  const bool is_open = policy.ok() && *policy != nullptr;
  if (policy.ok() && !is_open) policy = access_.Policy();
  if (!policy.ok()) return done(policy.status());
  const std::shared_ptr<const AuthUser> user = (*policy)->FindUser(name);
  const bool has_password = user != nullptr && user->etcd.password.has_value();
  const bool sends_token = TokenIdOf(login.password).has_value();
  if (is_open && access_.mode() == TlsMode::kOff) {
    // The client then goes on without a token, and so uses the default keyspace.
    const bool means_default = user == nullptr || KeyspaceOfUser(*user) == kDefaultKeyspace;
    if (means_default && !sends_token) return done(kAuthNotEnabled());
  } else if (is_open && !peer.tls && !has_password) {
    return done(RefusePlaintext(operation, peer));
  }
  if (sends_token) return done(LogInWithToken(operation, peer, name, login.password));

  // An unknown name is kept out of the audit log, since it may be a password that was typed in the wrong place.
  const Principal claimed{.user = user != nullptr ? user : UnidentifiedCaller(peer).user, .address = peer.address};
  if (user != nullptr && user->etcd.no_password) {
    access_.RecordDenial(claimed, operation, absl::UnauthenticatedError("the user was created without a password"));
    return done(UserHasNoPassword());
  }
  // The time of the answer must not tell which names exist.
  login.stored = has_password ? *user->etcd.password : DecoyPassword();
  const char* reason = has_password ? "the password is wrong" : "no user of this name has a password";
  passwords_.Check(std::move(login), [&access = access_, operation, claimed, reason,
                                      done = std::move(done)](absl::StatusOr<std::string> token) mutable {
    if (token.status() == kAuthenticationFailed())
      access.RecordDenial(claimed, operation, absl::UnauthenticatedError(reason));
    done(std::move(token));
  });
}

absl::StatusOr<std::string> Authenticator::LogInWithToken(std::string_view operation, const RemotePeer& peer,
                                                          const std::string& name, const std::string& token) const {
  Principal principal = UnidentifiedCaller(peer);
  absl::Status status = access_.AuthenticateToken(token, AccessControl::PasswordTokens::kAccepted, principal);
  if (status.ok() && principal.user->name != name) status = absl::UnauthenticatedError("the token is another user's");
  if (status.ok()) return token;
  if (absl::IsUnavailable(status)) return status;
  access_.RecordDenial(principal, operation, status);
  return kAuthenticationFailed();
}

}  // namespace troupe::etcd
