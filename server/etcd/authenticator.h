// Decides who a caller of etcd's port is.
//
// The port needs a login if the node requires TLS, or after etcd's AuthEnable. Otherwise it is open, and a caller that
// is no user acts as a root of the default keyspace, if it is on loopback or the operator has admitted it. Users of
// other keyspaces remain themselves on an open port, or their clients would silently write into the default keyspace.
#ifndef TROUPE_SERVER_ETCD_AUTHENTICATOR_H_
#define TROUPE_SERVER_ETCD_AUTHENTICATOR_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cluster/operators/done.h"
#include "kvstore/etcd/users/password_checker.h"
#include "server/access/access_control.h"
#include "server/etcd/port_trust.h"

namespace troupe::etcd {

// Thread-safe. Its arguments must outlive it. Callers get etcd's errors, and the audit log has the reasons. Only two
// errors are not etcd's: kUnauthenticated for a connection that the node's settings do not admit, and kUnavailable
// while the node does not know its users.
class Authenticator {
 public:
  Authenticator(AccessControl& access, const PolicySource& policy, PasswordChecker& passwords, PortTrust trust)
      : access_(access), policy_(policy), passwords_(passwords), trust_(trust) {}

  // Whether the connection has the TLS and the certificate that the port asks for.
  absl::Status CheckConnection(std::string_view operation, const RemotePeer& peer) const;
  // These two follow CheckConnection. `token` is empty if the caller has sent none.
  absl::StatusOr<Principal> Identify(std::string_view operation, const RemotePeer& peer, std::string_view token) const;
  // Gives the token. `operation` must outlive the call, and `login` needs no `stored` password.
  void LogIn(std::string_view operation, const RemotePeer& peer, const std::string& name, PasswordChecker::Login login,
             Done<std::string> done) const;

  bool tls_required() const { return access_.mode() == TlsMode::kRequired; }
  absl::StatusOr<bool> NeedsLogin() const;

 private:
  // The policy if the port is open, or null if it needs a login.
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> PolicyIfOpen() const;
  // Whether this caller may use an open port without being a user.
  bool MayBeAnonymous(const RemotePeer& peer) const;
  // Whether the credentials select a user although the port is open.
  bool CountsOnOpenPort(const AuthPolicy& policy, const RemotePeer& peer, std::string_view token) const;
  bool HasCertificateLogin(const RemotePeer& peer) const;
  absl::Status Authenticate(const RemotePeer& peer, std::string_view token, Principal& principal) const;
  // Whether a certificate from the port's CA may stand for this user, which may be null.
  bool CertificateMayName(const AuthUser* user) const;
  absl::StatusOr<std::string> LogInWithToken(std::string_view operation, const RemotePeer& peer,
                                             const std::string& name, const std::string& token) const;
  // Audits the refusal of a caller that has not been identified, and returns it.
  absl::Status Refuse(std::string_view operation, const RemotePeer& peer, std::string_view reason) const;
  absl::Status RefusePlaintext(std::string_view operation, const RemotePeer& peer) const;

  AccessControl& access_;
  const PolicySource& policy_;
  PasswordChecker& passwords_;
  const PortTrust trust_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_AUTHENTICATOR_H_
