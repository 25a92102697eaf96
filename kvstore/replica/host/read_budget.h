// Memory that reads reserve before they load values. Those that do not fit wait in order of arrival.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_
#define TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_

#include <cstddef>
#include <memory>

#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/future.h"

namespace troupe {

// Gives its bytes back when it is destroyed, which may start other reads on this thread. It may outlive its budget.
using ReadReservation = std::shared_ptr<void>;

// Thread-safe. Copies share one budget. The holder of a reservation must not wait for another from the same budget.
class ReadBudget {
 public:
  // A reservation above the limit is granted when it is the only one.
  explicit ReadBudget(size_t limit);

  // Null if the read would have to wait.
  ReadReservation TryReserve(size_t bytes) const;
  // Fails with kResourceExhausted when too little time is left before the read's deadline, or if the waiting requests
  // themselves exceed the limit.
  Future<ReadReservation> Reserve(size_t bytes, Executor& executor, Instant deadline, size_t request_bytes = 0) const;
  // For a budget whose holders wait for nothing but a thread.
  Future<ReadReservation> Reserve(size_t bytes) const;

 private:
  class Ledger;

  std::shared_ptr<Ledger> ledger_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_READ_BUDGET_H_
