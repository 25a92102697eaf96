// What every benchmark works with: its settings, its results and a temporary directory.
//
// Read next: results.h, cluster.h and call_loop.h.
#ifndef TROUPE_BENCH_HARNESS_BENCH_RUN_H_
#define TROUPE_BENCH_HARNESS_BENCH_RUN_H_

#include <atomic>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/in_step.h"
#include "bench/harness/results.h"

namespace troupe {

class ProcessCluster;

// A benchmark blocks until it is done. It returns kCancelled soon after `stop` is set, and kInvalidArgument if
// config.only has a name that it does not know. Its results are printed when it succeeds, or when it flushes them.
struct BenchRun {
  using Work = std::function<absl::Status(const BenchRun&)>;
  using Load = std::function<absl::StatusOr<LoadResult>(absl::Duration)>;
  struct Part {
    std::string name;
    Work measure;
  };
  struct ClusterLoad {
    std::string name;
    const ProcessCluster& nodes;
    TimedLoad load;
  };

  // Gives `work` a new `directory`, and removes it afterwards. The logs in it stay if `work` fails or adds errors.
  absl::Status InNewDirectory(const Work& work) const;
  // Measures each part that config.only selects, `repeats` times. The results' names begin with `suite` and a dot.
  absl::Status MeasureParts(const std::string& suite, const std::vector<Part>& parts, int repeats = 1) const;
  // Warms up for at most 1 s, and adds one timed run as Results::AddLoad does. NAME.node_cpu_us is the CPU time
  // per operation of all `nodes` together, and NAME.client_cpu_us that of this process.
  absl::Status MeasureLoad(const std::string& name, const ProcessCluster& nodes, const Load& load,
                           const std::string& unit = "ops/s", double per_operation = 1) const;
  // The same for two clusters at once, see LoadInStep. They share the machine, so each has only NAME.node_cpu_us and
  // NAME.p50_ms. NAME.cpu_ratio is our CPU time per call over the baseline's, and NAME.calls_ratio should be near 1.
  absl::Status MeasureInStep(const ClusterLoad& ours, const ClusterLoad& baseline) const;

  // Says with which peers the results are compared, and which of the `missing` ones they are not.
  template <typename Peer>
  void NamePeers(const std::vector<Peer>& peers, std::vector<std::string> missing, const char* remedy) const {
    std::set<std::string> versions;
    for (const Peer& peer : peers) {
      versions.insert(peer.version);
      std::erase(missing, peer.name);
    }
    if (!versions.empty()) AddNote("compared with " + absl::StrJoin(versions, ", "));
    if (!missing.empty())
      report.AddNote(absl::StrCat("not compared with ", absl::StrJoin(missing, ", "), ": ", remedy));
  }
  // Adds a line below the table. JSON has no notes, so there it follows the machine.
  void AddNote(const std::string& note) const { config.json ? report.Describe("; " + note) : report.AddNote(note); }

  const BenchConfig& config;
  const std::atomic<bool>& stop;
  LiveReport& report;
  Results& results;
  std::string directory;  // for the nodes' data and logs; empty outside InNewDirectory
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_BENCH_RUN_H_
