// A node's part in access control: the service that changes users, roles and tokens, and the node's view of them.
//
// Read next: auth_service.h, policy_cache.h.
#ifndef TROUPE_KVSTORE_AUTH_NODE_AUTH_H_
#define TROUPE_KVSTORE_AUTH_NODE_AUTH_H_

#include <memory>

#include "kvstore/auth/policy_source.h"
#include "kvstore/auth/token.h"

namespace troupe {

class AuthService;
class Cluster;
class PolicyCache;
class Router;
class SystemRows;

// Cluster and router must outlive it, and their executor must stop before it is destroyed.
class NodeAuth {
 public:
  // A node that has no use for the policy does not poll, and its policy stays empty.
  NodeAuth(Cluster& cluster, Router& router, PolicyUse use, RandomBytes random = SecureRandomBytes);
  ~NodeAuth();

  // To be called once, when the router can be used.
  void Start();

  AuthService& service() { return *service_; }
  const PolicySource& policy() const;

 private:
  const std::unique_ptr<SystemRows> rows_;
  const std::unique_ptr<PolicyCache> cache_;
  const std::unique_ptr<AuthService> service_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_NODE_AUTH_H_
