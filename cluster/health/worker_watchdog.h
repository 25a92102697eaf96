// Finds worker threads that hang, whatever the reason: a lock, a file that blocks, an endless loop.
//
// Gossip, heartbeats and probes have threads of their own, so without this a node that runs no actor would look well.
// An actor on each set of workers calls OnProgress regularly, and a thread outside of them calls Advance. Only the time
// passed to Advance counts, so a process that was paused as a whole does not seem to hang.
#ifndef TROUPE_CLUSTER_HEALTH_WORKER_WATCHDOG_H_
#define TROUPE_CLUSTER_HEALTH_WORKER_WATCHDOG_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

// Thread-safe.
class WorkerWatchdog {
 public:
  // An overloaded node lets an actor wait for about a second.
  static constexpr Duration kLimit = absl::Seconds(5);
  // The threads of a named dispatcher run the application's handlers, which may be slow.
  static constexpr Duration kDispatcherLimit = absl::Seconds(30);

  // A shared worker has run an actor.
  void OnProgress();
  // So has a thread of this dispatcher, which is watched from now on.
  void OnDispatcherProgress(const std::string& dispatcher);
  // An actor has begun to hold a shared worker, or has let go of it.
  void OnStall(const std::string& actor, bool over);
  void Advance(Duration elapsed);

  // Whether the shared workers, which run Raft and all services, have made no progress for kLimit.
  bool hung() const;
  // The actors that have held a shared worker for kLimit. Other workers may still run.
  std::vector<std::string> BlockedActors() const;
  std::vector<std::string> HungDispatchers() const;

 private:
  mutable Mutex mutex_;
  // The other times are readings of this one.
  Duration clock_ TROUPE_GUARDED_BY(mutex_);
  Duration progress_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Duration> dispatchers_ TROUPE_GUARDED_BY(mutex_);
  // At most one for each worker, the oldest first.
  std::vector<std::pair<std::string, Duration>> stalls_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_HEALTH_WORKER_WATCHDOG_H_
