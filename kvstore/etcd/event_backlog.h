// Where in the history a lagging watch has events, as far as a HistoryScan has looked.
#ifndef TROUPE_KVSTORE_ETCD_EVENT_BACKLOG_H_
#define TROUPE_KVSTORE_ETCD_EVENT_BACKLOG_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "kvstore/etcd/model/event_locator.h"
#include "kvstore/replica/host/read_budget.h"

namespace troupe::etcd {

// Each unread event before end() is in one of its spans. A span may contain other events too.
class EventBacklog {
 public:
  Position end() const { return end_; }
  // The watch has no unread event below this revision.
  int64_t first_revision() const { return spans_.empty() ? end_.revision : spans_.front().from.revision; }
  // Whether the watch should read before more is added.
  bool full() const { return spans_.size() >= kMaxSpans / 2; }

  // There is no event between end() and the span. Without room or memory for another span, the last one grows.
  void Add(EventSpan span, const ReadBudget& budget);
  // There is no event between end() and this position.
  void SkipTo(Position position);
  void DropBelow(int64_t revision);
  // Makes the query skip what is known to have no event for the watch, and end after this revision.
  void Narrow(EtcdEventQuery& query, int64_t through) const;

 private:
  static constexpr size_t kMaxSpans = 1024;

  bool MakeRoom(const ReadBudget& budget);

  std::vector<EventSpan> spans_;
  ReadReservation memory_;  // for their capacity, if that is above one
  Position end_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_EVENT_BACKLOG_H_
