// Turns SIGTERM and Ctrl-C into a graceful stop.
#ifndef TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_
#define TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_

#include <atomic>
#include <csignal>
#include <functional>
#include <future>

namespace troupe {

// One thread waits for the signals, and all others block them.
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

 private:
  StopSignal() = default;
  [[noreturn]] void Listen(sigset_t waited, const std::function<void()>& on_hangup);

  sigset_t stop_signals_{};
  std::atomic<bool> deferred_{false};
  std::promise<const char*> arrived_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_STOP_SIGNAL_H_
