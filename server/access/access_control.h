// The one access check, for gRPC and HTTP.
//
//   absl::StatusOr<Principal> principal = access.Admit(operation, peer, token);   // who is it, and may it call this?
//   absl::Status allowed = access.Check(*principal, operation.name, {AccessKind::kRead, key});   // for each key
//
// Read next: rules.h, audit_log.h, server/api/api.h.
#ifndef TROUPE_SERVER_ACCESS_ACCESS_CONTROL_H_
#define TROUPE_SERVER_ACCESS_ACCESS_CONTROL_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/tls/tls_mode.h"
#include "kvstore/auth/policy_source.h"
#include "server/access/audit_log.h"
#include "server/access/expiring_credentials.h"
#include "server/access/rules.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

// An admitted caller, with its permissions at the time of admission.
struct Principal {
  enum class Proof { kNone, kCertificate, kToken };

  std::shared_ptr<const AuthUser> user;  // never null; the name is empty for an anonymous caller
  Proof proof = Proof::kNone;
  std::string token_id;
  std::string address;

  // Whether it has all permissions by definition, and not by a role that it could gain or lose.
  bool unrestricted() const { return user->permissions.admin && (user->name.empty() || user->name == kAdminUser); }
  // The `owner` for its requests about existing leases. An administrator sees those of all users.
  std::string visible_lease_owner() const { return user->permissions.admin ? "" : user->name; }
};

// A caller before it has been identified, and one that needs no credentials because the port is open.
Principal UnidentifiedCaller(const RemotePeer& peer);
Principal TrustedAnonymousCaller(const RemotePeer& peer);

// What a caller is told about itself.
auth::v1::WhoAmIResponse DescribePrincipal(const Principal& principal, TlsMode mode);

enum class AccessKind {
  kRead,
  kWrite,
  kCall,
  kInspect,
  kCallOrInspect,  // for counts and outcomes; the service leaves out what only kInspect may see
  // These four are about all keys or actors with a prefix.
  kList,
  kWritePrefix,
  kCallPrefix,
  kCallOrInspectPrefix,
  kThrottle,  // the target is the actor of a rate limiter, which kCall keeps to administrators
  kLease,     // has no target
  kPublish,
  kSubscribe,
  kDescribeTopic,
  kPool,
  kHost,
  kManage,  // an actor, or "TYPE:" for all of a type
  // These four have no target, since a user reaches only one keyspace. The first two leave its ranges to be checked.
  kReadKeyspace,
  kWriteKeyspace,
  kWholeKeyspace,  // the user is not limited to ranges
  kKeyspaceRoot,
  kBrowseKeyspace,  // a read over HTTP, which names its keyspace
};

struct Access {
  AccessKind kind;
  std::string_view target;  // a key, a prefix, a pattern, or the name of an actor, type, topic, pool or keyspace
};

// The token in the value of an Authorization header. Any other value is returned whole, so that it is rejected.
std::string_view BearerToken(std::string_view authorization);

// Thread-safe. Errors are kUnauthenticated, kPermissionDenied, or kUnavailable while the policy is not current.
class AccessControl {
 public:
  explicit AccessControl(TlsMode mode, AuditLog::Sink audit = AuditLog::ToLog,
                         std::function<absl::Time()> now = absl::Now);

  // Until this is called, the only user is the administrator. `source` must outlive all later calls.
  void SetPolicySource(const PolicySource& source) { source_ = &source; }

  // Authenticates the caller, and applies the operation's rule. An open stream repeats this at least once a second.
  absl::StatusOr<Principal> Admit(const GuardedOperation& operation, const RemotePeer& peer, std::string_view token);
  absl::Status Check(const Principal& principal, std::string_view operation, const Access& access);
  // The caller of an admitted call, for a service that shapes its answer. It has no permissions if its credentials are
  // no longer valid. Nothing is audited.
  std::shared_ptr<const AuthUser> UserOf(const RemotePeer& peer, std::string_view token);
  // Audits a call whose rule asks for more than denials. `request` is a summary.
  void RecordCall(const Principal& principal, const GuardedOperation& operation, std::string_view request,
                  const absl::Status& outcome);

  // The parts of Admit, from which etcd's port builds its own admission. The first two fill in `principal` as far as
  // they have identified it, also when they fail. Only that port accepts the tokens of passwords.
  enum class PasswordTokens { kRefused, kAccepted };
  absl::Status AuthenticateToken(std::string_view token, PasswordTokens password_tokens, Principal& principal);
  absl::Status AuthenticateCertificate(const CertificateIdentity& certificate, Principal& principal);
  absl::StatusOr<std::shared_ptr<const AuthPolicy>> Policy() const;
  void RecordDenial(const Principal& principal, std::string_view operation, const absl::Status& reason);

  TlsMode mode() const { return mode_; }
  AuditLog& audit() { return audit_; }
  ExpiringCredentials& expiring_credentials() { return expiring_; }

 private:
  absl::Status Authenticate(const RemotePeer& peer, std::string_view token, Principal& principal);
  absl::Status AuthenticateNode(const RemotePeer& peer) const;

  const TlsMode mode_;
  const std::function<absl::Time()> now_;
  std::atomic<const PolicySource*> source_ = nullptr;
  AuditLog audit_;
  ExpiringCredentials expiring_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_ACCESS_CONTROL_H_
