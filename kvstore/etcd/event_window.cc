#include "kvstore/etcd/event_window.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <utility>

namespace troupe::etcd {

void EventWindow::Append(const EtcdEventPage& page, const EventFilter& filter) {
  for (const etcdserverpb::Event& event : page.events()) {
    const bool deleted = event.type() == etcdserverpb::Event::DELETE;
    if (!filter.Matches(event.kv().key(), deleted)) continue;
    std::string serialized = event.SerializeAsString();
    size_t size = serialized.size();
    if (event.has_prev_kv()) {
      const size_t previous = event.prev_kv().ByteSizeLong();
      size -= 1 + google::protobuf::io::CodedOutputStream::VarintSize64(previous) + previous;
    }
    events_.push_back(
        {event.kv().mod_revision(), deleted, LacksPrevious(event), event.kv().key(), std::move(serialized), size});
    bytes_ += events_.back().bytes();
  }
  end_ = std::max(end_, Position::Of(page.next()));
}

void EventWindow::Trim(size_t max_bytes) {
  for (; bytes_ > max_bytes; events_.pop_front()) {
    first_ = events_.front().revision + 1;
    bytes_ -= events_.front().bytes();
  }
}

EventWindow::Selection EventWindow::Select(const EventFilter& filter, int64_t from, int64_t through,
                                           size_t max_bytes) const {
  Selection selection{.events = {}, .next = through + 1};
  auto event = std::partition_point(events_.begin(), events_.end(),
                                    [from](const Stored& stored) { return stored.revision < from; });
  while (event != events_.end() && event->revision <= through) {
    const int64_t revision = event->revision;
    const bool with_previous = filter.WantsPrevious(revision);
    const size_t earlier = selection.events.size();
    size_t bytes = 0;
    for (; event != events_.end() && event->revision == revision; ++event) {
      if (!filter.Matches(event->key, event->deleted)) continue;
      const size_t size = with_previous ? event->serialized.size() : event->size_without_previous;
      selection.events.emplace_back(event->serialized.data(), size);
      bytes += kFramingBytes + size;
    }
    if (bytes == 0) continue;
    if (earlier > 0 && selection.bytes + bytes > max_bytes) {
      selection.events.resize(earlier);
      selection.next = revision;
      break;
    }
    selection.bytes += bytes;
    selection.last_event = revision;
  }
  return selection;
}

int64_t EventWindow::LastIncomplete(const EventFilter& filter, int64_t from) const {
  for (auto event = events_.rbegin(); event != events_.rend() && event->revision >= from; ++event) {
    if (!filter.WantsPrevious(event->revision)) break;
    if (event->lacks_previous && filter.Matches(event->key, event->deleted)) return event->revision;
  }
  return 0;
}

}  // namespace troupe::etcd
