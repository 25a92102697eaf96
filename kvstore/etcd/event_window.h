// The events of consecutive revisions, serialized once for all watches that read them.
#ifndef TROUPE_KVSTORE_ETCD_EVENT_WINDOW_H_
#define TROUPE_KVSTORE_ETCD_EVENT_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// What a watch wants to see.
struct EventFilter {
  KeyBounds keys = {};
  bool puts = true;
  bool deletes = true;
  bool prev_kv = true;
  int64_t compacted = 0;  // events up to this revision have no previous value

  bool Matches(std::string_view key, bool deleted) const { return (deleted ? deletes : puts) && InBounds(keys, key); }
  bool WantsPrevious(int64_t revision) const { return prev_kv && revision > compacted; }
};

// Whether the key may have had a value, which was not fetched with the event.
inline bool LacksPrevious(const etcdserverpb::Event& event) {
  return !event.has_prev_kv() && event.kv().create_revision() != event.kv().mod_revision();
}

class EventWindow {
 public:
  struct Selection {
    std::vector<std::string_view> events;  // serialized; they point into the window
    size_t bytes = 0;                      // with their framing
    int64_t last_event = 0;                // its revision
    int64_t next = 0;                      // the first revision that is not covered
  };
  // At most this much precedes an event in a response.
  static constexpr size_t kFramingBytes = 5;

  explicit EventWindow(int64_t first) : first_(first), end_{first, 0} {}

  // It has all events of the revisions from first() to last(), and may have some of their two neighbours.
  int64_t first() const { return first_; }
  int64_t last() const { return end_.revision - 1; }
  // Where the next page begins.
  Position end() const { return end_; }
  size_t bytes() const { return bytes_; }

  void Append(const EtcdEventPage& page, const EventFilter& filter = {});
  // Drops the oldest events.
  void Trim(size_t max_bytes);
  // Whole revisions between `from` and `through`, which the window has. Only a single one may exceed `max_bytes`.
  Selection Select(const EventFilter& filter, int64_t from, int64_t through, size_t max_bytes) const;
  // The last revision from `from` on that lacks a previous value which the filter wants, or 0.
  int64_t LastIncomplete(const EventFilter& filter, int64_t from) const;

 private:
  struct Stored {
    int64_t revision;
    bool deleted;
    bool lacks_previous;
    std::string key;
    std::string serialized;
    size_t size_without_previous;  // `prev_kv` is the last field

    size_t bytes() const { return sizeof(Stored) + key.size() + serialized.size(); }
  };

  int64_t first_;
  Position end_;
  std::deque<Stored> events_;
  size_t bytes_ = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_EVENT_WINDOW_H_
