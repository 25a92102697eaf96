// Gets and sets through the client library that remember what every key must hold.
#ifndef TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_
#define TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "bench/harness/load_result.h"
#include "clients/cpp/client.h"

namespace troupe {

// Half of the requests are gets and half are sets, of random keys. Values are incompressible, and differ with each
// write. The methods block, and only one may run at a time.
class CheckedLoad {
 public:
  // `stop` must outlive the load.
  CheckedLoad(std::vector<std::string> endpoints, size_t keys, size_t value_bytes, const std::atomic<bool>& stop)
      : key_count_(keys), value_bytes_(value_bytes), stop_(stop), keys_(keys), client_(std::move(endpoints)) {}

  // Creates all keys. Must be called first.
  absl::Status Fill();
  // Keeps `callers` requests in flight.
  LoadResult RunClosedLoop(int callers, absl::Duration duration);
  // Sends requests on schedule, whether or not earlier ones are answered, until `duration` has passed or `done` is set.
  // Latency counts from the scheduled time, so a stall delays every request that falls into it.
  LoadResult RunOpenLoop(double per_second, absl::Duration duration, const std::atomic<bool>& done);
  // Reads all keys, and counts those that are missing or lack their last acknowledged write.
  absl::StatusOr<uint64_t> CountWrongKeys();

 private:
  struct KeyHistory {
    uint32_t acknowledged = 0;  // the number of the last write; Fill's is 0
    // Whether the next write is in flight or has failed. The key is then only read, so that writes never overlap.
    bool unsettled = false;
  };

  std::string ValueOf(size_t key, uint32_t write) const;
  void Send(SteadyTime scheduled, bool repeat);
  void Complete(SteadyTime scheduled, const absl::Status& status, bool repeat);
  LoadResult AwaitResult(SteadyTime start);

  const size_t key_count_;
  const size_t value_bytes_;
  const std::atomic<bool>& stop_;
  std::atomic<bool> repeating_ = false;
  Mutex mutex_;
  CondVar idle_;
  Random random_ TROUPE_GUARDED_BY(mutex_){1};
  std::vector<KeyHistory> keys_ TROUPE_GUARDED_BY(mutex_);
  int in_flight_ TROUPE_GUARDED_BY(mutex_) = 0;
  LoadResult result_ TROUPE_GUARDED_BY(mutex_);
  Client client_;  // last, because its callbacks use the other members
};

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_CHECKED_LOAD_H_
