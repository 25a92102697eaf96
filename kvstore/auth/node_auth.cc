#include "kvstore/auth/node_auth.h"

#include <utility>

#include "cluster/cluster.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/auth/policy_cache.h"
#include "kvstore/service/system_rows.h"

namespace troupe {

NodeAuth::NodeAuth(Cluster& cluster, Router& router, PolicyUse use, RandomBytes random)
    : rows_(std::make_unique<SystemRows>(router)),
      cache_(std::make_unique<PolicyCache>(router, *rows_, cluster.health(), use)),
      service_(std::make_unique<AuthService>(cluster, *rows_, *cache_, std::move(random))) {}

NodeAuth::~NodeAuth() = default;

void NodeAuth::Start() { cache_->Start(); }

const PolicySource& NodeAuth::policy() const { return *cache_; }

}  // namespace troupe
