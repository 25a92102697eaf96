#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <list>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "bench/actors/virtual_benchmark.h"

namespace troupe::bench {
namespace {

constexpr char kShardingPeer[] = "pekko_sharding";
constexpr absl::Duration kOutputPatience = absl::Minutes(2);
// Three JVMs on few cores need a minute or more to compile, so the warm-up lasts until the rate stops rising.
constexpr absl::Duration kWarmUpRound = absl::Seconds(5);
constexpr int kMaxWarmUpRounds = 36;
constexpr int kSteadyRounds = 4;
constexpr double kWarmUpGain = 1.03;

// The rest of the next line that begins with `word` and a blank.
absl::StatusOr<std::string> ReadValue(NodeProcess& process, const std::string& word, absl::Time deadline,
                                      const std::atomic<bool>& stop) {
  while (true) {
    const absl::StatusOr<std::string> line = process.ReadLine(deadline, stop);
    if (!line.ok()) return line.status();
    if (line->starts_with(word + " ")) return line->substr(word.size() + 1);
  }
}

// Commands the callers in the three nodes of one system.
class NodeCallers {
 public:
  // The nodes are named `prefix` and 1, 2 or 3. `result` is the name of their rate.
  NodeCallers(const BenchRun& run, const ProcessCluster& nodes, std::string prefix, std::string result)
      : run_(run), nodes_(nodes), prefix_(std::move(prefix)), result_(std::move(result)) {}
  NodeCallers(const NodeCallers&) = delete;
  NodeCallers& operator=(const NodeCallers&) = delete;
  ~NodeCallers() {
    for (const int fifo : fifos_) close(fifo);
  }

  const std::string& result() const { return result_; }
  std::string PathOf(size_t node, const char* extension) const {
    return absl::StrCat(run_.directory, "/", prefix_, node + 1, extension);
  }

  absl::Status MakeFifos() {
    for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
      const std::string path = PathOf(node, ".fifo");
      // With O_RDWR, neither side waits for the other to open it.
      const int fifo = mkfifo(path.c_str(), 0600) == 0 ? open(path.c_str(), O_RDWR | O_CLOEXEC) : -1;
      if (fifo < 0) return absl::UnavailableError(absl::StrCat("cannot make ", path, ": ", std::strerror(errno)));
      fifos_.push_back(fifo);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<double> AsksPerSecond(absl::Duration length) {
    for (size_t node = 0; node < fifos_.size(); ++node) {
      const std::string command =
          absl::StrFormat("%f %d\n", absl::ToDoubleSeconds(length), (kVirtualCallers + node) / fifos_.size());
      if (write(fifos_[node], command.data(), command.size()) != std::ssize(command)) {
        return absl::UnavailableError(absl::StrCat("cannot write ", PathOf(node, ".fifo"), ": ", std::strerror(errno)));
      }
    }
    double sum = 0;
    for (size_t node = 0; node < nodes_.size(); ++node) {
      const absl::StatusOr<std::string> text =
          ReadValue(nodes_.process(node), "asks_per_s", absl::Now() + length + kOutputPatience, run_.stop);
      if (!text.ok()) return text.status();
      double rate = 0;
      if (!absl::SimpleAtod(*text, &rate)) return absl::InternalError("a node printed no rate, but: " + *text);
      sum += rate;
    }
    return sum;
  }

  absl::Status WarmUp() {
    if (run_.config.quick) return absl::OkStatus();
    double best = 0;
    for (int round = 1, steady = 0; round <= kMaxWarmUpRounds && steady < kSteadyRounds; ++round) {
      const absl::StatusOr<double> rate = AsksPerSecond(kWarmUpRound);
      if (!rate.ok()) return rate.status();
      ShowRun("virtual." + result_ + " warm-up", round, *rate, "1/s");
      steady = *rate > kWarmUpGain * best ? 0 : steady + 1;
      best = std::max(best, *rate);
    }
    return absl::OkStatus();
  }

 private:
  const BenchRun& run_;
  const ProcessCluster& nodes_;
  const std::string prefix_;
  const std::string result_;
  std::vector<int> fifos_;
};

// Pekko with one number of threads.
struct ShardingPeerCluster {
  ShardingPeerCluster(const BenchRun& run, int threads)
      : nodes(run.stop),
        callers(run, nodes, absl::StrCat("pekko-w", threads, "-"), absl::StrCat("ask.per_s.pekko.w", threads)) {}

