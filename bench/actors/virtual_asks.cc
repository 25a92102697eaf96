#include "bench/actors/virtual_asks.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "bench/harness/comparison.h"
#include "bench/harness/node_process.h"
#include "bench/harness/three_nodes.h"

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
  NodeCallers(const VirtualRun& run, std::string prefix) : run_(run), prefix_(std::move(prefix)) {}
  NodeCallers(const NodeCallers&) = delete;
  NodeCallers& operator=(const NodeCallers&) = delete;
  ~NodeCallers() {
    for (const int fifo : fifos_) close(fifo);
  }

  std::string PathOf(size_t node, const char* extension) const {
    return absl::StrCat(run_.directory, "/", prefix_, node + 1, extension);
  }

  absl::Status MakeFifos() {
    for (size_t node = 0; node < ThreeNodes::kNodes; ++node) {
      const std::string path = PathOf(node, ".fifo");
      // With O_RDWR, neither side waits for the other to open it.
      const int fifo = mkfifo(path.c_str(), 0600) == 0 ? open(path.c_str(), O_RDWR | O_CLOEXEC) : -1;
      if (fifo < 0) return absl::UnavailableError(absl::StrCat("cannot make ", path, ": ", std::strerror(errno)));
      fifos_.push_back(fifo);
    }
    return absl::OkStatus();
  }

  void Add(NodeProcess& process) { processes_.push_back(&process); }

  absl::StatusOr<double> AsksPerSecond(absl::Duration length) {
    for (size_t node = 0; node < fifos_.size(); ++node) {
      const std::string command =
          absl::StrFormat("%f %d\n", absl::ToDoubleSeconds(length), (kVirtualCallers + node) / fifos_.size());
      if (write(fifos_[node], command.data(), command.size()) != std::ssize(command)) {
        return absl::UnavailableError(absl::StrCat("cannot write ", PathOf(node, ".fifo"), ": ", std::strerror(errno)));
      }
    }
    double sum = 0;
    for (NodeProcess* process : processes_) {
      const absl::StatusOr<std::string> text =
          ReadValue(*process, "asks_per_s", absl::Now() + length + kOutputPatience, run_.stop);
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
  const VirtualRun& run_;
  const std::string prefix_;
  std::vector<int> fifos_;
  std::vector<NodeProcess*> processes_;
};

absl::Status MeasureOnce(const VirtualRun& run, NodeCallers& callers, const std::string& name,
                         std::vector<double>& rates) {
  const absl::StatusOr<double> rate = callers.AsksPerSecond(run.config.seconds);
  if (!rate.ok()) return rate.status();
  rates.push_back(*rate);
  run.results.Add(name, *rate, "1/s");
  return absl::OkStatus();
}

// Starts a cluster of the peer, and alternates between it and ours.
absl::Status CompareWithPeer(const VirtualRun& run, int threads, NodeCallers& ours, Comparison& rates) {
  NodeCallers theirs(run, absl::StrCat("pekko-w", threads, "-"));
  if (absl::Status made = theirs.MakeFifos(); !made.ok()) return made;
  std::vector<std::unique_ptr<NodeProcess>> processes;
  const absl::Cleanup kill_all = [&] {
    for (const std::unique_ptr<NodeProcess>& process : processes) process->Kill();
  };
  std::string seed;
  for (size_t node = 0; node < ThreeNodes::kNodes; ++node) {
    std::vector<std::string> command = {absl::StrCat(run.config.peers, "/", kShardingPeer, "_peer"),
                                        absl::StrCat(threads), theirs.PathOf(node, ".fifo")};
    if (node > 0) command.push_back(seed);
    auto process = NodeProcess::StartOther(std::move(command), theirs.PathOf(node, ".log"));
    if (!process.ok()) return process.status();
    theirs.Add(*processes.emplace_back(*std::move(process)));
    const auto address = ReadValue(*processes.back(), "address", absl::Now() + kOutputPatience, run.stop);
    if (!address.ok()) return address.status();
    if (node == 0) seed = *address;
  }
  const std::string name = absl::StrCat("ask.per_s.pekko.w", threads);
  absl::Status status = theirs.WarmUp("virtual." + name);
  for (int i = 0; i < run.config.runs && status.ok(); ++i) {
    status = MeasureOnce(run, theirs, name, rates.peers[kShardingPeer][threads]);
    if (status.ok()) status = MeasureOnce(run, ours, "ask.per_s", rates.ours);
  }
  return status;
}

absl::Status MeasureBeside(const VirtualRun& run, NodeCallers& ours) {
  Comparison rates{.less_is_better = false};
  absl::Status status = ours.WarmUp("virtual.ask.per_s");
  std::ifstream file(absl::StrCat(run.config.peers, "/", kShardingPeer, ".version"));
  std::string version;
  if (run.config.peers.empty() || !std::getline(file, version)) {
    run.notes.emplace_back("not compared with Pekko: ./run bench virtual --install-peers builds it");
    for (int i = 0; i < run.config.runs && status.ok(); ++i) status = MeasureOnce(run, ours, "ask.per_s", rates.ours);
    return status;
  }
  run.notes.push_back("compared with " + version);
  const int cores = std::max(1, static_cast<int>(std::thread::hardware_concurrency()));
  for (const int threads : std::set<int>{1, cores}) {
    if (status.ok()) status = CompareWithPeer(run, threads, ours, rates);
  }
  if (status.ok()) run.results.Add("ask.ratio", rates.Ratio(), "x");
  return status;
}

}  // namespace

absl::Status MeasureAsks(const VirtualRun& run) {
  NodeCallers ours(run, "n");
  ThreeNodes nodes("troupe-bench-node", run.directory, run.stop);
  // The nodes wait on their FIFOs, and would not stop in time.
  const absl::Cleanup kill_all = [&] { nodes.KillAll(); };
  absl::Status status = ours.MakeFifos();
  if (status.ok()) status = nodes.StartBalanced({"--commands=" + run.directory});
  if (!status.ok()) return status;
  for (size_t node = 0; node < ThreeNodes::kNodes; ++node) ours.Add(nodes.process(node));
  return MeasureBeside(run, ours);
}

}  // namespace troupe::bench
