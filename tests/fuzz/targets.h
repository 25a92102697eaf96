// Fuzz targets for the code that reads bytes from clients, peers and imported files.
//
// Read next: cluster_run.h, which supplies the seeds of the peer protocols, and fuzz_main.cc, which runs libFuzzer.
#ifndef TROUPE_TESTS_FUZZ_TARGETS_H_
#define TROUPE_TESTS_FUZZ_TARGETS_H_

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

namespace troupe::fuzz {

struct Target {
  std::string name;
  // Returns whether the input passed the first checks of the code under test, as every seed must. Crashes on a fault.
  std::function<bool(const std::string& input)> run;
  std::function<std::vector<std::string>()> seeds;
  // Whether inputs hold a protobuf message, and how many bytes of the target's own precede it.
  bool protobuf = true;
  size_t header_bytes = 0;
};

// The gRPC server, on the bytes of one connection.
Target RpcTarget();
// The reader of etcd's database files.
Target EtcdSnapshotTarget();
// Decoders and pure state machines on their own: thousands of inputs a second.
std::vector<Target> DecoderTargets();
// Simulated nodes that get one fuzzed frame: slower, but the frame reaches all the code behind the decoder.
std::vector<Target> ClusterTargets();

inline std::vector<Target> AllTargets() {
  std::vector<Target> targets = {EtcdSnapshotTarget(), RpcTarget()};
  for (const std::vector<Target>& more : {DecoderTargets(), ClusterTargets()}) {
    targets.insert(targets.end(), more.begin(), more.end());
  }
  return targets;
}

}  // namespace troupe::fuzz

#endif  // TROUPE_TESTS_FUZZ_TARGETS_H_
