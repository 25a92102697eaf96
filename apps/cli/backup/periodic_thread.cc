#include "apps/cli/backup/periodic_thread.h"

#include <utility>

#include "actor/base/mutex.h"

namespace troupe {

std::jthread StartPeriodicThread(std::chrono::seconds interval, std::function<void(const std::stop_token&)> work) {
  return std::jthread([interval, work = std::move(work)](const std::stop_token& stop) {
    Mutex mutex;
    CondVar stopped;
    const std::stop_callback wake(stop, [&] {
      const MutexLock lock(mutex);
      stopped.NotifyAll();
    });
    const MutexLock lock(mutex);
    while (!stopped.WaitFor(mutex, interval, [&] { return stop.stop_requested(); })) {
      const MutexUnlock unlock(mutex);
      work(stop);
    }
  });
}

}  // namespace troupe
