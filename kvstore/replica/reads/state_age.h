#ifndef TROUPE_KVSTORE_REPLICA_READS_STATE_AGE_H_
#define TROUPE_KVSTORE_REPLICA_READS_STATE_AGE_H_

#include <algorithm>
#include <utility>

#include "actor/base/time.h"
#include "kvstore/raft/types.h"

namespace troupe {

// Until when a copy's state has all that was committed. Times are by this node's own clock, which also counts while the
// node stands still.
class StateAge {
 public:
  // At the time `then` nothing was committed beyond the entry `committed`. The state has come to `applied`.
  void Learn(Instant then, raft::LogIndex committed, raft::LogIndex applied) {
    complete_until_ = CompleteUntil(applied);
    if (committed <= applied) {
      complete_until_ = std::max(complete_until_, then);
    } else if (next_.first <= applied) {
      next_ = {committed, then};  // a later one could stay ahead of the state for ever
    }
  }
  // Instant() if that is not known.
  Instant CompleteUntil(raft::LogIndex applied) const {
    return next_.first <= applied ? std::max(complete_until_, next_.second) : complete_until_;
  }

 private:
  Instant complete_until_;
  std::pair<raft::LogIndex, Instant> next_;  // holds once the state has come to this entry
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_READS_STATE_AGE_H_
