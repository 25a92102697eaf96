#include "bench/kv/etcd_benchmark.h"

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/harness/machine.h"
#include "bench/kv/etcd_program.h"
#include "bench/kv/store.h"
#include "bench/kv/watch_load.h"

namespace troupe {
namespace {

// Clusters of both stores, and the workloads on them. The results are WORKLOAD.STORE.RESULT and WORKLOAD.ratio.
class EtcdComparison {
 public:
  // `etcd` is the path of the server, or empty.
  EtcdComparison(const BenchRun& run, std::string etcd) : run_(run), etcd_(std::move(etcd)) {}

  // Starts and fills the clusters, unless it has done so. All workloads but Resume, Memory and Auth need that.
  absl::Status Prepare() {
    if (!stores_.empty()) return absl::OkStatus();
    if (absl::Status started = Start(); !started.ok()) return started;
    return UseInTurns(run_, stores_, 1, [&](ComparedStore& store, size_t) { return store.Fill(Scaled(kPlainKeys)); });
  }

  absl::Status Put() { return MeasureCalls("put", CallKind::kSet); }
  absl::Status Update() { return MeasureCalls("update", CallKind::kSwapOrGet); }
  absl::Status Get() { return MeasureCalls("get", CallKind::kGet); }
  absl::Status Range() { return MeasureCalls("range", CallKind::kListOfKeys); }

  absl::Status Watch() {
    return MeasureRate("watch", "events/s", [&](ComparedStore& store, absl::Duration duration) {
      return DeliverEvents(store, kFanOut, duration, run_.stop);
    });
  }

  absl::Status List() {
    BenchKeys keys = Scaled(kPlainKeys);
    absl::Status status;
    const uint64_t most = keys.end;
    for (keys.end = most / 4; keys.end <= most && status.ok(); keys.end *= 2) {
      const std::string workload = absl::StrCat("list_", keys.end);
      Compare(workload, "ms");
      status = UseInTurns(run_, stores_, run_.config.runs, [&](ComparedStore& store, size_t) {
        const LoadResult pages = store.Run({CallKind::kListInPages, 1, keys}, run_.config.seconds);
        run_.results.CountFailures(NameOf(workload, store), pages);
        run_.results.Add(NameOf(workload, store) + ".ms", pages.seconds * 1000, "ms");
        return absl::OkStatus();
      });
    }
    return status;
  }

  absl::Status Resume() {
    absl::Status status = Start();
    for (const BenchKeys& keys : {Scaled(kSkippedKeys), kResumedKeys}) {
      if (!status.ok()) return status;
      status = UseInTurns(run_, stores_, 1, [&](ComparedStore& store, size_t) { return store.Fill(keys); });
    }
    for (const BenchKeys& keys : {BenchKeys{kResumedKeys.key_of, 0, 1}, kResumedKeys}) {
      if (!status.ok()) return status;
      const std::string workload = absl::StrCat("resume_", keys.end);
      Compare(workload, "cpu_ms");
      status = UseInTurns(run_, stores_, run_.config.runs, [&](ComparedStore& store, size_t) {
        const absl::StatusOr<double> seconds = ResumeWatchers(store, keys, run_.stop);
        if (seconds.ok()) run_.results.Add(NameOf(workload, store) + ".cpu_ms", *seconds * 1000, "ms");
        return seconds.status();
      });
    }
    for (const auto& store : stores_) {
      const std::string all = NameOf(absl::StrCat("resume_", kResumedKeys.end), *store);
      run_.results.Compare(all + ".resume_1_ratio", all + ".cpu_ms", NameOf("resume_1", *store) + ".cpu_ms");
    }
    return status;
  }

  // By default, a node sizes its caches by the machine's memory. So a third cluster has the budget of kv3.keys_1m.
  absl::Status Memory() {
    const BenchKeys keys = Scaled(kMillionKeys);
    if (absl::Status started = Start(); !started.ok()) return started;
    if (absl::Status added = Add(StartTroupeAsEtcd(run_, "budget", {"--memory=512MiB"})); !added.ok()) return added;
    Compare("memory", "rss_mib");
    run_.results.Compare("memory.budget.ratio", "memory.budget.rss_mib", "memory.etcd.rss_mib");
    return UseInTurns(run_, stores_, 1, [&](ComparedStore& store, size_t) {
      if (absl::Status filled = store.Fill(keys); !filled.ok()) return filled;
      const std::string name = NameOf("memory", store);
      run_.results.CountFailures(name, store.Run({CallKind::kGet, kCallers, keys}, run_.config.seconds));
      run_.results.Add(name + ".rss_mib", store.nodes().Max(ResidentMib), "MiB");
      run_.results.Add(name + ".peak_mib", store.nodes().Max(PeakResidentMib), "MiB");
      return absl::OkStatus();
    });
  }

