// Compares the copies of the shards that are led here, one shard a minute. A copy that differs from the others is
// replaced, and the event log says so.
#ifndef TROUPE_KVSTORE_ADMIN_VERIFIER_H_
#define TROUPE_KVSTORE_ADMIN_VERIFIER_H_

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/admin/verification.h"
#include "kvstore/service/router.h"

namespace troupe {

struct VerifyNext {};

class Verifier : public Actor<Verifier> {
 public:
  static constexpr Duration kPeriod = absl::Minutes(1);

  // Both must outlive the actor.
  Verifier(Cluster* cluster, Router* router) : cluster_(*cluster), router_(*router) {}

  void Started(Context& context) { context.Every(kPeriod, VerifyNext{}); }
  void Handle(VerifyNext, Context& context);

 private:
  void Judge(ShardId shard, const VerifiedShard& verified, Instant now);

  Cluster& cluster_;
  Router& router_;
  ShardId last_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_VERIFIER_H_
