#include "kvstore/watch/watch_inbox.h"

#include <utility>

#include "kvstore/watch/watch_hub.h"

namespace troupe {

absl::Status WatchInbox::StoppingError() {
  return absl::UnavailableError("this node is stopping; resume the watch with its last cursor on another node");
}

absl::StatusOr<WatcherId> WatchInbox::Arrive(std::unique_ptr<Arrival>& arrival) {
  MutexLock lock(mutex_);
  if (stopped_ || closed_) return StoppingError();
  if (arrivals_ >= max_arrivals_) return TooManyWatchers();
  ++arrivals_;
  items_.push_back({Item::Kind::kArrive, ++last_id_, std::move(arrival)});
  WakeLocked();
  return last_id_;
}

void WatchInbox::Post(Item::Kind kind, WatcherId id) {
  MutexLock lock(mutex_);
  if (kind == Item::Kind::kStop) stopped_ = true;
  if (closed_) return;
  items_.push_back({kind, id});
  WakeLocked();
}

void WatchInbox::Open(std::function<void()> wake) {
  MutexLock lock(mutex_);
  wake_ = std::move(wake);
  closed_ = false;
  woken_ = false;
  if (!items_.empty()) WakeLocked();
}

void WatchInbox::Wake() {
  MutexLock lock(mutex_);
  WakeLocked();
}

void WatchInbox::WakeLocked() {
  if (wake_ != nullptr && !std::exchange(woken_, true)) wake_();
}

std::vector<WatchInbox::Item> WatchInbox::Take() {
  MutexLock lock(mutex_);
  woken_ = false;
  arrivals_ = 0;
  return std::exchange(items_, {});
}

void WatchInbox::Close() {
  {
    MutexLock lock(mutex_);
    closed_ = true;
    wake_ = nullptr;
    earlier_.events_sent += published_.events_sent;
    earlier_.compacted_cursors += published_.compacted_cursors;
    published_ = {};
  }
  for (const Item& item : Take()) {
    if (item.arrival != nullptr) item.arrival->caller.end(StoppingError());
  }
}

void WatchInbox::Publish(const WatchStats& stats) {
  MutexLock lock(mutex_);
  published_ = stats;
}

void WatchInbox::CountRejectedCursor() {
  MutexLock lock(mutex_);
  ++earlier_.compacted_cursors;
}

WatchStats WatchInbox::stats() const {
  MutexLock lock(mutex_);
  WatchStats stats = published_;
  stats.events_sent += earlier_.events_sent;
  stats.compacted_cursors += earlier_.compacted_cursors;
  return stats;
}

}  // namespace troupe
