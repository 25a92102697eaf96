// Finds what would limit a node with many cores. If work that only one thread can do at a time takes a share s of a
// node's CPU time, the node cannot keep more than 1/s cores busy. That share can be measured on a small machine.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "bench/harness/http_get.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"
#include "bench/kv/cluster_benchmark.h"

namespace troupe {
namespace {

// Enough to fill the batches, as the load of a large node would.
constexpr int kSerialCallers = 512;
// As many as a cluster gets by splitting for its load.
constexpr int kSerialShards = 12;

// The CPU seconds that one node has used.
struct NodeTimes {
  double process = 0;
  std::map<std::pair<std::string, std::string>, double> serial;  // by resource and index
};

absl::StatusOr<std::vector<NodeTimes>> ReadNodeTimes(const ProcessCluster& nodes) {
  constexpr char kMetric[] = "troupe_serial_cpu_seconds_total";
  std::vector<NodeTimes> times(nodes.size());
  for (size_t node = 0; node < nodes.size(); ++node) {
    const auto over = [deadline = absl::Now() + absl::Seconds(10)] { return absl::Now() > deadline; };
    const std::string page = bench::HttpGet(nodes.process(node).http_address(), "/metrics", over);
    times[node].process = CpuSeconds(nodes.pid(node));
    for (const absl::string_view line : absl::StrSplit(page, '\n')) {
      if (line.rfind(kMetric, 0) != 0) continue;
      // NAME{index="0",resource="replica"} 1.5
      const std::vector<std::string> parts = absl::StrSplit(line, '"');
      double seconds = 0;
      if (parts.size() != 5 || !absl::SimpleAtod(parts[4].substr(1), &seconds)) {
        return absl::UnavailableError(absl::StrCat("cannot parse the metric ", line));
      }
      times[node].serial[{parts[3], parts[1]}] = seconds;
    }
    if (times[node].serial.empty()) return absl::UnavailableError(absl::StrCat("a node does not report ", kMetric));
  }
  return times;
}

struct SerialUse {
  double seconds = 0;
  double share = 0;  // of its node's CPU time
};

// The busiest resource of each kind, on any node.
std::map<std::string, SerialUse> BusiestBetween(std::vector<NodeTimes> before, const std::vector<NodeTimes>& after) {
  std::map<std::string, SerialUse> busiest;
  for (size_t node = 0; node < after.size(); ++node) {
    for (const auto& [name, total] : after[node].serial) {
      const double seconds = total - before[node].serial[name];
      SerialUse& use = busiest[name.first];
      if (seconds > use.seconds) use = {seconds, seconds / (after[node].process - before[node].process)};
    }
  }
  return busiest;
}

// Adds one run of NAME, and returns the kind of its busiest resource.
absl::StatusOr<std::string> MeasureSerialRun(const BenchRun& run, const ProcessCluster& nodes, ClientLoad& client,
                                             const std::string& name, CallKind call) {
  client.Run(call, kSerialCallers, std::min(run.config.seconds, absl::Seconds(1)));
  const absl::StatusOr<std::vector<NodeTimes>> before = ReadNodeTimes(nodes);
  if (!before.ok()) return before.status();
  const LoadResult load = client.Run(call, kSerialCallers, run.config.seconds);
  if (run.stop) return absl::CancelledError("interrupted");
  const absl::StatusOr<std::vector<NodeTimes>> after = ReadNodeTimes(nodes);
  if (!after.ok()) return after.status();
  run.results.AddLoad(name, load, "ops/s", 1);
  if (load.latency.count() == 0) return absl::UnavailableError(name + ": no call succeeded");

  const auto micros_per_call = [&](double seconds) {
    return seconds / static_cast<double>(load.latency.count()) * 1e6;
  };
  const std::map<std::string, SerialUse> uses = BusiestBetween(*before, *after);
  const auto busiest = std::ranges::max_element(uses, {}, [](const auto& use) { return use.second.seconds; });
  run.results.Add(name + ".serial_us", micros_per_call(busiest->second.seconds), "us");
  run.results.Record(name + ".serial_share", busiest->second.share, "x");
  for (const auto& [resource, use] : uses) {
    run.results.Record(absl::StrCat(name, ".", resource, "_us"), micros_per_call(use.seconds), "us");
  }
  return busiest->first;
}

}  // namespace

absl::Status MeasureSerialTime(const BenchRun& run) {
  TroupeCluster nodes(run,
                      {.shards = run.config.shards > 0 ? run.config.shards : kSerialShards, .flags = {"--threads=16"}});
  if (absl::Status started = nodes.StartBalanced(); !started.ok()) return started;
  ClientLoad client(nodes.endpoints(), run.stop);
  if (absl::Status filled = client.Fill(kPlainKeys); !filled.ok()) return filled;
  for (const auto& [name, call] : {std::pair{"kv3.serial.set", CallKind::kSet}, {"kv3.serial.get", CallKind::kGet}}) {
    if (!run.config.Wants(name)) continue;
    std::set<std::string> busiest;
    for (int i = 0; i < run.config.runs; ++i) {
      const absl::StatusOr<std::string> resource = MeasureSerialRun(run, nodes, client, name, call);
      if (!resource.ok()) return resource.status();
      busiest.insert(*resource);
    }
    run.AddNote(absl::StrCat("the busiest serial resource of ", name, ": ", absl::StrJoin(busiest, " or ")));
  }
  run.results.Flush();
  return absl::OkStatus();
}

}  // namespace troupe
