// Carries the calls of other threads to the actor that runs the WatchHub. Unlike a mailbox, it may be used after the
// actor system is gone, as handles and `next` callbacks are, and it wakes the actor once for many calls.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_INBOX_H_
#define TROUPE_KVSTORE_WATCH_WATCH_INBOX_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/watch/watch_cursor.h"
#include "kvstore/watch/watch_index.h"
#include "kvstore/watch/watch_types.h"

namespace troupe {

// Thread-safe. Arrivals are limited, and each watcher adds at most three other items.
class WatchInbox {
 public:
  struct Arrival {
    WatchSpec spec;
    WatchCaller caller;
  };
  struct Item {
    enum class Kind : uint8_t { kArrive, kReady, kCancel, kRejectCursor, kStop };

    Kind kind;
    WatcherId id = 0;
    std::unique_ptr<Arrival> arrival = nullptr;
  };

  // What watches end with when the node stops.
  static absl::Status StoppingError();

  explicit WatchInbox(size_t max_arrivals) : max_arrivals_(max_arrivals) {}

  // Takes `arrival` unless it returns an error.
  absl::StatusOr<WatcherId> Arrive(std::unique_ptr<Arrival>& arrival);
  // For all kinds but kArrive. After kStop, no arrival is accepted.
  void Post(Item::Kind kind, WatcherId id = 0);

  // These are for the actor. `wake` is called under the lock, and not again before Take.
  void Open(std::function<void()> wake);
  void Wake();
  std::vector<Item> Take();
  // Ends the arrivals that wait, and accepts nothing until Open.
  void Close();

  // The counters continue across restarts of the actor.
  void Publish(const WatchStats& stats);
  void CountRejectedCursor();
  WatchStats stats() const;

 private:
  void WakeLocked() TROUPE_REQUIRES(mutex_);

  const size_t max_arrivals_;
  mutable Mutex mutex_;
  std::vector<Item> items_ TROUPE_GUARDED_BY(mutex_);
  size_t arrivals_ TROUPE_GUARDED_BY(mutex_) = 0;
  WatcherId last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::function<void()> wake_ TROUPE_GUARDED_BY(mutex_);
  bool woken_ TROUPE_GUARDED_BY(mutex_) = false;
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
  bool stopped_ TROUPE_GUARDED_BY(mutex_) = false;
  WatchStats published_ TROUPE_GUARDED_BY(mutex_);
  WatchStats earlier_ TROUPE_GUARDED_BY(mutex_);  // the counts that `published_` lacks
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_INBOX_H_
