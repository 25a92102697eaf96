// Watchers on a cluster of Troupe or etcd: ones that get events, resumed ones, and idle ones.
#ifndef TROUPE_BENCH_KV_WATCH_LOAD_H_
#define TROUPE_BENCH_KV_WATCH_LOAD_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/load_result.h"
#include "bench/kv/store.h"

namespace troupe {

struct DeliveryLoad {
  // They all watch the same prefix, and are spread over the nodes from `first_node` on.
  size_t watchers = 1;
  size_t first_node = 0;
  // Each writes new keys with that prefix in a closed loop, to the key's leader.
  size_t writers = 1;
  // The writers wait while the watchers are this many writes behind on average.
  size_t backlog = 1;
};

// The backlog lets both stores put many events into one message.
inline constexpr DeliveryLoad kFanOut = {.watchers = 1000, .writers = 64, .backlog = 1000};

// Writes for `duration`, and waits for the remaining events. Each event is one operation of the result, timed from when
// its write was sent. Fails if an event is missing or repeated.
absl::StatusOr<LoadResult> DeliverEvents(ComparedStore& cluster, const DeliveryLoad& load, absl::Duration duration,
                                         const std::atomic<bool>& stop);

// Starts a watcher of etcd's API for each key, from the first revision, and waits until each has had its key's only
// event. Returns the CPU seconds that this took on all nodes.
absl::StatusOr<double> ResumeWatchers(ComparedStore& cluster, const BenchKeys& keys, const std::atomic<bool>& stop);

class WatcherGroup;

// Watchers of one prefix each, under which nothing is written. A thread reads their progress messages.
class IdleWatchers {
 public:
  // `stop` must outlive it.
  explicit IdleWatchers(const std::atomic<bool>& stop);
  ~IdleWatchers();

  // Returns when all are established. Call it once.
  absl::Status Open(ComparedStore& cluster, size_t watchers);
  // Fails if one of them has ended or got an event.
  absl::Status Close();

 private:
  std::unique_ptr<WatcherGroup> group_;
  std::atomic<bool> closing_ = false;
  absl::Status outcome_;  // the thread's, until it is joined
  std::thread reader_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_WATCH_LOAD_H_
