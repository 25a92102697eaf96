// Locking below cluster version 12, where a leader may run release 0.4, which never asks a holder to yield.
//
// A request's first round locks all shards in parallel, and never waits. The second locks one shard after the other,
// ascending, and waits. A waiter then holds only lower shards, so there is no deadlock. Further rounds alternate,
// because on slow disks the shards of a large transaction cannot be locked one by one in time. While the home has no
// leader, every round begins there and so holds nothing.
#ifndef TROUPE_KVSTORE_TXN_LEGACY_LOCKING_H_
#define TROUPE_KVSTORE_TXN_LEGACY_LOCKING_H_

#include "kvstore/txn/lock_round.h"

namespace troupe::txn {

// `request.rounds` includes this one. A shard that was not asked has kNoIntent.
Task<LockRound> LockWithoutAge(Router& router, const LockRequest& request, TxnAttempt attempt);

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_LEGACY_LOCKING_H_