  ProcessCluster nodes;
  NodeCallers callers;
};

absl::Status StartShardingPeer(const BenchRun& run, int threads, ShardingPeerCluster& peer) {
  if (absl::Status made = peer.callers.MakeFifos(); !made.ok()) return made;
  std::string seed;
  for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
    std::vector<std::string> command = {absl::StrCat(run.config.peers, "/", kShardingPeer, "_peer"),
                                        absl::StrCat(threads), peer.callers.PathOf(node, ".fifo")};
    if (node > 0) command.push_back(seed);
    absl::Status started = peer.nodes.AddProgram(command, peer.callers.PathOf(node, ".log"));
    if (!started.ok()) return started;
    const auto address = ReadValue(peer.nodes.process(node), "address", absl::Now() + kOutputPatience, run.stop);
    if (!address.ok()) return address.status();
    if (node == 0) seed = *address;
  }
  return absl::OkStatus();
}

// Each round has one run of each system, so that a change in the machine's speed affects them all.
absl::Status MeasureAsksInTurns(const BenchRun& run, const std::vector<NodeCallers*>& systems) {
  for (NodeCallers* callers : systems) {
    if (absl::Status warm = callers->WarmUp(); !warm.ok()) return warm;
  }
  // Round 0 activates the actors that were passivated while other systems warmed up.
  for (int round = 0; round <= run.config.runs; ++round) {
    for (size_t turn = 0; turn < systems.size(); ++turn) {
      NodeCallers& callers = *systems[(round + turn) % systems.size()];
      const absl::StatusOr<double> rate = callers.AsksPerSecond(run.config.seconds);
      if (!rate.ok()) return rate.status();
      if (round > 0) run.results.Add(callers.result(), *rate, "1/s");
    }
  }
  return absl::OkStatus();
}

absl::Status MeasureBeside(const BenchRun& run, NodeCallers& ours) {
  std::vector<NodeCallers*> systems = {&ours};
  std::ifstream file(absl::StrCat(run.config.peers, "/", kShardingPeer, ".version"));
  std::string version;
  if (run.config.peers.empty() || !std::getline(file, version)) {
    run.AddNote("not compared with Pekko: ./run bench virtual --install-peers builds it");
    return MeasureAsksInTurns(run, systems);
  }
  run.AddNote("compared with " + version);
  const int cores = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  std::list<ShardingPeerCluster> peers;
  for (const int threads : std::set<int>{1, cores}) {
    ShardingPeerCluster& peer = peers.emplace_back(run, threads);
    if (absl::Status started = StartShardingPeer(run, threads, peer); !started.ok()) return started;
    systems.push_back(&peer.callers);
  }
  if (absl::Status measured = MeasureAsksInTurns(run, systems); !measured.ok()) return measured;
  const auto median = [&](const auto& peer) { return SpreadOf(run.results.Of(peer.callers.result()).runs).median; };
  run.results.Compare("ask.ratio", ours.result(), std::ranges::max_element(peers, {}, median)->callers.result());
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureAsks(const BenchRun& run) {
  TroupeCluster nodes(run.directory, run.stop,
                      {.program = "troupe-bench-node", .flags = {"--commands=" + run.directory}});
  NodeCallers ours(run, nodes, "n", "ask.per_s");
  absl::Status status = ours.MakeFifos();
  if (status.ok()) status = AwaitSteadyCluster(nodes);
  return status.ok() ? MeasureBeside(run, ours) : status;
}

}  // namespace troupe::bench
