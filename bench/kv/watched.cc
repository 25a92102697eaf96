#include "bench/kv/watched.h"

#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/kv/client_load.h"
#include "bench/harness/http_get.h"

namespace troupe {
namespace {

constexpr int kCallers = 64;

// Looks at the nodes as long as it lives.
class Onlookers {
 public:
  explicit Onlookers(const std::vector<std::string>& nodes) {
    for (const std::string& node : nodes) {
      threads_.emplace_back([this, node] {
        for (int tenths = 0; !over_; ++tenths) {
          if (tenths % 10 == 0) Read(node, "/metrics");
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }
      });
    }
    threads_.emplace_back([this, node = nodes.front()] { Read(node, "/api/v1/stream"); });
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

absl::Status MeasureWatched(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report) {
  ClientLoad client(nodes.endpoints(), stop);
  for (const auto& [name, call] : {std::pair{"get", ClientCall::kGet}, {"set", ClientCall::kSet}}) {
    std::vector<double> unwatched, shares, chance;
    const auto measure = [&, call = call] {
      const LoadResult result = client.Run(call, kCallers, config.seconds);
      report.AddErrors(result.failed);
      return FiguresOf(result, 0).ops_per_s;
    };
    measure();
    for (int run = 0; run < config.runs && !stop; ++run) {
      // Before and after, so that a machine that becomes slower does not look like a cost.
      const double before = measure();
      double watched = 0;
      {
        const Onlookers onlookers(nodes.http_addresses());
        watched = measure();
      }
      const double after = measure();
      unwatched.push_back((before + after) / 2);
      shares.push_back(watched / unwatched.back());
      ShowRun(absl::StrCat("kv3.", name, "_watched.share"), shares.size(), shares.back(), "x");
      chance.push_back(after / before);
    }
    const std::string figure = absl::StrCat("kv3.", name);
    report.Add(Figure{absl::StrCat(figure, "_unwatched.per_s"), SpreadOf(unwatched), "ops/s"});
    report.Add(Figure{absl::StrCat(figure, "_watched.share"), SpreadOf(shares), "x"});
    report.Add(Figure{absl::StrCat(figure, "_by_chance.share"), SpreadOf(chance), "x"});
  }
  return stop ? absl::CancelledError("interrupted") : absl::OkStatus();
}

}  // namespace troupe
