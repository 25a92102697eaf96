// Compares the copies of the shards that are led here, one shard a minute. A copy that differs from the others is
// replaced, and the event log says so.
//
// With few shards, that would read all data every minute. So a wide shard may take a minute for each 64th of the slots
// that it has: its replicas get half of that to hash their rows, and a long comparison is followed by a pause.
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
  struct Comparison {
    ShardId shard = 0;
    uint64_t epoch = 0;
    Instant began;
    Duration allowance;  // until the next one begins at the latest
    uint64_t place = 0;  // see VerifyShard
  };

  void Compare(const Comparison& comparison, Context& context);
  void OnCompared(Comparison comparison, const absl::StatusOr<VerifiedShard>& verified, Context& context);
  void Judge(ShardId shard, const VerifiedShard& verified, Instant now);

  Cluster& cluster_;
  Router& router_;
  ShardId last_ = 0;
  Instant paused_until_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_VERIFIER_H_
