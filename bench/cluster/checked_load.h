// A workload for ClientLoad, of gets and sets that remember what every key must hold.
#ifndef TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_
#define TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "bench/kv/client_load.h"

namespace troupe {

// Half of the requests are gets and half are sets, of random keys. Values are incompressible, and differ with each
// write. The methods block, and only one may run at a time.
class CheckedLoad {
 public:
  // `stop` must outlive the load.
  CheckedLoad(const std::vector<std::string>& endpoints, size_t keys, size_t value_bytes, const std::atomic<bool>& stop)
      : key_count_(keys), value_bytes_(value_bytes), stop_(stop), keys_(keys), load_(endpoints, stop) {}

  // Creates all keys. Must be called first.
  absl::Status Fill();
  LoadResult RunClosedLoop(int callers, absl::Duration duration) {
    return load_.RunClosedLoop(std::bind_front(&CheckedLoad::Send, this), callers, duration);
  }
  LoadResult RunOpenLoop(double per_second, absl::Duration duration, const std::atomic<bool>& done) {
    return load_.RunOpenLoop(std::bind_front(&CheckedLoad::Send, this), per_second, duration, done);
  }
  // Reads all keys, and counts those that are missing or lack their last acknowledged write.
  absl::StatusOr<uint64_t> CountWrongKeys();

 private:
  struct KeyHistory {
    uint32_t acknowledged = 0;  // the number of the last write; Fill's is 0
    // Whether the next write is in flight or has failed. The key is then only read, so that writes never overlap.
    bool unsettled = false;
  };

  std::string ValueOf(size_t key, uint32_t write) const;
  void Send(ClientLoad::TimedCall end);

  const size_t key_count_;
  const size_t value_bytes_;
  const std::atomic<bool>& stop_;
  Mutex mutex_;
  Random random_ TROUPE_GUARDED_BY(mutex_){1};
  std::vector<KeyHistory> keys_ TROUPE_GUARDED_BY(mutex_);
  ClientLoad load_;  // last, because its callbacks use the other members
};

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_
