#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <functional>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace troupe {

// Makes the blocking calls `call(0)` to `call(count - 1)`, several at a time. After an error, it starts no more.
inline absl::Status CallInParallel(size_t count, const std::function<absl::Status(size_t)>& call, size_t at_once = 8) {
  std::atomic<size_t> next = 0;
  std::vector<absl::Status> results(std::min(count, at_once));
  {
    std::vector<std::jthread> threads;
    threads.reserve(results.size());
    for (absl::Status& result : results) {
      threads.emplace_back([&] {
        for (size_t i = next++; i < count; i = next++) {
          result = call(i);
          if (!result.ok()) next = count;
        }
      });
    }
  }
  absl::Status status;
  for (const absl::Status& result : results) status.Update(result);
  return status;
}

// How many calls to make at once. It grows while they are quick, which hides the distance to the cluster, and shrinks
// when they are slow, since more of them would then only queue up and time out.
class CallWindow {
 public:
  size_t size() const { return size_; }

  // As CallInParallel. `count` is at most size().
  absl::Status Run(size_t count, const std::function<absl::Status(size_t)>& call) {
    const absl::Time began = absl::Now();
    absl::Status status = CallInParallel(count, call, size_);
    size_ = std::clamp<size_t>(absl::Now() - began < kQuick ? 2 * size_ : size_ / 2, 1, kMaxSize);
    return status;
  }

 private:
  static constexpr size_t kMaxSize = 16;
  static constexpr absl::Duration kQuick = absl::Seconds(1);

  size_t size_ = 1;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_
