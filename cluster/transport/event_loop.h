// One thread that waits for sockets and for times, and calls those that are concerned.
#ifndef TROUPE_CLUSTER_TRANSPORT_EVENT_LOOP_H_
#define TROUPE_CLUSTER_TRANSPORT_EVENT_LOOP_H_

#include <map>
#include <memory>
#include <thread>
#include <unordered_map>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

// All callbacks come on the loop's thread, with no lock held, and must be short. The sockets that are ready together
// share one OutsideBatch.
class EventLoop {
 public:
  using Task = absl::AnyInvocable<void()>;

  class Watcher {
   public:
    virtual ~Watcher() = default;
    // Something can be read, or the connection has ended or failed; something can be written. Either may be untrue.
    virtual void OnReady(bool readable, bool writable) = 0;
    // The process has stood still, as it does when it is frozen. What can be read now may be old.
    virtual void OnStandstill() {}
  };

  // The clock of PostAfter, for whoever works on a loop's thread.
  static Instant Now();

  // The thread always runs again within seconds. If it has not for so long, the process was frozen.
  static constexpr Duration kStandstill = absl::Seconds(20);

  explicit EventLoop(Duration standstill = kStandstill);
  // Also names the thread, for profilers and metrics. `name` is a literal of at most 15 bytes.
  explicit EventLoop(const char* name);
  // Stops the loop.
  ~EventLoop();

  // These may be called on any thread. Tasks that have not run when the loop stops never do.
  void Post(Task task);
  void PostAfter(Duration delay, Task task);
  // Tells the socket's watcher once when the socket can be written to.
  void AwaitWritable(int fd);

  // Whether this is the thread of a loop. If so, the task runs there when the events are handled that have come
  // together.
  static bool AtEndOfRound(Task task);

  // These may be called on the loop's thread alone. The loop keeps the watcher until Unwatch, which must come before
  // the socket is closed.
  void Watch(int fd, std::shared_ptr<Watcher> watcher);
  void Unwatch(int fd);
  // Whether the process has stood still since the events came that are being handled.
  bool StoodStill() const { return Now() - round_began_ > standstill_; }

  // Ends the thread. Must not be called on it.
  void Stop();

 private:
  void Run();
  void BeginRound();
  void EndRound();
  // Runs the tasks that are due, and tells how long to wait for the next, as epoll takes it. Returns false at the end.
  bool RunTasks(int& wait_ms);
  void Wake() const;

  const int epoll_;
  const int wake_;
  const Duration standstill_;
  // Only the loop's thread touches these three.
  Instant round_began_;
  std::unordered_map<int, std::shared_ptr<Watcher>> watchers_;
  std::vector<Task> end_of_round_;

  Mutex mutex_;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  std::vector<Task> tasks_ TROUPE_GUARDED_BY(mutex_);
  std::multimap<Instant, Task> later_ TROUPE_GUARDED_BY(mutex_);
  std::thread thread_;  // the last member, since it uses the others
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_EVENT_LOOP_H_
