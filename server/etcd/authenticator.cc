#include "server/etcd/authenticator.h"

#include <utility>

#include "kvstore/auth/token.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/users/password.h"

namespace troupe::etcd {
namespace {

// etcd gives this error no code.
absl::Status UserHasNoPassword() {
  return absl::UnknownError("auth: authentication failed, password was given for no password user");
}

// Such a user has no rights that an anonymous caller of an open port lacks. An installer goes on using root's
// credentials between `user add root` and `user grant-role root root`, so the user's missing roles must not count yet.
bool ActsAsAnonymousWhileOpen(const AuthUser& user) { return user.etcd.limited && user.keyspace == kDefaultKeyspace; }

}  // namespace

absl::Status Authenticator::CheckConnection(std::string_view operation, const RemotePeer& peer) const {
  if (!peer.tls && (tls_required() || tls_ != PortTls::kOfNode)) return RefusePlaintext(operation, peer);
  if (tls_ != PortTls::kOwnCa || peer.certificate.has_value()) return absl::OkStatus();
  absl::Status refusal =
      absl::UnauthenticatedError("this port requires a client certificate from the CA of --etcd-tls-ca");
  access_.RecordDenial(UnidentifiedCaller(peer), operation, refusal);
  return refusal;
}

absl::Status Authenticator::RefusePlaintext(std::string_view operation, const RemotePeer& peer) const {
  absl::Status refusal = absl::UnauthenticatedError(
      "this request requires TLS, and the connection is plaintext; use an https:// endpoint");
  access_.RecordDenial(UnidentifiedCaller(peer), operation, refusal);
  return refusal;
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
  if (is_open && !CountsOnOpenPort(**open, peer, token)) return TrustedAnonymousCaller(peer);
  if (is_open && !peer.tls && access_.mode() == TlsMode::kTransitional) {
    // The move to TLS must not invite native tokens in plaintext. Those of passwords were sent so before it.
    const absl::StatusOr<TokenGrant> grant = (*open)->FindToken(token);
    if (!grant.ok() || !grant->from_password) return RefusePlaintext(operation, peer);
  }

  Principal principal = UnidentifiedCaller(peer);
  absl::Status status = Authenticate(peer, token, principal);
  if (status.ok())
    return is_open && ActsAsAnonymousWhileOpen(*principal.user) ? TrustedAnonymousCaller(peer) : principal;
  if (absl::IsUnavailable(status)) return status;
  access_.RecordDenial(principal, operation, status);
  if (!token.empty()) return kInvalidAuthToken();
  return peer.certificate.has_value() ? kPermissionDenied() : kUserNameEmpty();
}

bool Authenticator::CountsOnOpenPort(const AuthPolicy& policy, const RemotePeer& peer, std::string_view token) const {
  if (token.empty()) {
    return peer.certificate.has_value() && CertificateMayName(policy.FindUser(peer.certificate->common_name).get());
  }
  if (access_.mode() != TlsMode::kOff) return true;
  // Without the nodes' TLS, native users are not enforced, and clients may still send the tokens of their old etcd.
  if (!TokenIdOf(token).has_value()) return false;
  // A revoked token counts too, so that its client is refused and logs in again.
  const absl::StatusOr<TokenGrant> grant = policy.FindToken(token);
  return !grant.ok() || grant->from_password;
}

bool Authenticator::CertificateMayName(const AuthUser* user) const {
  if (user == nullptr) return false;
  // That CA is not the cluster's, so whoever runs it must not be able to become an administrator.
  return tls_ != PortTls::kOwnCa || (user->name != kAdminUser && !user->has_native_roles);
}

absl::Status Authenticator::Authenticate(const RemotePeer& peer, std::string_view token, Principal& principal) const {
  if (!token.empty()) return access_.AuthenticateToken(token, AccessControl::PasswordTokens::kAccepted, principal);
  if (!peer.certificate.has_value()) {
    return absl::UnauthenticatedError("etcd's port requires a password, a token or a user's certificate");
  }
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
  if (is_open && access_.mode() == TlsMode::kOff && (!has_password || user->keyspace == kDefaultKeyspace)) {
    return done(kAuthNotEnabled());  // the client then goes on without a token
  }
  if (is_open && !peer.tls && !has_password) return done(RefusePlaintext(operation, peer));
  if (TokenIdOf(login.password).has_value()) return done(LogInWithToken(operation, peer, name, login.password));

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
