#ifndef TROUPE_KVSTORE_AUTH_POLICY_SOURCE_H_
#define TROUPE_KVSTORE_AUTH_POLICY_SOURCE_H_

#include <memory>

#include "absl/status/statusor.h"
#include "kvstore/auth/policy.h"

namespace troupe {

// What a node authenticates callers for.
struct PolicyUse {
  bool tls = false;   // all its ports
  bool etcd = false;  // etcd's port, once authentication is enabled

  bool any() const { return tls || etcd; }
};

// Gives a node the policy in force. Thread-safe, and quick enough for every request.
class PolicySource {
 public:
  virtual ~PolicySource() = default;

  // Returns the same object for as long as nothing changes. kUnavailable if the node cannot be sure that the policy was
  // current within the last 4 s, so that a revocation also reaches a node that is cut off.
  virtual absl::StatusOr<std::shared_ptr<const AuthPolicy>> Current() const = 0;
  // The policy that was loaded last, however old it is. Null before the first load.
  virtual std::shared_ptr<const AuthPolicy> Latest() const = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_POLICY_SOURCE_H_
