#include "kvstore/etcd/model/event_locator.h"

namespace troupe::etcd {

EtcdSpan EventSpan::ToProto() const {
  EtcdSpan span;
  *span.mutable_from() = from.ToProto();
  *span.mutable_to() = to.ToProto();
  return span;
}

EtcdKeyBounds BoundsToProto(const KeyBounds& keys) {
  EtcdKeyBounds bounds;
  bounds.set_begin(keys.begin);
  bounds.set_end(keys.end);
  return bounds;
}

EventLocator::EventLocator(const EtcdEventQuery& query) {
  for (const EtcdKeyBounds& keys : query.locate()) {
    ranges_.push_back({.keys = {keys.begin(), keys.end()}});
    index_.Add(ranges_.back().keys, ranges_.size() - 1);
  }
}

bool EventLocator::Add(const EventRow& event) {
  if (spans_ >= kMaxSpans || comparisons_ >= kMaxComparisons) return false;
  ++events_;
  const Position at = event.metadata.position;
  index_.VisitCandidates(event.key, [&](size_t candidate) {
    Range& range = ranges_[candidate];
    ++comparisons_;
    if (!InBounds(range.keys, event.key)) return;
    if (range.spans.empty() || events_ - range.last_event > kMaxGap) {
      range.spans.push_back({at, at});
      ++spans_;
    }
    range.spans.back().to = {at.revision, at.index + 1};
    range.last_event = events_;
  });
  return true;
}

void EventLocator::Fill(EtcdEventPage& page) const {
  for (const Range& range : ranges_) {
    EtcdSpans& located = *page.add_located();
    for (const EventSpan& span : range.spans) *located.add_spans() = span.ToProto();
  }
}

}  // namespace troupe::etcd
