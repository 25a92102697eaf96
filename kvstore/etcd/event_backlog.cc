#include "kvstore/etcd/event_backlog.h"

#include <algorithm>
#include <utility>

namespace troupe::etcd {

void EventBacklog::Add(EventSpan span, const ReadBudget& budget) {
  if (span.to <= end_) return;
  if (MakeRoom(budget)) {
    spans_.push_back({std::max(span.from, end_), span.to});
  } else {
    spans_.back().to = span.to;
  }
  end_ = span.to;
}

bool EventBacklog::MakeRoom(const ReadBudget& budget) {
  if (spans_.empty() || spans_.size() < spans_.capacity()) return true;
  const size_t capacity = 2 * spans_.size();
  ReadReservation memory = capacity <= kMaxSpans ? budget.TryReserve(capacity * sizeof(EventSpan)) : nullptr;
  if (memory == nullptr) return false;
  memory_ = std::move(memory);
  spans_.reserve(capacity);
  return true;
}

void EventBacklog::SkipTo(Position position) { end_ = std::max(end_, position); }

void EventBacklog::DropBelow(int64_t revision) {
  const Position first{revision, 0};
  SkipTo(first);
  std::erase_if(spans_, [first](const EventSpan& span) { return span.to <= first; });
  if (spans_.empty()) {
    spans_ = std::vector<EventSpan>();
    memory_ = nullptr;
  } else {
    spans_.front().from = std::max(spans_.front().from, first);
  }
}

void EventBacklog::Narrow(EtcdEventQuery& query, int64_t through) const {
  const Position to = Position::After(through);
  *query.mutable_to() = to.ToProto();
  for (const EventSpan& span : spans_) *query.add_spans() = span.ToProto();
  if (end_ < to) *query.add_spans() = EventSpan{end_, to}.ToProto();
}

}  // namespace troupe::etcd
