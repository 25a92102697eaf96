// Finds where in the history each of many key ranges has events, in one pass.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_EVENT_LOCATOR_H_
#define TROUPE_KVSTORE_ETCD_MODEL_EVENT_LOCATOR_H_

#include <cstddef>
#include <vector>

#include "kvstore/etcd/model/range_index.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

using ::troupe::internal::v1::EtcdKeyBounds;
using ::troupe::internal::v1::EtcdSpan;
using ::troupe::internal::v1::EtcdSpans;

// The events from `from` up to but excluding `to`.
struct EventSpan {
  Position from;
  Position to;

  static EventSpan Of(const EtcdSpan& span) { return {Position::Of(span.from()), Position::Of(span.to())}; }
  EtcdSpan ToProto() const;
};

EtcdKeyBounds BoundsToProto(const KeyBounds& keys);

class EventLocator {
 public:
  // For the ranges of the query's `locate`.
  explicit EventLocator(const EtcdEventQuery& query);

  // Takes the next event. Returns false if it belongs to the next page.
  bool Add(const EventRow& event);
  // Sets `located`.
  void Fill(EtcdEventPage& page) const;

 private:
  struct Range {
    KeyBounds keys;
    std::vector<EventSpan> spans = {};
    size_t last_event = 0;  // `events_` at its last one
  };
  // Reading past this many other events is about as cheap as seeking.
  static constexpr size_t kMaxGap = 16;
  // These bound the size and the work of a page, however the ranges overlap.
  static constexpr size_t kMaxSpans = 10'000;
  static constexpr size_t kMaxComparisons = 1'000'000;

  std::vector<Range> ranges_;
  RangeIndex<size_t> index_;
  size_t events_ = 0;
  size_t spans_ = 0;
  size_t comparisons_ = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_EVENT_LOCATOR_H_
