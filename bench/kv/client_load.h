// Load through the client library, as a program in C++ makes it.
#ifndef TROUPE_BENCH_KV_CLIENT_LOAD_H_
#define TROUPE_BENCH_KV_CLIENT_LOAD_H_

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "bench/harness/bench_keys.h"
#include "bench/harness/load_result.h"
#include "clients/cpp/client_options.h"

namespace troupe {

enum class ClientCall {
  kGet,
  kSet,
  kWriteBatch,  // kBatch random keys, each written for itself
  kMostlyGet,   // 95 of 100 are gets, and few keys are asked for most of the time (YCSB B): of a million keys
  kList,        // 20 keys with a common prefix, of a million
  kListTag,     // the same, where the prefix has a complete {tag}
  kSwap,        // a transaction that compares the version of the caller's own key, and writes it
};

// Makes calls in a closed loop: each caller begins its next call when its last one is answered.
//   Threads: the caller's, and the one that the library has. All callbacks run there.
class ClientLoad {
 public:
  static constexpr int kBatch = 100;

  // `stop` must outlive it.
  ClientLoad(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
             const ClientOptions& options = {});
  ~ClientLoad();

  // Writes the keys that kGet reads.
  absl::Status FillKeys();
  // kMostlyGet and kList need kMillionKeys, and kListTag needs kTaggedKeys.
  absl::Status Fill(const BenchKeys& keys);

  LoadResult Run(ClientCall call, int callers, absl::Duration duration);
  // The same, until EndRun.
  void BeginRun(ClientCall call, int callers);
  LoadResult EndRun();

  // Sets the key, and returns when that is done.
  absl::Status Set(const std::string& key);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_CLIENT_LOAD_H_
