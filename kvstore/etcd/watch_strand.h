// Runs the work of all watches in one actor, in order. Unlike a mailbox, it may be used after the actor system is gone,
// as sessions and sinks do, and then drops the work. Its users bound what they post.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_STRAND_H_
#define TROUPE_KVSTORE_ETCD_WATCH_STRAND_H_

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/actor.h"
#include "actor/base/mutex.h"

namespace troupe::etcd {

// Thread-safe.
class WatchStrand : public std::enable_shared_from_this<WatchStrand> {
 public:
  using Work = absl::AnyInvocable<void()>;

  // Spawns the actor, unless that has been done.
  void Start(ActorSystem& system);
  void Post(Work work);

  // A callback for any thread, which posts `work` with its arguments. That runs only if `guard` still exists.
  template <typename F>
  auto Bind(std::weak_ptr<void> guard, F work) {
    return [self = shared_from_this(), guard = std::move(guard), work](auto... arguments) {
      self->Post([guard, work, ... arguments = std::move(arguments)] {
        if (const std::shared_ptr<void> alive = guard.lock()) work(arguments...);
      });
    };
  }

 private:
  friend class EtcdWatchRunner;

  // `wake` is called under the lock, when work arrives for an empty queue. Null drops all work.
  void SetWake(std::function<void()> wake);
  std::vector<Work> Take();

  Mutex mutex_;
  bool started_ TROUPE_GUARDED_BY(mutex_) = false;
  std::function<void()> wake_ TROUPE_GUARDED_BY(mutex_) = [] {};
  std::vector<Work> queue_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_STRAND_H_
