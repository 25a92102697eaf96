// Finds a read of a file that does not return. A read costs two atomic additions, and no look at a clock.
#ifndef TROUPE_KVSTORE_STORAGE_READ_WATCHDOG_H_
#define TROUPE_KVSTORE_STORAGE_READ_WATCHDOG_H_

#include <array>
#include <atomic>
#include <cstddef>

namespace troupe {

// Reads are counted in two generations. New ones join the current generation, and each Look checks whether the previous
// one has ended.
class ReadWatchdog {
 public:
  // Counts as a running read while it exists. For any thread.
  class Read {
   public:
    explicit Read(ReadWatchdog& watchdog) : running_(watchdog.running_[watchdog.current_]) { ++running_; }
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;
    ~Read() { --running_; }

   private:
    std::atomic<int>& running_;
  };

  // Returns how many earlier calls some read has outlasted. Calls are counted instead of time, so that a paused process
  // does not seem to hang. For one thread at a time.
  int Look() {
    const size_t previous = 1 - current_;
    if (running_[previous] > 0) return ++outlasted_looks_;
    current_ = previous;
    return outlasted_looks_ = 0;
  }

 private:
  std::array<std::atomic<int>, 2> running_ = {};
  std::atomic<size_t> current_ = 0;
  int outlasted_looks_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_READ_WATCHDOG_H_
