// A worker for the durable type `job`, whose only method, `run`, waits for 100 ms. It uses HostService as an SDK does,
// but needs almost no CPU time, so that the results are those of the nodes.
#ifndef TROUPE_BENCH_ACTORS_JOB_WORKER_H_
#define TROUPE_BENCH_ACTORS_JOB_WORKER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe::bench {

inline constexpr absl::Duration kJobLength = absl::Milliseconds(100);

// When each job last started, on any worker. Thread-safe.
class JobLog {
 public:
  void Add(const std::string& actor, absl::Time start);
  // The number of different jobs.
  size_t size() const;
  // Ascending.
  std::vector<absl::Time> Starts() const;

 private:
  mutable Mutex mutex_;
  std::unordered_map<std::string, absl::Time> starts_ TROUPE_GUARDED_BY(mutex_);
};

class JobWorker {
 public:
  // Connects to endpoints[first], and to the next one whenever its stream ends. `log` must outlive the worker.
  JobWorker(std::vector<std::string> endpoints, size_t first, uint32_t concurrency, JobLog& log);
  ~JobWorker();

  uint32_t concurrency() const { return concurrency_; }
  bool connected() const { return connected_; }
  // Fails if a node has exceeded the concurrency, or sent a job again that it had committed.
  absl::Status Check() const;

 private:
  class Stream;

  const uint32_t concurrency_;
  JobLog& log_;
  std::atomic<bool> connected_ = false, stopping_ = false;
  std::atomic<const char*> violation_ = nullptr;
  std::thread thread_;
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_JOB_WORKER_H_
