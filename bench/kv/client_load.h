// Load through the client library, as a program in C++ makes it.
#ifndef TROUPE_BENCH_KV_CLIENT_LOAD_H_
#define TROUPE_BENCH_KV_CLIENT_LOAD_H_

#include <atomic>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "bench/harness/load_result.h"
#include "bench/kv/bench_keys.h"
#include "clients/cpp/client.h"

namespace troupe {

// Writes write_of(0) to write_of(count - 1), in batches of `per_batch`, of which `in_flight` are sent at a time.
struct BulkWrite {
  absl::Status Run(Client& client, const std::atomic<bool>& stop) const;

  size_t count;
  size_t per_batch;
  size_t in_flight;
  std::function<KvApi::Write(size_t)> write_of;
};

// Makes and times the calls of one run at a time. In a closed loop, each caller begins its next call when its last one
// is answered.
//   Threads: the caller's, and the one that the library has. All callbacks run there.
class ClientLoad {
 public:
  // The callback for the result of a call.
  struct TimedCall {
    void End(const absl::Status& status) const { load->End(*this, status); }
    void operator()(const auto& result) const { End(result.status()); }

    ClientLoad* load;
    SteadyTime began;
    size_t caller = 0;
  };
  // Begins one call with client(). Both threads may run it at once.
  using BeginCall = std::function<void(TimedCall)>;

  // `stop` must outlive it. `shards` is for NewSwappedKeys.
  ClientLoad(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
             const ClientOptions& options = {}, int shards = 0)
      : stop_(stop), shards_(shards), client_(endpoints, options) {}

  Client& client() { return client_; }

  absl::Status Fill(const BenchKeys& keys);

  // Any kind but kEcho, kBatchGet, kAtomicGet and kSetWithSnapshots. Listings have one caller. `keys` are those of
  // kGet, kSet, kWriteBatch and kListOfKeys.
  LoadResult Run(CallKind call, int callers, absl::Duration duration, const BenchKeys& keys = kPlainKeys);
  // The same without listings, until EndRun.
  void BeginRun(CallKind call, int callers, const BenchKeys& keys = kPlainKeys);
  LoadResult EndRun();

  LoadResult RunClosedLoop(BeginCall begin, int callers, absl::Duration duration);
  // Begins calls on schedule, whether or not earlier ones are answered, until `duration` has passed or `done` is set.
  // Latency counts from the scheduled time, so a stall delays every call that falls into it.
  LoadResult RunOpenLoop(BeginCall begin, double per_second, absl::Duration duration, const std::atomic<bool>& done);

  // Sets the key, and returns when that is done.
  absl::Status Set(const std::string& key);

 private:
  std::string Value(size_t bytes = kSmallValueBytes) { return std::string(DrawValue(random_, bytes)); }
  BeginCall CallsOf(CallKind kind, int callers, const BenchKeys& keys);
  void Swap(SwappedKeys& keys, TimedCall end);
  void Send(CallKind kind, const BenchKeys& keys, TimedCall end);
  // An open loop has no callers.
  void Start(BeginCall begin, int callers);
  void End(TimedCall call, const absl::Status& status);

  const std::atomic<bool>& stop_;
  const int shards_;
  Mutex mutex_;
  CondVar ended_;
  Random random_{1};
  BeginCall begin_;  // changes only between runs
  bool repeating_ TROUPE_GUARDED_BY(mutex_) = false;
  int under_way_ TROUPE_GUARDED_BY(mutex_) = 0;
  SteadyTime begun_ TROUPE_GUARDED_BY(mutex_), last_ TROUPE_GUARDED_BY(mutex_);
  LoadResult result_ TROUPE_GUARDED_BY(mutex_);
  Client client_;  // the last member: its callbacks use the others
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_CLIENT_LOAD_H_
