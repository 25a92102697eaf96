#include "kvstore/locks/queue_watch.h"

#include <algorithm>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/locks/lock_queue.h"

namespace troupe {

// Lets the first of several watches answer.
class QueueWatch::Alarm {
 public:
  explicit Alarm(Reply<void> reply) : reply_(std::move(reply)) {}

  void Ring(absl::Status status) {
    ReleasableMutexLock lock(mutex_);
    Reply<void> reply = std::exchange(reply_, Reply<void>());
    lock.Unlock();
    reply(std::move(status));
  }

 private:
  Mutex mutex_;
  Reply<void> reply_ TROUPE_GUARDED_BY(mutex_);
};

QueueWatch::QueueWatch(WatchService& watch, Executor& executor, Instant until)
    : watch_(watch),
      changed_(MakeFuture<void>(executor, until)),
      alarm_(std::make_shared<Alarm>(std::move(changed_.second))) {}

void QueueWatch::WatchEntry(const kv::v1::LockEntry& entry) {
  Watch(entry.key(), /*prefix=*/false,
        [token = entry.token(), seen = false](const kv::v1::WatchResponse& response) mutable {
          for (const kv::v1::WatchEvent& event : response.events()) {
            if (event.type() != kv::v1::WatchEvent::PUT || event.version() != token) return true;
            seen = true;
          }
          return response.synced() && !seen;
        });
}

void QueueWatch::WatchEmptyQueue(const std::string& name) {
  Watch(LockPrefix(name), /*prefix=*/true, [name](const kv::v1::WatchResponse& response) {
    return std::ranges::any_of(response.events(), [&name](const kv::v1::WatchEvent& event) {
      return IsLockEntry(name, event.key(), event.lease());
    });
  });
}

void QueueWatch::Watch(const std::string& key, bool prefix,
                       std::function<bool(const kv::v1::WatchResponse&)> shows_change) {
  kv::v1::WatchRequest request;
  request.set_key(key);
  request.set_prefix(prefix);
  request.set_initial_state(true);
  request.set_keys_only(true);
  auto take = [alarm = alarm_, shows_change = std::move(shows_change)](const kv::v1::WatchResponse& response,
                                                                       const std::function<void()>& next) {
    shows_change(response) ? alarm->Ring(absl::OkStatus()) : next();
  };
  // A watch that has fallen behind the history may have missed the change.
  auto end = [alarm = alarm_](const absl::Status& status) {
    alarm->Ring(absl::IsOutOfRange(status) ? absl::OkStatus() : status);
  };
  handles_.push_back(watch_.Watch(request, {std::move(take), std::move(end)}));
}

}  // namespace troupe
