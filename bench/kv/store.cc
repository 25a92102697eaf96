#include "bench/kv/store.h"

#include <array>
#include <optional>

#include "absl/strings/str_cat.h"
#include "bench/kv/client_load.h"

namespace troupe {
namespace {

class TroupeStore final : public ComparedStore {
 public:
  TroupeStore(const BenchRun& run, const ClusterSetup& setup)
      : stop_(run.stop), baseline_(setup.baseline), nodes_(run, setup) {}

  absl::Status Start() {
    if (absl::Status started = nodes_.StartHealthy(); !started.ok()) return started;
    client_.emplace(nodes_.endpoints(), stop_);
    return AwaitHealth();
  }

  std::string name() const override { return baseline_ ? "baseline" : "kv3"; }
  ProcessCluster& nodes() override { return nodes_; }
  LoadResult Run(const CallPlan& calls, absl::Duration duration) override {
    return client_->Run(calls.kind, calls.callers, duration, calls.keys);
  }
  absl::Status AwaitHealth() override { return nodes_.AwaitLeaders(); }
  size_t LeaderOf(const std::string& key) override { return nodes_.LeaderOf(key); }
  std::unique_ptr<StoreConnection> Connect(size_t node) override { return ConnectToTroupe(nodes_.endpoint(node)); }
  absl::Status Fill(const BenchKeys& keys) override { return client_->Fill(keys); }

 private:
  const std::atomic<bool>& stop_;
  const bool baseline_;
  std::optional<ClientLoad> client_;
  TroupeCluster nodes_;  // destroyed first, so that the client does not wait for frozen nodes
};

}  // namespace

absl::Status ComparedStore::Use(const std::function<absl::Status()>& work) {
  nodes().SetFrozen(false);
  absl::Status status = AwaitHealth();
  if (status.ok()) status = work();
  nodes().SetFrozen(true);
  if (status.ok() || absl::IsCancelled(status)) return status;
  return absl::UnavailableError(absl::StrCat(name(), ": ", status.message()));
}

absl::StatusOr<LoadResult> ComparedStore::GetFromLeaders(const BenchKeys& keys, absl::Duration duration,
                                                         const std::atomic<bool>& stop) {
  std::array<std::unique_ptr<StoreConnection>, kNodes> connections;
  for (size_t node = 0; node < connections.size(); ++node) connections[node] = Connect(node);
  absl::Status status;
  LoadResult result = RunBlocking(duration, stop, /*max_failures=*/1, [&] {
    const std::string key = keys.Draw(read_keys_);
    return status = connections[LeaderOf(key)]->Get(key);
  });
  if (!status.ok()) return status;
  return result;
}

absl::Status UseInTurns(const BenchRun& run, const ComparedStores& stores, size_t turns,
                        const std::function<absl::Status(ComparedStore&, size_t turn)>& work) {
  for (size_t turn = 0; turn < turns; ++turn) {
    for (const auto& store : stores) {
      absl::Status status = store->Use([&] { return work(*store, turn); });
      if (run.stop) return absl::CancelledError("interrupted");
      if (!status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

absl::Status MeasureStores(const BenchRun& run, const ComparedStores& stores, const std::string& workload,
                           const CallPlan& calls) {
  const auto load_of = [&](ComparedStore& store) -> BenchRun::ClusterLoad {
    return {store.name() + "." + workload, store.nodes(), std::bind_front(&ComparedStore::Run, &store, calls)};
  };
  if (!run.config.baseline_node.empty()) {
    const auto measure = [&] { return run.MeasureInStep(load_of(*stores[0]), load_of(*stores[1])); };
    stores[1]->nodes().SetFrozen(false);  // so that neither has more time for its compactions
    return stores[0]->Use([&] { return stores[1]->Use(measure); });
  }
  return UseInTurns(run, stores, 1, [&](ComparedStore& store, size_t) {
    const BenchRun::ClusterLoad side = load_of(store);
    return run.MeasureLoad(side.name, side.nodes, side.load);
  });
}

absl::StatusOr<ComparedStores> StartStores(const BenchRun& run, const std::string& etcd, ClusterSetup setup) {
  ComparedStores stores;
  for (const bool baseline : {false, true}) {
    if (baseline && run.config.baseline_node.empty()) break;
    setup.baseline = baseline;
    auto store = std::make_unique<TroupeStore>(run, setup);
    if (absl::Status started = store->Start(); !started.ok()) return started;
    stores.emplace_back(std::move(store))->nodes().SetFrozen(true);
  }
  if (etcd.empty()) return stores;
  auto theirs = StartEtcd(etcd, absl::StrCat(run.directory, "/etcd-", setup.name_prefix), run.stop);
  if (!theirs.ok()) return theirs.status();
  stores.emplace_back(*std::move(theirs))->nodes().SetFrozen(true);
  return stores;
}

}  // namespace troupe
