#include "server/runtime/stop_signal.h"

#include <pthread.h>
#include <unistd.h>

#include <chrono>
#include <thread>
#include <tuple>
#include <utility>

namespace troupe {

StopSignal& StopSignal::Install(std::function<void()> on_hangup) {
  // Never destroyed, since its thread runs until the process ends.
  static StopSignal& stop = *new StopSignal;
  sigemptyset(&stop.stop_signals_);
  sigaddset(&stop.stop_signals_, SIGTERM);
  sigaddset(&stop.stop_signals_, SIGINT);
  sigset_t all = stop.stop_signals_;
  sigaddset(&all, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  std::ignore = signal(SIGPIPE, SIG_IGN);
  std::thread([all, on_hangup = std::move(on_hangup)] { stop.Listen(all, on_hangup); }).detach();
  return stop;
}

void StopSignal::Listen(sigset_t waited, const std::function<void()>& on_hangup) {
  for (;;) {
    int number = 0;
    sigwait(&waited, &number);
    if (number == SIGHUP) {
      on_hangup();
      continue;
    }
    if (!deferred_) _exit(0);
    arrived_.set_value(number == SIGTERM ? "SIGTERM" : "Ctrl-C");
    // The next one gets the default action.
    sigemptyset(&waited);
    sigaddset(&waited, SIGHUP);
  }
}

const char* StopSignal::Await(const std::function<bool()>& tick) {
  std::future<const char*> arrived = arrived_.get_future();
  while (arrived.wait_for(std::chrono::seconds(1)) != std::future_status::ready) {
    if (!tick()) return nullptr;
  }
  pthread_sigmask(SIG_UNBLOCK, &stop_signals_, nullptr);
  return arrived.get();
}

}  // namespace troupe
