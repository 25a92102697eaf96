// One connection to a node of Troupe or etcd. It makes the same calls in either protocol, with plain gRPC stubs.
#ifndef TROUPE_BENCH_KV_STORE_CONNECTION_H_
#define TROUPE_BENCH_KV_STORE_CONNECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "bench/harness/call_loop.h"

namespace troupe {

// The end of the range of etcd's keys that begin with `prefix`, for keys of printable ASCII.
inline std::string EtcdRangeEnd(const std::string& prefix) { return prefix + "\x7f"; }

// The watchers of one connection.
struct ConnectionWatchers {
  // One for each watcher.
  std::vector<std::string> prefixes;
  // Only in etcd's API; 0 for the next change.
  int64_t start_revision = 0;
  // Takes the key of each event, and the watcher's index in `prefixes`.
  std::function<void(size_t watcher, const std::string& key)> on_event;
  // The number of watchers that the store has confirmed.
  size_t established = 0;
};

// It must outlive the loops that run its calls. An asynchronous call that fails, or a watch that ends, fails its loop.
class StoreConnection {
 public:
  virtual ~StoreConnection() = default;

  // A linearizable read, which blocks for at most 5 s. A missing key is an error.
  virtual absl::Status Get(const std::string& key) = 0;
  virtual void BeginSet(CallLoop& loop, const std::string& key, std::string_view value, std::function<void()> done) = 0;
  // Establishes the watchers one after the other, of which there must be at least one. Troupe has a stream for each,
  // and etcd one for all, as its own client does. `watchers` must outlive the loop.
  virtual void BeginWatches(CallLoop& loop, ConnectionWatchers& watchers) = 0;
};

std::unique_ptr<StoreConnection> ConnectToTroupe(const std::string& endpoint);
std::unique_ptr<StoreConnection> ConnectToEtcd(const std::string& endpoint);

// A connection of its own to a server of etcd's API. The channels of Troupe's client will not do: they ping every
// second while idle, and etcd closes a connection that pings more often than every 5 s.
std::shared_ptr<grpc::Channel> NewEtcdChannel(const std::string& endpoint);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_STORE_CONNECTION_H_
