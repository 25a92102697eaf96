// Runs a receiver and a sender of one actor runtime as two processes on loopback.
//
// A peer's receiver prints "address ADDRESS". A sender runs each workload, after a quarter of its length as a warm-up,
// and prints one line "RESULT VALUE" for each result. It exits with an error if a message is lost or changed.
//
//   workload  results                      the sender
//   tell      tell.per_s                   asks for the receiver's count after every 1,000 tells, and keeps at most 8
//                                          such batches unacknowledged
//   ask_64    ask_64.per_s                 has 64 callers, each of which asks in a loop
//   ask_1     ask_1.p50_us, ask_1.p99_us   has one such caller
//   stall     stall.mib                    prints "stop_receiver", then tells without flow control (Troupe only)
#ifndef TROUPE_BENCH_ACTORS_REMOTE_PAIR_H_
#define TROUPE_BENCH_ACTORS_REMOTE_PAIR_H_

#include <atomic>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe::bench {

// Troupe, or a peer in one of its configurations.
struct RemoteSystem {
  std::string name;     // "troupe", or one of RemotePeerNames()
  std::string version;  // such as "Erlang/OTP 25.2.3"
  int threads = 0;      // per process
  std::vector<std::string> command;
  std::string transport = {};  // only for Troupe
};

// `transport` is a value of --peer-transport.
RemoteSystem TroupeRemoteSystem(const std::string& transport);

std::vector<std::string> RemotePeerNames();

// The peers for which ./run bench has left a file NAME_remote.version in `directory`, each with one thread and with
// one per core.
std::vector<RemoteSystem> RemotePeersIn(const std::string& directory);

// Starts a new pair, runs the workloads that yield `results` for `seconds` each, and returns the values by name.
// Returns kCancelled once `stop` is set. Both processes have ended on return; after a failure their logs stay.
absl::StatusOr<std::map<std::string, double>> RunRemotePair(const RemoteSystem& system,
                                                            const std::vector<std::string>& results, double seconds,
                                                            const std::atomic<bool>& stop);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_REMOTE_PAIR_H_
