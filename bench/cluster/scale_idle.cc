// Measures what an idle application node sends, on real processes. Unlike the simulation of SWIM, this includes node
// heartbeats and the registry's digests.
#include <algorithm>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "bench/cluster/benchmarks.h"
#include "bench/harness/cluster.h"
#include "bench/harness/http_get.h"

namespace troupe {
namespace {

// A node that has joined gossips and exchanges names for a moment.
constexpr absl::Duration kTimeToBecomeIdle = absl::Seconds(5);

double FramesSentBy(const NodeProcess& node, const std::atomic<bool>& stop) {
  const std::string page = bench::HttpGet(node.http_address(), "/metrics", [&stop] { return stop.load(); });
  double frames = 0;
  for (const absl::string_view line : absl::StrSplit(page, '\n')) {
    if (!absl::StartsWith(line, "troupe_lane_frames_total") || !absl::StrContains(line, R"(direction="out")")) continue;
    frames += std::strtod(std::string(line.substr(line.rfind(' '))).c_str(), nullptr);
  }
  return frames;
}

}  // namespace

absl::Status MeasureIdleTraffic(const BenchRun& run) {
  TroupeCluster storage(run);
  if (absl::Status started = storage.StartBalanced(); !started.ok()) return started;
  std::vector<std::unique_ptr<NodeProcess>> applications;
  for (const auto& [name, count] : {std::pair("idle.few", 3), std::pair("idle.many", run.config.quick ? 6 : 22)}) {
    while (std::ssize(applications) < count) {
      const NodeSettings settings{
          .name = absl::StrCat("app", applications.size()), .join = storage.endpoint(0), .flags = {"--storage=off"}};
      auto started = NodeProcess::Start(ProgramBesideThis(run.config.troupe_node), run.directory, settings, run.stop);
      if (!started.ok()) return started.status();
      applications.push_back(*std::move(started));
    }
    absl::SleepFor(kTimeToBecomeIdle);
    const double before = FramesSentBy(*applications.front(), run.stop);
    const absl::Duration time = std::max(run.config.seconds, absl::Seconds(2));
    absl::SleepFor(time);
    const double frames = FramesSentBy(*applications.front(), run.stop) - before;
    if (run.stop) return absl::CancelledError("interrupted");
    run.results.Add(absl::StrCat(name, ".frames_per_s"), frames / absl::ToDoubleSeconds(time), "1/s");
  }
  run.results.Compare("idle.ratio", "idle.many.frames_per_s", "idle.few.frames_per_s");
  return absl::OkStatus();
}

}  // namespace troupe
