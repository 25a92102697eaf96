// Turns SIGTERM and Ctrl-C into a graceful stop, and tells whether the data directory was deleted after that signal.
//
// `kill $pid; rm -rf n1` asks for the directory's removal, whereas a node rewrites what is deleted before its stop. On
// a busy machine, both commands may have finished before the node runs again, so the node cannot see their order by
// looking. Instead, the signals and the deletions go to one epoll instance, which lists events in the order in which
// they have occurred.
#ifndef TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_
#define TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_

#include <atomic>
#include <csignal>
#include <functional>
#include <future>
#include <string>

#include "actor/base/mutex.h"
#include "server/runtime/stop_progress.h"
#include "support/file.h"

namespace troupe {

// All threads block the signals, and one waits for their descriptor.
class StopSignal {
 public:
  // Must be called once, before any thread starts. `on_hangup` is called for each SIGHUP, which does not stop the node.
  // SIGPIPE is ignored from now on.
  static StopSignal& Install(std::function<void()> on_hangup);

  // From now on a signal makes Await return. Until then it ends the process at once: nothing is served yet, and the
  // disk may hang.
  void Defer() { deferred_ = true; }
  // Returns the signal's name, and calls `tick` once a second until then. A second signal ends the process at once.
  // Returns null if `tick` returns false first.
  const char* Await(const std::function<bool()>& tick);

  // Call it again if the directory may have been created anew. If the system has no inotify instance to spare,
  // deletions go unnoticed, and the node rewrites its files as if it were running. May block; for one thread.
  void WatchDeletionsIn(const std::string& directory);
  // Includes all events that have occurred before the call. May be called on any thread.
  StopProgress Progress();

 private:
  explicit StopSignal(std::function<void()> on_hangup);
  [[noreturn]] void Listen();
  void ReadSignals() TROUPE_REQUIRES(mutex_);
  void ReadDeletions() TROUPE_REQUIRES(mutex_);

  const std::function<void()> on_hangup_;
  const file::Descriptor signals_;
  const file::Descriptor deletions_;
  const file::Descriptor events_;  // the epoll instance of these two
  std::atomic<bool> deferred_{false};
  std::promise<const char*> arrived_;
  bool warned_of_limit_ = false;
  Mutex mutex_;
  StopProgress progress_ TROUPE_GUARDED_BY(mutex_) = StopProgress::kRunning;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_
