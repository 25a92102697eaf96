#include <chrono>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/harness/http_get.h"
#include "bench/kv/client_load.h"
#include "bench/kv/cluster_benchmark.h"

namespace troupe {
namespace {

constexpr int kCallers = 64;

// Looks at the nodes as long as it lives.
class Onlookers {
 public:
  explicit Onlookers(const ProcessCluster& nodes) {
    for (size_t i = 0; i < nodes.size(); ++i) {
      threads_.emplace_back([this, node = nodes.process(i).http_address()] {
        for (int tenths = 0; !over_; ++tenths) {
          if (tenths % 10 == 0) Read(node, "/metrics");
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }
      });
    }
    threads_.emplace_back([this, node = nodes.process(0).http_address()] { Read(node, "/api/v1/stream"); });
  }
  ~Onlookers() {
    over_ = true;
    for (std::thread& thread : threads_) thread.join();
  }

 private:
  void Read(const std::string& node, const std::string& path) const {
    bench::HttpGet(node, path, [this] { return over_.load(); });
  }

  std::atomic<bool> over_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace

absl::Status MeasureWatched(const BenchRun& run, TroupeCluster& nodes) {
  ClientLoad client(nodes.endpoints(), run.stop);
  for (const auto& [name, call] : {std::pair{"kv3.get", CallKind::kGet}, {"kv3.set", CallKind::kSet}}) {
    const auto measure = [&, call = call] {
      const LoadResult result = client.Run(call, kCallers, run.config.seconds);
      run.results.AddErrors(result.failed);
      return FiguresOf(result, 0).ops_per_s;
    };
    measure();
    for (int i = 0; i < run.config.runs && !run.stop; ++i) {
      // Before and after, so that a machine that becomes slower does not look like a cost.
      const double before = measure();
      double watched = 0;
      {
        const Onlookers onlookers(nodes);
        watched = measure();
      }
      const double after = measure(), unwatched = (before + after) / 2;
      run.results.Record(absl::StrCat(name, "_unwatched.per_s"), unwatched, "ops/s");
      run.results.Add(absl::StrCat(name, "_watched.share"), watched / unwatched, "x");
      run.results.Record(absl::StrCat(name, "_by_chance.share"), after / before, "x");
    }
    run.results.Flush();
  }
  return absl::OkStatus();
}

}  // namespace troupe
