// One watcher: where it stands, what waits for it, and when its caller is due a message.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_SUBSCRIBER_H_
#define TROUPE_KVSTORE_WATCH_WATCH_SUBSCRIBER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "actor/base/time.h"
#include "kvstore/watch/catch_up_reads.h"
#include "kvstore/watch/watch_cursor.h"
#include "kvstore/watch/watch_index.h"
#include "kvstore/watch/watch_queue.h"
#include "kvstore/watch/watch_tracker.h"
#include "kvstore/watch/watch_types.h"

namespace troupe {

struct WatchSubscriber {
  // The contract promises 5 s.
  static constexpr Duration kProgressEvery = absl::Seconds(4);
  // While other keys' changes use up the history so fast that the caller's cursor would soon be too old.
  static constexpr Duration kFastProgressEvery = absl::Seconds(1);

  WatchSubscriber(WatcherId watcher, WatchSpec spec, WatchCaller callbacks, size_t& node_bytes, Instant now)
      : id(watcher),
        keys_only(spec.keys_only),
        caller(std::move(callbacks)),
        tracker(std::move(spec.scope), std::move(spec.start)),
        queue(node_bytes),
        arrived_at(now),
        sent_at(now),
        told_synced(tracker.synced()) {}

  bool CanSend() const { return caller_ready && tracker.has_cursor(); }
  // An empty first message waits until the watcher is live, so that a cursor that is too old gets only its error.
  bool HasNews(Instant now) const {
    return !queue.empty() || (!established && !tracker.waits() && !tracker.lags()) || tracker.synced() != told_synced ||
           now >= sent_at + (sent_at < stale_before ? kFastProgressEvery : kProgressEvery);
  }

  // Call it before the tracker is advanced.
  void Enqueue(std::shared_ptr<WatchBatch> batch, uint64_t position_before) {
    if (queue.empty()) tracker.SaveLoading();
    queue.Push(std::move(batch), position_before);
  }
  // Frees the queue and the held pages. Their events will be read again.
  void Rewind() {
    reads.held.clear();
    if (queue.empty()) return;
    queue.Drop([this](ShardId shard, uint64_t position) { tracker.FallBack(shard, position); });
    tracker.RestoreLoading();
  }

  const WatcherId id;
  const bool keys_only;
  const WatchCaller caller;
  WatchTracker tracker;
  WatchQueue queue;

  const Instant arrived_at;
  Instant sent_at;
  Instant stale_before;  // the latest ShardFeed::stale_before of its shards
  bool told_synced;
  bool established = false;
  bool caller_ready = true;
  bool awaits_send = false;
  bool paced = false;  // whether many others get its queued events, too

  // About its own reads.
  CatchUpReads reads;
  bool awaits_read = false;
  bool backing_off = false;
  Instant failing_since = Instant::Never();
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_SUBSCRIBER_H_
