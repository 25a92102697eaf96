// Load through the client library, as a program in C++ makes it.
#ifndef TROUPE_BENCH_KV_CLIENT_LOAD_H_
#define TROUPE_BENCH_KV_CLIENT_LOAD_H_

#include <atomic>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "bench/harness/load_result.h"
#include "bench/kv/bench_keys.h"
#include "clients/cpp/client.h"

namespace troupe {

// Makes calls in a closed loop: each caller begins its next call when its last one is answered.
//   Threads: the caller's, and the one that the library has. All callbacks run there.
class ClientLoad {
 public:
  // `stop` must outlive it.
  ClientLoad(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
             const ClientOptions& options = {})
      : stop_(stop), client_(endpoints, options) {}

  absl::Status Fill(const BenchKeys& keys);

  // Any kind but kEcho, kBatchGet, kAtomicGet and kSetWithSnapshots. Listings have one caller. `keys` are those of
  // kGet, kSet and kWriteBatch.
  LoadResult Run(CallKind call, int callers, absl::Duration duration, const BenchKeys& keys = kPlainKeys);
  // The same without listings, until EndRun.
  void BeginRun(CallKind call, int callers, const BenchKeys& keys = kPlainKeys);
  LoadResult EndRun();

  // Sets the key, and returns when that is done.
  absl::Status Set(const std::string& key);

 private:
  std::string Value(size_t bytes = kSmallValueBytes) { return std::string(DrawValue(random_, bytes)); }
  std::string Key() TROUPE_REQUIRES(mutex_) { return keys_.Draw(random_); }
  void Swap(SwappedKeys keys);
  void Next();
  // Returns whether the caller makes another call.
  bool Finish(SteadyTime begin, const absl::Status& status);
  void End(SteadyTime begin, const absl::Status& status);

  const std::atomic<bool>& stop_;
  Mutex mutex_;
  CondVar ended_;
  Random random_{1};
  CallKind call_ TROUPE_GUARDED_BY(mutex_) = CallKind::kGet;
  BenchKeys keys_ TROUPE_GUARDED_BY(mutex_) = kPlainKeys;
  bool running_ TROUPE_GUARDED_BY(mutex_) = false;
  int under_way_ TROUPE_GUARDED_BY(mutex_) = 0;
  SteadyTime begun_ TROUPE_GUARDED_BY(mutex_), last_ TROUPE_GUARDED_BY(mutex_);
  LoadResult result_ TROUPE_GUARDED_BY(mutex_);
  Client client_;  // the last member: its callbacks use the others
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_CLIENT_LOAD_H_
