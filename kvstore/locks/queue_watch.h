// Waits until a lock's queue is worth reading again. Its watches begin with the initial state, so a change between the
// reading and the watch is not missed.
#ifndef TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_
#define TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/future.h"
#include "kvstore/watch/watch_service.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// Destroying it cancels its watches.
class QueueWatch {
 public:
  QueueWatch(WatchService& watch, Executor& executor, Instant until);

  // The wait ends when this entry leaves the queue, or its place in it.
  void WatchEntry(const kv::v1::LockEntry& entry);
  // The wait ends when the queue has any entry.
  void WatchEmptyQueue(const std::string& name);

  // kDeadlineExceeded at `until`; any other error is that of a watch. May be called once.
  Future<void> Changed() { return std::move(changed_.first); }

 private:
  class Alarm;
  void Watch(const std::string& key, bool prefix, std::function<bool(const kv::v1::WatchResponse&)> shows_change);

  WatchService& watch_;
  std::pair<Future<void>, Reply<void>> changed_;
  const std::shared_ptr<Alarm> alarm_;
  std::vector<WatchHandle> handles_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_
