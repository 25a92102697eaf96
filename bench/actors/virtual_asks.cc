#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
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
  // The nodes are named `prefix` and 1, 2 or 3.
  NodeCallers(const BenchRun& run, const ProcessCluster& nodes, std::string prefix)
      : run_(run), nodes_(nodes), prefix_(std::move(prefix)) {}
  NodeCallers(const NodeCallers&) = delete;
  NodeCallers& operator=(const NodeCallers&) = delete;
  ~NodeCallers() {
    for (const int fifo : fifos_) close(fifo);
  }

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

  absl::Status WarmUp(const std::string& system) {
    if (run_.config.quick) return AsksPerSecond(run_.config.seconds).status();
    double best = 0;
    for (int round = 1, steady = 0; round <= kMaxWarmUpRounds && steady < kSteadyRounds; ++round) {
      const absl::StatusOr<double> rate = AsksPerSecond(kWarmUpRound);
      if (!rate.ok()) return rate.status();
      ShowRun(system + " warm-up", round, *rate, "1/s");
      steady = *rate > kWarmUpGain * best ? 0 : steady + 1;
      best = std::max(best, *rate);
    }
    return absl::OkStatus();
  }

 private:
  const BenchRun& run_;
  const ProcessCluster& nodes_;
  const std::string prefix_;
  std::vector<int> fifos_;
};

absl::Status MeasureOnce(const BenchRun& run, NodeCallers& callers, const std::string& name) {
  const absl::StatusOr<double> rate = callers.AsksPerSecond(run.config.seconds);
  if (rate.ok()) run.results.Add(name, *rate, "1/s");
  return rate.status();
}

// Starts a cluster of the peer, and alternates between it and ours. The peer's result is called `name`.
absl::Status CompareWithPeer(const BenchRun& run, int threads, const std::string& name, NodeCallers& ours) {
  ProcessCluster nodes(run.stop);
  NodeCallers theirs(run, nodes, absl::StrCat("pekko-w", threads, "-"));
  if (absl::Status made = theirs.MakeFifos(); !made.ok()) return made;
  std::string seed;
  for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
    std::vector<std::string> command = {absl::StrCat(run.config.peers, "/", kShardingPeer, "_peer"),
                                        absl::StrCat(threads), theirs.PathOf(node, ".fifo")};
    if (node > 0) command.push_back(seed);
    if (absl::Status started = nodes.AddProgram(command, theirs.PathOf(node, ".log")); !started.ok()) return started;
    const auto address = ReadValue(nodes.process(node), "address", absl::Now() + kOutputPatience, run.stop);
    if (!address.ok()) return address.status();
    if (node == 0) seed = *address;
  }
  absl::Status status = theirs.WarmUp("virtual." + name);
  for (int i = 0; i < run.config.runs && status.ok(); ++i) {
    status = MeasureOnce(run, theirs, name);
    if (status.ok()) status = MeasureOnce(run, ours, "ask.per_s");
  }
  return status;
}

absl::Status MeasureBeside(const BenchRun& run, NodeCallers& ours) {
  absl::Status status = ours.WarmUp("virtual.ask.per_s");
  std::ifstream file(absl::StrCat(run.config.peers, "/", kShardingPeer, ".version"));
  std::string version;
  if (run.config.peers.empty() || !std::getline(file, version)) {
    run.AddNote("not compared with Pekko: ./run bench virtual --install-peers builds it");
    for (int i = 0; i < run.config.runs && status.ok(); ++i) status = MeasureOnce(run, ours, "ask.per_s");
    return status;
  }
  run.AddNote("compared with " + version);
  const int cores = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  double best = 0;
  for (const int threads : std::set<int>{1, cores}) {
    const std::string name = absl::StrCat("ask.per_s.pekko.w", threads);
    if (status.ok()) status = CompareWithPeer(run, threads, name, ours);
    best = std::max(best, SpreadOf(run.results.Of(name).runs).median);
  }
  const double median = SpreadOf(run.results.Of("ask.per_s").runs).median;
  if (status.ok()) run.results.Add("ask.ratio", best > 0 ? median / best : 0, "x");
  return status;
}

}  // namespace

absl::Status MeasureAsks(const BenchRun& run) {
  TroupeCluster nodes(run.directory, run.stop,
                      {.program = "troupe-bench-node", .flags = {"--commands=" + run.directory}});
  NodeCallers ours(run, nodes, "n");
  absl::Status status = ours.MakeFifos();
  if (status.ok()) status = AwaitSteadyCluster(nodes);
  return status.ok() ? MeasureBeside(run, ours) : status;
}

}  // namespace troupe::bench
