// Deletes the expired receipts and marks of the shards that this node leads. They have no index, which would double
// their writes, so it scans them, and hurries only while it finds many. It also sweeps their tombstones.
//
// A sweep runs every ten minutes. A row must be due by both the wall clock and the shard's, and a mark stays while its
// sender could repeat a message.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_EXPIRY_SWEEPER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_EXPIRY_SWEEPER_H_

#include "absl/status/status.h"
#include "actor/actor.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/rows/actor_rows.h"
#include "kvstore/keyspace/record.h"

namespace troupe::durable {

struct SweepShards {};

class ExpirySweeper : public Actor<ExpirySweeper> {
 public:
  static constexpr Duration kInterval = absl::Minutes(10);

  ExpirySweeper(Router* router, const OwnerTable* owners) : router_(*router), owners_(*owners) {}

  void Started(Context& context) { context.After(kInterval, SweepShards{}); }
  Task<> Handle(SweepShards, Context& context);

 private:
  Task<absl::Status> Sweep(ShardId shard, Context& context);
  Task<bool> HasExpired(const KeyRecord& row, ActorTime now);

  Router& router_;
  const OwnerTable& owners_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_EXPIRY_SWEEPER_H_
