#include "bench/kv/kv_benchmark.h"

#include <unistd.h>

#include <algorithm>
#include <functional>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/harness/machine.h"
#include "bench/kv/disk_load.h"
#include "bench/kv/load_generator.h"

namespace troupe {
namespace {

constexpr absl::Duration kLongestWarmUp = absl::Seconds(1);
constexpr int kCallerCounts[] = {1, 64};

class KvBenchmark {
 public:
  explicit KvBenchmark(const BenchRun& run)
      : config_(run.config), stop_(run.stop), report_(run.report), directory_(run.directory), node_(run) {}

  absl::Status Run();

 private:
  using Load = std::function<LoadResult(absl::Duration)>;

  // Prepares everything, including the keys.
  absl::Status Prepare();
  absl::Status StartNode();
  absl::Status MeasureGets();
  absl::Status MeasureSets();
  // Warms up, runs one case, and appends it to the report.
  absl::Status Measure(const std::string& name, const Load& load);
  absl::Status MeasureCalls(const std::string& name, CallKind kind, int callers);
  void AddRatio(const std::string& name, const std::string& of, const std::string& to);
  absl::Status CheckGoesOn();

  const BenchConfig& config_;
  const std::atomic<bool>& stop_;
  LiveReport& report_;
  const std::string directory_;  // empty with config.endpoint
  TroupeCluster node_;
  std::unique_ptr<LoadGenerator> load_;
  // The node's process id as the node gives it. If the node is on another machine, the id may be that of another
  // process here; then this one process is left out of the noise, which does little harm.
  pid_t node_pid_ = 0;
};

absl::Status KvBenchmark::Run() {
  absl::Status status = Prepare();
  // Gets come first: meanwhile the disk settles from the writing of the keys.
  if (status.ok()) status = MeasureGets();
  if (status.ok()) status = MeasureSets();
  ShowProgress("");
  return status;
}

absl::Status KvBenchmark::Prepare() {
  absl::Status status = config_.endpoint.empty() ? StartNode() : absl::OkStatus();
  if (!status.ok()) return status;
  const absl::StatusOr<ClientOptions> options = LoadCredentials(config_.credentials);
  if (!options.ok()) return options.status();
  load_ = std::make_unique<LoadGenerator>(
      std::vector<std::string>{node_.size() == 0 ? config_.endpoint : node_.endpoint(0)}, stop_, *options);
  absl::StatusOr<int> pid = load_->Connect();
  if (!pid.ok()) return pid.status();
  node_pid_ = *pid;
  ShowProgress("setting the keys");
  const LoadResult keys = load_->SetAllKeys();
  status = CheckGoesOn();
  if (!status.ok() || keys.failed == 0) return status;
  return absl::UnavailableError(
      absl::StrCat(keys.failed, " of the keys could not be set; the first: ", keys.first_failure));
}

absl::Status KvBenchmark::StartNode() {
  const std::string file_system = FileSystemOf(directory_);
  report_.Describe(", data on " + file_system);
  if (file_system == "tmpfs") {
    std::cerr << "warning: " << directory_ << " is in memory, so nothing here says what a disk costs;"
              << " set TMPDIR to a directory on the disk\n";
  }
  return node_.AddNodes(1);
}

absl::Status KvBenchmark::MeasureGets() {
  for (const int callers : kCallerCounts) {
    const std::string echo = absl::StrCat("grpc.echo.c", callers), get = absl::StrCat("kv.get.c", callers);
    absl::Status status = MeasureCalls(echo, CallKind::kEcho, callers);
    if (status.ok()) status = MeasureCalls(get, CallKind::kGet, callers);
    if (!status.ok()) return status;
    AddRatio(absl::StrCat(get, ".ratio_to_echo"), get, echo);
  }
  return absl::OkStatus();
}

absl::Status KvBenchmark::MeasureSets() {
  const std::string append = "disk.fdatasync_append";
  // The disk of a node that runs elsewhere is not known.
  const bool own_disk = !directory_.empty();
  if (own_disk) {
    SettleDisk(directory_);
    auto load = [this](absl::Duration duration) { return RunSyncedAppends(directory_, duration, stop_); };
    absl::Status status = Measure(append, load);
    if (!status.ok()) return status;
  }
  for (const int callers : kCallerCounts) {
    const std::string set = absl::StrCat("kv.set.c", callers);
    absl::Status status = MeasureCalls(set, CallKind::kSet, callers);
    if (!status.ok()) return status;
    if (own_disk) AddRatio(absl::StrCat(set, ".ratio_to_fsync"), set, append);
  }
  return absl::OkStatus();
}

absl::Status KvBenchmark::MeasureCalls(const std::string& name, CallKind kind, int callers) {
  return Measure(name, [=, this](absl::Duration duration) { return load_->Run(kind, callers, duration); });
}

absl::Status KvBenchmark::Measure(const std::string& name, const Load& load) {
  ShowProgress(absl::StrCat(name, "  warming up"));
  load(std::min(config_.seconds, kLongestWarmUp));
  CaseReport measured = {.name = name};
  for (int run = 1; run <= config_.runs; ++run) {
    absl::Status status = CheckGoesOn();
    if (!status.ok()) return status;
    ShowProgress(absl::StrCat(name, "  run ", run, " of ", config_.runs));
    const ForeignCpu foreign({node_pid_});
    const LoadResult result = load(config_.seconds);
    measured.runs.push_back(FiguresOf(result, foreign.Percent()));
    if (stop_) return absl::CancelledError("interrupted");
    ShowRun(name, measured.runs.size(), measured.runs.back());
    report_.AddErrors(result.failed);
    if (result.failed > 0) {
      std::cerr << "error: " << name << ", run " << run << ": " << result.failed << " failed, "
                << result.latency.count() << " done; the first failure: " << result.first_failure << "\n";
    }
  }
  const absl::Status status = CheckGoesOn();
  if (status.ok()) report_.Add(std::move(measured));
  return status;
}

void KvBenchmark::AddRatio(const std::string& name, const std::string& of, const std::string& to) {
  auto find = [this](const std::string& wanted) -> const CaseReport& {
    return *std::find_if(report_.report().cases.begin(), report_.report().cases.end(),
                         [&](const CaseReport& one) { return one.name == wanted; });
  };
  report_.Add(RatioOf(name, find(of), find(to)));
}

absl::Status KvBenchmark::CheckGoesOn() {
  if (stop_) return absl::CancelledError("interrupted");
  return node_.CheckRuns();
}

}  // namespace

absl::Status RunKvBenchmark(const BenchRun& run) {
  const auto measure = [](const BenchRun& here) { return KvBenchmark(here).Run(); };
  return run.config.endpoint.empty() ? run.InNewDirectory(measure) : measure(run);
}

}  // namespace troupe
