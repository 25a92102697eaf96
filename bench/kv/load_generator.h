#ifndef TROUPE_BENCH_KV_LOAD_GENERATOR_H_
#define TROUPE_BENCH_KV_LOAD_GENERATOR_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/load_result.h"
#include "clients/cpp/client_options.h"

namespace troupe {

enum class CallKind {
  kEcho,  // PeerService.Identify, the least work that a call to a node can be
  kGet,
  kSet,
  kMostlyGet,  // 95 of 100 are gets
  kList,       // 20 keys with a common prefix; for other stores only
  kListTag,    // the same, where the prefix has a complete {tag}
  kSwap,       // a transaction that compares the version of the caller's own key, and writes it
};

// The node to which a call goes, if there are several.
enum class Route {
  kAnyNode,  // one after the other
  kLeader,   // that which leads the key's shard, as FindLeaders has found
};

// Makes calls to the nodes of a cluster in a closed loop: each of `callers` begins its next call when its last one is
// answered.
//   Threads:  one, the caller's, with one completion queue and a connection to each node, so that beside nodes on the
//             same machine it costs as little as a gRPC client can.
//   Keys:     100,000 of 16 bytes, drawn evenly; values of 100 bytes that do not compress.
//   Limits:   a run ends early once `stop` is set, or when the node answers nothing for 10 s; calls under way have then
//             failed.
class LoadGenerator {
 public:
  // `stop` must outlive the generator. `options` must have passed CheckClientOptions.
  LoadGenerator(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                const ClientOptions& options = {});
  ~LoadGenerator();

  // Returns the first node's process id on its own machine. Fails with kUnavailable if a node does not answer within
  // `timeout`.
  absl::StatusOr<int> Connect(absl::Duration timeout);

  // How many nodes may fail, as the last node says; none if it does not answer.
  std::optional<int> NodesMayFail();
  // The problems in the last node's status, in one line.
  std::string Problems();
  // Returns how many nodes lead shards.
  size_t FindLeaders();

  // The node that led the key's shard when FindLeaders ran.
  size_t LeaderOf(const std::string& key) const;
  // A key that the node led when FindLeaders ran.
  std::string KeyLedBy(size_t leader) const;

  // Sets every key once.
  LoadResult SetAllKeys();

  LoadResult Run(CallKind kind, int callers, absl::Duration duration, Route route = Route::kAnyNode);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_LOAD_GENERATOR_H_
