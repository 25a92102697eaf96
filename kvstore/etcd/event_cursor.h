// One watch: what it wants to see, and how far it has got.
#ifndef TROUPE_KVSTORE_ETCD_EVENT_CURSOR_H_
#define TROUPE_KVSTORE_ETCD_EVENT_CURSOR_H_

#include <cstdint>

#include "kvstore/etcd/event_backlog.h"
#include "kvstore/etcd/event_window.h"
#include "kvstore/etcd/model/range_index.h"

namespace troupe::etcd {

class WatchMultiplexer;

struct EventCursor {
  WatchMultiplexer* stream = nullptr;  // valid until it is canceled
  int64_t id = 0;
  etcdserverpb::WatchCreateRequest request = {};
  int64_t created_revision = 0;
  ReadReservation registration = nullptr;
  EventFilter filter = {};
  RangeIndex<EventCursor*>::Handle indexed = {};

  // The revisions that remain to be read. The feed has seen nothing for this watch after `last`.
  int64_t next = 0;
  int64_t last = 0;
  int64_t last_incomplete = 0;  // up to this revision, the feed lacks previous values that it wants
  EventBacklog backlog = {};
  int64_t compact_revision = 0;  // if not 0, it is to be canceled with this
  bool queued = false;           // in one of the stream's lists, its fetch or its delivery
  bool in_scan = false;
  bool canceled = false;
  bool quiet = true;  // no event was sent in this period of `progress_notify`
  bool progress_due = false;

  bool idle() const { return next > last; }
  bool ended() const { return canceled || compact_revision != 0; }
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_EVENT_CURSOR_H_
