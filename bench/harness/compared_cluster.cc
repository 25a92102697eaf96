#include "bench/harness/compared_cluster.h"

#include "absl/strings/str_cat.h"
#include "bench/kv/client_load.h"
#include "bench/kv/etcd_load.h"
#include "bench/harness/machine.h"
#include "bench/harness/three_nodes.h"

namespace troupe {
namespace {

class ComparedTroupe final : public ComparedCluster {
 public:
  ComparedTroupe(const std::string& directory, const std::atomic<bool>& stop)
      : stop_(stop), nodes_("troupe-node", directory, stop) {}
  ~ComparedTroupe() override { nodes_.KillAll(); }

  absl::Status Start(const std::vector<std::string>& flags) {
    double ignored = 0;
    if (absl::Status started = nodes_.Start(&ignored, /*shards=*/0, flags); !started.ok()) return started;
    client_ = std::make_unique<ClientLoad>(nodes_.endpoints(), stop_);
    return AwaitHealth();
  }

  std::string name() const override { return "kv3"; }
  pid_t pid(size_t node) const override { return nodes_.pid(node); }

  absl::Status AwaitHealth() override {
    const absl::Status healthy = nodes_.AwaitHealth();
    return healthy.ok() ? nodes_.AwaitLeaders() : healthy;
  }
  size_t LeaderOf(const std::string& key) override { return nodes_.load().LeaderOf(key); }
  std::unique_ptr<StoreConnection> Connect(size_t node) const override {
    return ConnectToTroupe(nodes_.endpoints()[node]);
  }

  absl::Status Fill(const BenchKeys& keys) override { return client_->Fill(keys); }
  LoadResult RunSets(int callers, absl::Duration duration) override {
    return client_->Run(ClientCall::kSet, callers, duration);
  }

  void Kill(size_t node) override { nodes_.Kill(node); }
  void Stop(size_t node) override { nodes_.Stop(node); }
  absl::Status Restart(size_t node) override { return nodes_.Restart(node); }
  void SetFrozen(bool frozen) override { nodes_.SetAllFrozen(frozen); }

 private:
  const std::atomic<bool>& stop_;
  ThreeNodes nodes_;
  std::unique_ptr<ClientLoad> client_;
};

class ComparedEtcd final : public ComparedCluster {
 public:
  ComparedEtcd(std::string directory, const std::atomic<bool>& stop) : directory_(std::move(directory)), stop_(stop) {}

  absl::Status Start(const std::string& program) {
    absl::StatusOr<std::unique_ptr<EtcdLoad>> started = EtcdLoad::Start(program, directory_, stop_);
    if (!started.ok()) return started.status();
    load_ = *std::move(started);
    return absl::OkStatus();
  }

  std::string name() const override { return "etcd"; }
  pid_t pid(size_t node) const override { return load_->members().pid(node); }

  absl::Status AwaitHealth() override { return load_->members().AwaitHealth(); }
  size_t LeaderOf(const std::string& /*key*/) override { return load_->members().leader(); }
  std::unique_ptr<StoreConnection> Connect(size_t node) const override {
    return ConnectToEtcd(load_->members().endpoints()[node]);
  }

  absl::Status Fill(const BenchKeys& keys) override { return load_->Fill(keys); }
  LoadResult RunSets(int callers, absl::Duration duration) override {
    return load_->Run(CallKind::kSet, callers, duration);
  }

  void Kill(size_t node) override { load_->members().Kill(node); }
  void Stop(size_t node) override { load_->members().Stop(node); }
  absl::Status Restart(size_t node) override { return load_->members().Restart(node); }
  void SetFrozen(bool frozen) override { load_->SetFrozen(frozen); }

 private:
  const std::string directory_;
  const std::atomic<bool>& stop_;
  std::unique_ptr<EtcdLoad> load_;
};

}  // namespace

absl::Status ComparedCluster::Use(const std::function<absl::Status()>& work) {
  SetFrozen(false);
  absl::Status status = AwaitHealth();
  if (status.ok()) status = work();
  SetFrozen(true);
  if (status.ok() || absl::IsCancelled(status)) return status;
  return absl::UnavailableError(absl::StrCat(name(), ": ", status.message()));
}

double ComparedCluster::ResidentMib(size_t node) const { return ResidentMegabytes(pid(node)) * 1e6 / (1 << 20); }

template <typename Store, typename Setting>
absl::Status ClusterLauncher::Start(const Setting& setting, std::vector<ComparedCluster*>& started) {
  absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
  if (!directory.ok()) return directory.status();
  directories_.push_back(*std::move(directory));
  auto cluster = std::make_unique<Store>(directories_.back()->path(), stop_);
  if (absl::Status status = cluster->Start(setting); !status.ok()) return status;
  cluster->SetFrozen(true);
  started.push_back(cluster.get());
  clusters_.push_back(std::move(cluster));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<ComparedCluster*>> ClusterLauncher::StartEach(const std::vector<std::string>& node_flags) {
  std::vector<ComparedCluster*> started;
  absl::Status status = Start<ComparedTroupe>(node_flags, started);
  if (status.ok() && !etcd_.empty()) status = Start<ComparedEtcd>(etcd_, started);
  if (!status.ok()) return status;
  return started;
}

void ClusterLauncher::KeepLogsOnFailure(const absl::Status& outcome, uint64_t failed_calls) {
  for (const auto& directory : directories_) directory->KeepLogsOnFailure(outcome, failed_calls);
}

}  // namespace troupe
