// The messages to one watcher of a state pool. Values and heartbeats come from different threads, and this sends one
// message at a time.
#ifndef TROUPE_DURABLE_MESSAGING_STATE_STREAM_H_
#define TROUPE_DURABLE_MESSAGING_STATE_STREAM_H_

#include <memory>
#include <optional>
#include <utility>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/future.h"
#include "durable/messaging/state_pools.h"

namespace troupe {

// Thread-safe.
class StateStream : public std::enable_shared_from_this<StateStream> {
 public:
  StateStream(Executor& executor, std::weak_ptr<StateWatcher> watcher)
      : executor_(executor), watcher_(std::move(watcher)) {}

  // Succeeds once the watcher has taken the value. Only then may the next be sent.
  Future<void> Send(messaging::v1::StateValue value);
  // Sends a heartbeat, unless a message was sent just now. Returns false if the watcher has left or stopped reading.
  bool KeepAlive();

 private:
  // Returns false if the watcher has left.
  bool Write(const messaging::v1::StateValue& message);
  void OnTaken();

  Executor& executor_;
  const std::weak_ptr<StateWatcher> watcher_;
  Mutex mutex_;
  bool untaken_ TROUPE_GUARDED_BY(mutex_) = false;
  Instant sent_at_ TROUPE_GUARDED_BY(mutex_);
  std::optional<messaging::v1::StateValue> behind_heartbeat_ TROUPE_GUARDED_BY(mutex_);
  Reply<void> taken_ TROUPE_GUARDED_BY(mutex_);  // for Send
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_STATE_STREAM_H_
