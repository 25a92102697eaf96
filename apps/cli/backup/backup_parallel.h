#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <functional>
#include <thread>
#include <vector>

#include "absl/status/status.h"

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

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_PARALLEL_H_
