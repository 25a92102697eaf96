// etcd's errors. Clients compare the whole text, so nothing may be added to one.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_ERRORS_H_
#define TROUPE_KVSTORE_ETCD_MODEL_ERRORS_H_

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace troupe::etcd {

inline constexpr char kErrorPrefix[] = "etcdserver: ";

// Whether the error is an answer for the client, as opposed to a failure of a disk or a link.
inline bool IsEtcdError(const absl::Status& status) { return absl::StartsWith(status.message(), kErrorPrefix); }

// `return kKeyNotFound();` makes the status, and `status == kKeyNotFound()` tests for it.
struct EtcdError {
  absl::StatusCode code;
  const char* text;

  absl::Status operator()() const { return {code, absl::StrCat(kErrorPrefix, text)}; }
};

inline constexpr EtcdError kKeyNotProvided{absl::StatusCode::kInvalidArgument, "key is not provided"};
inline constexpr EtcdError kKeyNotFound{absl::StatusCode::kInvalidArgument, "key not found"};
inline constexpr EtcdError kValueProvided{absl::StatusCode::kInvalidArgument, "value is provided"};
inline constexpr EtcdError kLeaseProvided{absl::StatusCode::kInvalidArgument, "lease is provided"};
inline constexpr EtcdError kInvalidSortOption{absl::StatusCode::kInvalidArgument, "invalid sort option"};
inline constexpr EtcdError kTooManyOperations{absl::StatusCode::kInvalidArgument, "too many operations in txn request"};
inline constexpr EtcdError kDuplicateKey{absl::StatusCode::kInvalidArgument, "duplicate key given in txn request"};
inline constexpr EtcdError kRequestTooLarge{absl::StatusCode::kInvalidArgument, "request is too large"};
inline constexpr EtcdError kUserNameEmpty{absl::StatusCode::kInvalidArgument, "user name is empty"};
inline constexpr EtcdError kAuthenticationFailed{absl::StatusCode::kInvalidArgument,
                                                 "authentication failed, invalid user ID or password"};
inline constexpr EtcdError kCompacted{absl::StatusCode::kOutOfRange, "mvcc: required revision has been compacted"};
inline constexpr EtcdError kFutureRevision{absl::StatusCode::kOutOfRange,
                                           "mvcc: required revision is a future revision"};
inline constexpr EtcdError kLeaseTtlTooLarge{absl::StatusCode::kOutOfRange, "too large lease TTL"};
inline constexpr EtcdError kLeaseNotFound{absl::StatusCode::kNotFound, "requested lease not found"};
inline constexpr EtcdError kLeaseExists{absl::StatusCode::kFailedPrecondition, "lease already exists"};
inline constexpr EtcdError kAuthNotEnabled{absl::StatusCode::kFailedPrecondition, "authentication is not enabled"};
inline constexpr EtcdError kNoSpace{absl::StatusCode::kResourceExhausted, "mvcc: database space exceeded"};
inline constexpr EtcdError kTooManyRequests{absl::StatusCode::kResourceExhausted, "too many requests"};
inline constexpr EtcdError kNoLeader{absl::StatusCode::kUnavailable, "no leader"};
inline constexpr EtcdError kTimedOut{absl::StatusCode::kUnavailable, "request timed out"};
inline constexpr EtcdError kInvalidAuthToken{absl::StatusCode::kUnauthenticated, "invalid auth token"};
inline constexpr EtcdError kPermissionDenied{absl::StatusCode::kPermissionDenied, "permission denied"};
inline constexpr EtcdError kInvalidAuthManagement{absl::StatusCode::kInvalidArgument, "invalid auth management"};
inline constexpr EtcdError kRoleNameEmpty{absl::StatusCode::kInvalidArgument, "role name is empty"};
inline constexpr EtcdError kPermissionNotGiven{absl::StatusCode::kInvalidArgument, "permission not given"};
inline constexpr EtcdError kRootUserMissing{absl::StatusCode::kFailedPrecondition, "root user does not exist"};
inline constexpr EtcdError kRootRoleMissing{absl::StatusCode::kFailedPrecondition, "root user does not have root role"};
inline constexpr EtcdError kUserExists{absl::StatusCode::kFailedPrecondition, "user name already exists"};
inline constexpr EtcdError kUserNotFound{absl::StatusCode::kFailedPrecondition, "user name not found"};
inline constexpr EtcdError kRoleExists{absl::StatusCode::kFailedPrecondition, "role name already exists"};
inline constexpr EtcdError kRoleNotFound{absl::StatusCode::kFailedPrecondition, "role name not found"};
inline constexpr EtcdError kRoleNotGranted{absl::StatusCode::kFailedPrecondition, "role is not granted to the user"};
inline constexpr EtcdError kPermissionNotGranted{absl::StatusCode::kFailedPrecondition,
                                                 "permission is not granted to the role"};

// These have no counterpart in etcd. Nodes identify them by their text.
inline constexpr EtcdError kNoKeyspace{absl::StatusCode::kFailedPrecondition, "the keyspace does not exist"};
inline constexpr EtcdError kKeyspaceClosed{absl::StatusCode::kUnavailable, "the keyspace is being restored or deleted"};
inline constexpr EtcdError kKeyspaceReplaced{absl::StatusCode::kUnavailable, "the keyspace was deleted or restored"};

// etcd's error for a failure of the router. Only kTimedOut leaves the outcome of a write unknown.
inline absl::Status ToEtcdError(const absl::Status& routing) {
  if (absl::IsUnavailable(routing)) return kNoLeader();
  if (absl::IsResourceExhausted(routing)) return kTooManyRequests();
  return absl::IsDeadlineExceeded(routing) || absl::IsUnknown(routing) ? kTimedOut() : routing;
}

// Whether a read that is repeated after a pause may succeed.
inline bool IsTransientReadError(const absl::Status& error) {
  return error == kTooManyRequests() || error == kNoLeader() || error == kTimedOut();
}

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_ERRORS_H_
