// Three masters of a Redis Cluster with a replica each. Each set is followed by WAIT 1, so it is answered when a second
// node has received it. That promises less than our sets and etcd's: a master that dies may still lose a write that was
// answered, and a get may miss a write that was answered elsewhere.
#ifndef TROUPE_BENCH_KV_REDIS_LOAD_H_
#define TROUPE_BENCH_KV_REDIS_LOAD_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "bench/kv/peer_load.h"

namespace troupe {

// Where Debian's package redis-server puts the program.
inline constexpr char kRedisProgram[] = "/usr/bin/redis-server";

// Starts the cluster, with its data in `directory`, and sets all keys.
absl::StatusOr<std::unique_ptr<PeerLoad>> StartRedis(const std::string& directory, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_REDIS_LOAD_H_
