// Gives requests their ages. A client's retry gets the age of its failed call, so that it keeps its place in the
// queues.
#ifndef TROUPE_KVSTORE_TXN_AGE_SOURCE_H_
#define TROUPE_KVSTORE_TXN_AGE_SOURCE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/host/cluster_clock.h"
#include "kvstore/store/recent_cache.h"

namespace troupe::txn {

// Not thread-safe. No two running requests get the same age, since neither would yield to the other.
class AgeSource {
 public:
  AgeSource(ClusterClock& clock, std::string node) : clock_(clock), node_(std::move(node)) {}

  struct Ticket {
    TxnAge age;
    Duration timeout;  // that of the first call with this age
  };

  // A retry with much less time starts over. Under overload, all turns would otherwise go to the retries that are
  // closest to their deadlines.
  Ticket Assign(const RequestId& id, Instant now, Instant deadline) {
    if (const std::optional<Ticket> kept = kept_.Find({id.client, id.sequence})) {
      kept_.Erase({id.client, id.sequence});
      if (deadline - now >= kept->timeout * 3 / 4) return *kept;
    }
    last_ = std::max(last_ + 1, TxnAge::MicrosAt(clock_.Now(now)));
    return {{last_, node_}, deadline - now};
  }

  // The call has ended.
  void KeepForRetry(const RequestId& id, const Ticket& ticket) {
    if (id.given()) kept_.Put({id.client, id.sequence}, ticket);
  }

 private:
  ClusterClock& clock_;
  const std::string node_;
  uint64_t last_ = 0;
  RecentCache<std::pair<ClientId, uint64_t>, Ticket> kept_;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_AGE_SOURCE_H_