  // Compares two clusters of Troupe, of which one requires a login.
  absl::Status Auth() {
    absl::Status status = Add(StartTroupeAsEtcd(run_, "open"));
    if (status.ok()) status = Add(StartTroupeAsEtcd(run_, "login", /*flags=*/{}, /*with_login=*/true));
    if (!status.ok()) return status;
    status = UseInTurns(run_, stores_, 1, [&](ComparedStore& store, size_t) { return store.Fill(Scaled(kPlainKeys)); });
    const std::pair<std::string, CallKind> workloads[] = {{"auth_get", CallKind::kGet},
                                                          {"auth_range", CallKind::kListOfKeys},
                                                          {"auth_put", CallKind::kSet},
                                                          {"auth_update", CallKind::kSwapOrGet}};
    for (const auto& [workload, kind] : workloads) {
      if (!status.ok()) break;
      run_.results.Compare(workload + ".login.ratio", workload + ".login.per_s", workload + ".open.per_s");
      status = MeasureCalls(workload, kind);
    }
    return status;
  }

 private:
  static constexpr int kCallers = 64;
  static constexpr BenchKeys kSkippedKeys = {BigKey, 0, 30'000, 500};
  static constexpr BenchKeys kResumedKeys = {PlainKey, 0, 300};

  static std::string NameOf(const std::string& workload, const ComparedStore& store) {
    return absl::StrCat(workload, ".", store.name());
  }

  BenchKeys Scaled(BenchKeys keys) const {
    if (run_.config.quick) keys.end /= 50;
    return keys;
  }

  absl::Status Add(absl::StatusOr<std::unique_ptr<ComparedStore>> store) {
    if (!store.ok()) return store.status();
    stores_.emplace_back(*std::move(store))->nodes().SetFrozen(true);
    return absl::OkStatus();
  }

  absl::Status Start() {
    if (absl::Status added = Add(StartTroupeAsEtcd(run_, "troupe")); !added.ok() || etcd_.empty()) return added;
    return Add(StartEtcd(etcd_, run_.directory + "/etcd", run_.stop));
  }

  void Compare(const std::string& workload, const std::string& result) {
    run_.results.Compare(workload + ".ratio", workload + ".troupe." + result, workload + ".etcd." + result);
  }

  absl::Status MeasureCalls(const std::string& workload, CallKind kind) {
    const CallPlan calls = {kind, kCallers, Scaled(kPlainKeys)};
    return MeasureRate(workload, "ops/s",
                       [&](ComparedStore& store, absl::Duration duration) { return store.Run(calls, duration); });
  }

  absl::Status MeasureRate(const std::string& workload, const std::string& unit,
                           const std::function<absl::StatusOr<LoadResult>(ComparedStore&, absl::Duration)>& load) {
    Compare(workload, "per_s");
    return UseInTurns(run_, stores_, run_.config.runs, [&](ComparedStore& store, size_t) {
      return run_.MeasureLoad(NameOf(workload, store), store.nodes(), std::bind_front(load, std::ref(store)), unit);
    });
  }

  const BenchRun& run_;
  const std::string etcd_;
  ComparedStores stores_;
};

absl::Status MeasureEtcdParts(const BenchRun& run) {
  std::string etcd;
  if (run.config.etcd != "off") {
    const absl::StatusOr<std::string> found = FindEtcd(run);
    if (!found.ok()) return found.status();
    etcd = *found;
  }
  EtcdComparison shared(run, etcd);
  const auto part = [&](absl::Status (EtcdComparison::*measure)()) {
    return [&, measure](const BenchRun&) {
      absl::Status status = shared.Prepare();
      if (status.ok()) status = (shared.*measure)();
      if (status.ok()) run.results.Flush();
      return status;
    };
  };
  const auto resume = [&](const BenchRun& own) { return EtcdComparison(own, etcd).Resume(); };
  const auto memory = [&](const BenchRun& own) { return EtcdComparison(own, etcd).Memory(); };
  const auto auth = [](const BenchRun& own) { return EtcdComparison(own, /*etcd=*/"").Auth(); };
  // Reads come first, while both stores have the same data.
  return run.MeasureParts("etcd", {{"get", part(&EtcdComparison::Get)},
                                   {"range", part(&EtcdComparison::Range)},
                                   {"list", part(&EtcdComparison::List)},
                                   {"put", part(&EtcdComparison::Put)},
                                   {"update", part(&EtcdComparison::Update)},
                                   {"watch", part(&EtcdComparison::Watch)},
                                   {"resume", resume},
                                   {"memory", memory},
                                   {"auth", auth}});
}

}  // namespace

absl::Status RunEtcdBenchmark(const BenchRun& run) { return run.InNewDirectory(MeasureEtcdParts); }

}  // namespace troupe
