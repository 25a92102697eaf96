#include "bench/actors/actors_peers.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <set>
#include <sstream>
#include <thread>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe::bench {

std::vector<std::string> PeerNames() { return {"actix", "caf", "erlang", "pekko", "protoactor"}; }

std::vector<Peer> PeersIn(const std::string& directory) {
  const int cores = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  std::vector<Peer> peers;
  for (const std::string& name : PeerNames()) {
    std::ifstream file(absl::StrCat(directory, "/", name, ".version"));
    Peer peer{.name = name,
              .programs = {"idle", "ping_pong", "ring", "counting_1", "counting_8", "counting_8_unbounded",
                           "spawn_stop", "ask"}};
    if (!std::getline(file, peer.version)) continue;
    // In Erlang nobody can ask from outside: all code runs in processes.
    const bool erlang = name == "erlang";
    if (!erlang) peer.programs.insert(peer.programs.end(), {"ask_outside", "ask_outside_sparse"});
    if (erlang) peer.programs.emplace_back("restart_tree");
    for (const int threads : std::set<int>{1, cores}) {
      peer.threads = threads;
      peer.command = erlang ? absl::StrCat("erl +S ", threads, " -noshell -pa '", directory, "' -run troupe_peer main")
                            : absl::StrCat("'", directory, "/", name, "_peer' ", threads);
      peers.push_back(peer);
    }
  }
  return peers;
}

absl::StatusOr<std::map<std::string, double>> RunPeer(const Peer& peer, const std::vector<std::string>& programs,
                                                      double seconds) {
  // Besides the time that it is given, a program may have to warm up: those on the JVM do so for 3 s each.
  const double most_seconds = 60 + static_cast<double>(programs.size()) * (5 + 2 * seconds);
  const std::string command =
      absl::StrCat("ERL_CRASH_DUMP_SECONDS=0 timeout --foreground ", most_seconds, " ", peer.command, " ", seconds, " ",
                   absl::StrJoin(programs, " "), " </dev/null");
  FILE* pipe = popen(command.c_str(), "r");
  if (pipe == nullptr) return absl::InternalError(absl::StrCat(peer.name, ": could not be started"));
  std::string output;
  char buffer[4096];
  for (size_t read = 0; (read = fread(buffer, 1, sizeof(buffer), pipe)) > 0;) output.append(buffer, read);
  const int status = pclose(pipe);
  if (status != 0) return absl::InternalError(absl::StrCat(peer.name, ": ended with status ", status, ": ", command));
  std::map<std::string, double> figures;
  std::istringstream lines(output);
  std::string program;
  double figure = 0;
  while (lines >> program >> figure) figures[program] = figure;
  for (const std::string& wanted : programs) {
    if (figures.count(wanted) == 0) return absl::InternalError(absl::StrCat(peer.name, ": no figure of ", wanted));
  }
  return figures;
}

}  // namespace troupe::bench
