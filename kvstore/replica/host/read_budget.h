// Memory that reads reserve before they load values. Those that do not fit wait in order of arrival.
//
// A node has these budgets, as shares of --memory up to 8 GiB:
//
//   1/16  single reads of keys, actors, topics and pools: their largest result or 64 KiB if that is free, or else
//         nothing for 4 KiB. A larger result is read again.
//   1/32  batches of up to about 50 keys, at 5 KiB for each; 1/16 for larger ones
//   1/16  values above 4 KiB in those, and results that are read again
//   1/32  large rows that a read only consults, such as the first message of an inbox
//   1/16  a replica's reads from disk, and as much for listings and backups
//
// A batch holds nothing while it waits for a shard that is known to be down, or for a lock that has delayed reads for
// over 2 s. Listings are limited by their number instead.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_
#define TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_

#include <cstddef>
#include <memory>

#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/future.h"

namespace troupe {

struct Capacity;

// Gives its bytes back when it is destroyed, which may start other reads on this thread. It may outlive its budget.
using ReadReservation = std::shared_ptr<void>;

// Thread-safe. Copies share one budget. The holder of a reservation must not wait for another from the same budget.
class ReadBudget {
 public:
  // A reservation above the limit is granted when it is the only one.
  explicit ReadBudget(size_t limit);

  // Null if the read would have to wait. A caller that then refuses its request passes a capacity to report to.
  ReadReservation TryReserve(size_t bytes, const Capacity* capacity = nullptr) const;
  // Fails with kResourceExhausted when too little time is left before the read's deadline, or if the waiting requests
  // themselves exceed the limit.
  Future<ReadReservation> Reserve(size_t bytes, Executor& executor, Instant deadline, size_t request_bytes = 0) const;
  // For a budget whose holders wait for nothing but a thread.
  Future<ReadReservation> Reserve(size_t bytes) const;

  // From all budgets whose invariants are checked. It must be 0 when all nodes are idle.
  static size_t ReservedInSimulation();

 private:
  class Ledger;

  std::shared_ptr<Ledger> ledger_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_
