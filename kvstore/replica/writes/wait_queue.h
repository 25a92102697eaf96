// The requests that wait for locks in one shard, ordered by age and indexed by row. It is pure. ParkedWrites decides
// when they enter and leave.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_WAIT_QUEUE_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_WAIT_QUEUE_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "actor/base/time.h"
#include "actor/message/future.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::replica {

struct LockWaiter {
  WriteKeys request;
  Reply<std::vector<WriteOutcome>> reply;
  TxnAge age;
  uint64_t arrival = 0;  // orders equal ages
  Instant since;
  Instant gives_up;
  TraceSpan span = {};

  // For a Lock: an older waiter that must leave first. Until then, nothing else about this one matters.
  std::weak_ptr<LockWaiter> behind = {};
  size_t position = 1;                                  // in that chain
  std::optional<Instant> reached_front = std::nullopt;  // only if it was behind another before
};

class WaitQueue {
 public:
  using Entry = std::shared_ptr<LockWaiter>;
  struct OldestFirst {
    bool operator()(const Entry& a, const Entry& b) const {
      const std::strong_ordering order = a->age <=> b->age;
      return std::is_eq(order) ? a->arrival < b->arrival : std::is_lt(order);
    }
  };
  using Entries = std::set<Entry, OldestFirst>;

  void Insert(const Entry& waiter);
  void Erase(const Entry& waiter);
  // The youngest of the older waiters that conflict with this Lock, which need not be in the queue. Null if none does.
  Entry Ahead(const Entry& lock) const;

  // A Lock has passed after this time at the front.
  void RecordTurn(Duration duration);
  // How long a Lock at this position will wait, at the recent pace. Zero until that is known.
  Duration ExpectedWait(size_t position) const;

  const Entries& entries() const { return entries_; }
  size_t bytes() const { return bytes_; }
  bool Overflows(LimitScale scale) const;
  void CheckInvariants() const;

 private:
  struct RowWaiters {
    Entries shared;
    Entries exclusive;
  };

  Entries entries_;
  std::map<RowKey, RowWaiters> rows_;
  Entries prefix_deletes_;
  size_t bytes_ = 0;
  std::deque<Duration> turns_;  // the last few since the queue was empty
  Duration pace_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_WAIT_QUEUE_H_
