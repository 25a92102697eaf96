// Measures what gRPC costs the key-value store on each lane: measure-lanes [ROUNDS [LANES...]].
//
// One cluster of three nodes runs for each set of lanes. They are loaded in turn, briefly, because a shared machine
// changes its speed within seconds. Each result is compared with the first cluster's of the same round.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"
#include "bench/kv/load_generator.h"

namespace troupe {
namespace {

constexpr absl::Duration kTurn = absl::Milliseconds(400);
const std::atomic<bool> kNeverStop{false};

struct Workload {
  const char* name;
  CallKind call;
  int callers;
  bool forwarded;  // unary calls to any node, which forwards two thirds of them on the actors lane
};
constexpr std::array<Workload, 5> kWorkloads = {{{"set_64_session", CallKind::kSet, 64, false},
                                                 {"get_64_session", CallKind::kGet, 64, false},
                                                 {"set_64_any_node", CallKind::kSet, 64, true},
                                                 {"set_1", CallKind::kSet, 1, false},
                                                 {"get_1", CallKind::kGet, 1, false}}};

class Variant {
 public:
  explicit Variant(std::string lanes) : lanes_(std::move(lanes)) {}

  absl::Status Start() {
    absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
    if (!directory.ok()) return directory.status();
    directory_ = *std::move(directory);
    setenv("GRPC_LANES", lanes_.c_str(), /*overwrite=*/1);
    nodes_ = std::make_unique<TroupeCluster>(directory_->path(), kNeverStop, ClusterSetup{.program = "lanes-node"});
    if (absl::Status started = nodes_->StartHealthy(); !started.ok()) return started;
    client_ = std::make_unique<ClientLoad>(nodes_->endpoints(), kNeverStop);
    stubs_ = std::make_unique<LoadGenerator>(nodes_->endpoints(), kNeverStop);
    const LoadResult keys = stubs_->SetAllKeys();
    return keys.failed > 0 ? absl::UnavailableError(keys.first_failure) : nodes_->AwaitLeaders();
  }

  absl::Status Measure(size_t index) {
    const Workload& workload = kWorkloads[index];
    const double cpu_before = nodes_->Sum(CpuSeconds);
    const LoadResult result = workload.forwarded ? stubs_->Run(CallKind::kSet, workload.callers, kTurn)
                                                 : client_->Run(workload.call, workload.callers, kTurn);
    if (result.failed > 0) return absl::UnavailableError(result.first_failure);
    const auto requests = static_cast<double>(result.latency.count());
    Results& results = results_[index];
    results.rates.push_back(requests / result.seconds);
    results.cpu_seconds += nodes_->Sum(CpuSeconds) - cpu_before;
    results.requests += requests;
    return absl::OkStatus();
  }

  void Print(size_t index, const Variant& baseline) const {
    const Results& results = results_[index];
    std::vector<double> ratios = results.rates;
    for (size_t i = 0; i < ratios.size(); ++i) ratios[i] /= baseline.results_[index].rates[i];
    std::cout << absl::StrFormat("%-16s %-32s %7.0f/s  ratio %.2f (quartiles %.2f, %.2f)  %4.0f us of CPU each\n",
                                 kWorkloads[index].name, lanes_, Quartile(results.rates, 2), Quartile(ratios, 2),
                                 Quartile(ratios, 1), Quartile(ratios, 3),
                                 1e6 * results.cpu_seconds / results.requests);
  }

 private:
  struct Results {
    std::vector<double> rates;
    double cpu_seconds = 0;
    double requests = 0;
  };

  static double Quartile(std::vector<double> values, size_t quartile) {
    std::sort(values.begin(), values.end());
    return values[values.size() * quartile / 4];
  }

  std::string lanes_;
  std::unique_ptr<ScratchDirectory> directory_;
  std::unique_ptr<TroupeCluster> nodes_;
  std::unique_ptr<LoadGenerator> stubs_;
  std::unique_ptr<ClientLoad> client_;
  std::array<Results, kWorkloads.size()> results_;
};

absl::Status Compare(const std::vector<std::string>& lane_sets, size_t rounds) {
  std::vector<Variant> variants(lane_sets.begin(), lane_sets.end());
  for (Variant& variant : variants) {
    if (absl::Status started = variant.Start(); !started.ok()) return started;
  }
  for (size_t workload = 0; workload < kWorkloads.size(); ++workload) {
    for (size_t turn = 0; turn < rounds * variants.size(); ++turn) {
      // Each round begins with another cluster.
      Variant& variant = variants[(turn + turn / variants.size()) % variants.size()];
      if (absl::Status measured = variant.Measure(workload); !measured.ok()) return measured;
    }
    for (const Variant& variant : variants) variant.Print(workload, variants.front());
    std::cout << '\n' << std::flush;
  }
  return absl::OkStatus();
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  size_t rounds = 11;
  if (argc > 1 && (!absl::SimpleAtoi(argv[1], &rounds) || rounds == 0)) {
    std::cerr << "usage: measure-lanes [ROUNDS [LANES...]], for example: measure-lanes 11 none actors actors,raft\n";
    return 2;
  }
  std::vector<std::string> lane_sets = {"none", "actors", "actors,control,bulk,beats",
                                        "actors,control,bulk,beats,raft"};
  if (argc > 2) lane_sets.assign(argv + 2, argv + argc);
  const absl::Status status = troupe::Compare(lane_sets, rounds);
  if (!status.ok()) std::cerr << "error: " << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
