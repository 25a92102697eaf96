#ifndef TROUPE_BENCH_ACTORS_ACTORS_PEERS_H_
#define TROUPE_BENCH_ACTORS_ACTORS_PEERS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe::bench {

// Another actor runtime, in one of its configurations. Its programs measure what ours measure, in the same units.
struct Peer {
  std::string name;     // one of PeerNames()
  std::string version;  // for people, such as "Actix 0.13.5 (rustc 1.95.0)"
  int threads = 1;      // on which its actors run
  // A shell command, to which the seconds and the programs are appended.
  std::string command;
  std::vector<std::string> programs;
};

// The names of all runtimes that there are programs for, whether they are installed or not.
std::vector<std::string> PeerNames();

// The peers whose programs are in the directory, where ./run bench leaves a file NAME.version for each. All have a
// configuration with a thread for each core and one with a single thread, since which is quicker depends on the
// program.
std::vector<Peer> PeersIn(const std::string& directory);

// Runs a peer's programs and returns their figures, by the peer's names for them. Returns an error if the peer failed,
// took far too long, or gave no figure for one of the programs.
absl::StatusOr<std::map<std::string, double>> RunPeer(const Peer& peer, const std::vector<std::string>& programs,
                                                      double seconds);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_ACTORS_PEERS_H_
