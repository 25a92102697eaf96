// Load through plain gRPC stubs, with unary calls.
#ifndef TROUPE_BENCH_KV_LOAD_GENERATOR_H_
#define TROUPE_BENCH_KV_LOAD_GENERATOR_H_

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/call_loop.h"
#include "bench/harness/cluster.h"
#include "bench/kv/bench_keys.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/internal/v1/peer.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {

// Makes calls to the nodes of a cluster in a ClosedLoop.
//   Threads:  one, the caller's, with one completion queue and a connection to each node, so that beside nodes on the
//             same machine it costs as little as a gRPC client can.
//   Keys:     100,000 of 16 bytes, drawn evenly; values of 100 bytes that do not compress.
class LoadGenerator {
 public:
  // `stop` must outlive the generator. `options` must have passed CheckClientOptions. `shards` is for NewSwappedKeys.
  LoadGenerator(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                const ClientOptions& options = {}, int shards = 0);

  // Returns the first node's process id on its own machine. Fails with kUnavailable if a node does not answer in 5 s.
  absl::StatusOr<int> Connect();

  // Sets every key once.
  LoadResult SetAllKeys();

  // `kind` is kEcho, a get or set of kPlainKeys, or a swap. Calls go to each node in turn, or to the leader of their
  // first key in `leaders`.
  LoadResult Run(CallKind kind, int callers, absl::Duration duration, const TroupeCluster* leaders = nullptr);

 private:
  struct Node {
    std::string endpoint;
    std::shared_ptr<grpc::Channel> channel;
    std::unique_ptr<kv::v1::KvService::Stub> kv = kv::v1::KvService::NewStub(channel);
    std::unique_ptr<internal::v1::PeerService::Stub> peer = internal::v1::PeerService::NewStub(channel);
  };

  Node& NodeFor(const std::string& key, const TroupeCluster* leaders) {
    return nodes_[leaders != nullptr ? leaders->LeaderOf(key) : next_node_++ % nodes_.size()];
  }
  auto BeginSet(const std::string& key, const TroupeCluster* leaders, NextCall call) {
    set_.set_key(key);
    *set_.mutable_value() = DrawValue(random_);
    return NodeFor(key, leaders).kv->AsyncSet(call.context, set_, call.queue);
  }
  LoadResult Swap(CallKind kind, int callers, absl::Duration duration, const TroupeCluster* leaders);
  LoadResult BatchGet(bool atomic, int callers, absl::Duration duration, const TroupeCluster* leaders);
  LoadResult SetWithSnapshots(int callers, absl::Duration duration, const TroupeCluster* leaders);
  // Blocks, and may run in a second thread.
  absl::Status ScanSnapshot(const std::string& prefix) const;

  const std::atomic<bool>& stop_;
  const int shards_;
  ChannelFactory channels_;
  std::vector<Node> nodes_;
  size_t next_node_ = 0;
  std::vector<std::string> keys_;
  Random random_{1};
  // One request for all callers: gRPC has encoded it before the call returns.
  kv::v1::GetRequest get_;
  kv::v1::SetRequest set_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_LOAD_GENERATOR_H_
