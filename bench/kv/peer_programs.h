// Finds the other stores that the cluster benchmark compares with, and asks them for their versions.
#ifndef TROUPE_BENCH_KV_PEER_PROGRAMS_H_
#define TROUPE_BENCH_KV_PEER_PROGRAMS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

struct PeerProgram {
  std::string name;  // "etcd" or "redis"
  std::string path;
  std::string version;  // such as "3.7.4"
};

// Returns the etcd at the path `etcd`, or Debian's if that is empty, and Debian's Redis. A peer that is not installed
// is left out. It fails if a program prints no version: with kInvalidArgument if that is `etcd`. `directory` takes
// their stderr.
absl::StatusOr<std::vector<PeerProgram>> FindPeerPrograms(const std::string& etcd, const std::string& directory);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_PEER_PROGRAMS_H_
