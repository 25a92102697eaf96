// What the key-value service needs from kvstore/leases in order to attach keys.
#ifndef TROUPE_KVSTORE_SERVICE_LEASE_GUARDS_H_
#define TROUPE_KVSTORE_SERVICE_LEASE_GUARDS_H_

#include <cstdint>

#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

class LeaseGuards {
 public:
  virtual ~LeaseGuards() = default;

  // A step with the role kGuard. The keys that a transaction in `shard` attaches under it are certain to be deleted
  // when the lease ends. For a lease that has ended, it is a guard that fails: the transaction must be sent all the
  // same, because it may be the retry of one that was committed. It may give a SplitError. Thread-safe.
  virtual Future<WriteKey> GuardFor(uint64_t lease, ShardId shard, Duration timeout) = 0;
  // After TxnRefusal::kGuardOutdated. The next guard for the lease in this shard will not be a cached one.
  virtual void ForgetGuard(uint64_t lease, ShardId shard) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_LEASE_GUARDS_H_
