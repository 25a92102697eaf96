// How a shard's leader reaches the coordinator of an intent. Each node registers an actor that answers from its
// AttemptTable.
#ifndef TROUPE_KVSTORE_TXN_COORDINATOR_LINK_H_
#define TROUPE_KVSTORE_TXN_COORDINATOR_LINK_H_

#include "cluster/cluster.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/txn/attempt_table.h"

namespace troupe::txn {

// Thread-safe.
class CoordinatorLink {
 public:
  // Must be made before the cluster's Start, and started after it.
  explicit CoordinatorLink(Cluster& cluster);
  void Start(AttemptTable& attempts) const;

  // The message may be lost.
  void AskToYield(const UnfinishedAttempt& attempt) const;
  // kUnknown also if the coordinator is silent.
  Task<AttemptState> StateOf(UnfinishedAttempt attempt) const;

 private:
  Cluster& cluster_;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_COORDINATOR_LINK_H_
