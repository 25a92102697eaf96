// Bank transfers across shards, on nodes that crash, freeze, are cut off, join and leave. Each transfer happens once,
// and the sum is whole in every atomic read, snapshot and restored backup.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/replica/host/read_budget.h"
#include "tests/sim/harness/any_node_caller.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;

constexpr int kNodes = 4, kAccounts = 8, kClients = 5;
constexpr ShardId kShards = 4;
constexpr Duration kLength = Seconds(10);

// A missing key counts as 0, and so all balances add up to 0.
using Balances = std::map<std::string, std::string>;

struct TransferCoverage {
  int transfers = 0;
  int retries = 0;
  int reads = 0;
  int snapshots = 0;
  int restores = 0;
  int splits = 0;
};

std::string Account(uint64_t number) { return absl::StrCat("account", number); }
// Counts one client's transfers, in the same transactions.
std::string Counter(int client) { return absl::StrCat("counter", client); }
int64_t NumberAt(const Balances& balances, const std::string& key) {
  const auto found = balances.find(key);
  return found == balances.end() ? 0 : std::strtoll(found->second.c_str(), nullptr, 10);
}

class TransferTrial {
 public:
  TransferTrial(uint64_t seed, TransferCoverage& coverage) : seed_(seed), coverage_(coverage) {
    cluster_.shards = kShards;
    cluster_.joins_any_node = true;
    cluster_.slow_disks = seed % 2 == 0;
    if (seed % 3 == 0) cluster_.SetRoundTrip(Milliseconds(10));
    for (int i = 0; i < kAccounts; ++i) everything_.add_keys(Account(i));
    for (int i = 0; i < kClients; ++i) everything_.add_keys(Counter(i));
    everything_.set_atomic(true);
  }
  // Requests in flight call back while the caller exists.
  ~TransferTrial() {
    for (int i = 1; i <= kNodes; ++i) cluster_.Kill(absl::StrCat("n", i));
  }

  void Run() {
    Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"),
                         {.nodes = kNodes, .requests = 0, .length = kLength, .crashes = 3, .cuts = 2, .freezes = 2});
    // The last node joins late, so that replicas move while they have intents.
    for (PlanLine& line : plan) {
      if (line.at == Seconds(0) && line.node == "n4") line.at = caller_.Within(kLength);
    }
    std::ranges::stable_sort(plan, {}, &PlanLine::at);
    for (int client = 0; client < kClients; ++client)
      caller_.After(Milliseconds(10), [this, client] { Transfer(client); });
    caller_.After(Milliseconds(10), [this] { Audit(); });
    caller_.After(caller_.Within(Seconds(3)), [this] { ScanSnapshot(); });
    caller_.After(caller_.Within(kLength), [this] { BackUp(); });
    caller_.After(kLength, [this] {
      stopping_ = true;
      coverage_.splits += cluster_.splits();
    });
    cluster_.SplitAtRandom(kLength);
    cluster_.Run(plan);
    // A disk that was told to fail does so with its next write.
    const auto settled = [this] {
      for (int i = 1; i <= kNodes; ++i) cluster_.Start(absl::StrCat("n", i));
      return running_ == 0;
    };
    ASSERT_TRUE(cluster_.simulator().RunUntil(settled, Seconds(40))) << "a client never got its answer";
    ASSERT_EQ(cluster_.FinishSplits(), "");
    cluster_.simulator().RunUntil([&] { return !settled(); }, Seconds(5));
    CheckThatNothingIsLeft();
    Restore();
  }

 private:
  using Counts = std::array<int64_t, kClients>;

  // `before` is what was acknowledged when the read began.
  void Check(const Balances& balances, const Counts& before, const char* what) const {
    int64_t sum = 0;
    for (int i = 0; i < kAccounts; ++i) sum += NumberAt(balances, Account(i));
    EXPECT_EQ(sum, 0) << what;
    for (int client = 0; client < kClients; ++client) {
      EXPECT_GE(NumberAt(balances, Counter(client)), before[client]) << what << " is stale";
      EXPECT_LE(NumberAt(balances, Counter(client)), acknowledged_[client] + 1) << what;
    }
  }
  static Balances BalancesIn(const kv::v1::BatchGetRequest& request, const kv::v1::BatchGetResponse& response) {
    Balances balances;
    for (int i = 0; i < request.keys_size(); ++i) balances[request.keys(i)] = response.results(i).value();
    return balances;
  }

  // Half of the transfers add blindly. The others move a whole balance, delete its key, and compare what they have
  // read.
  void Transfer(int client) {
    if (stopping_) return static_cast<void>(--running_);
    const uint64_t first = caller_.Below(kAccounts);
    const std::string from = Account(first), to = Account((first + 1 + caller_.Below(kAccounts - 1)) % kAccounts);
    kv::v1::TxnRequest request;
    const auto add = [](kv::v1::TxnRequest& txn, const std::string& key, int64_t by) {
      kv::v1::TxnRequest::Increment& increment = *txn.add_success()->mutable_increment();
      increment.set_key(key);
      increment.set_by(by);
    };
    add(request, Counter(client), 1);
    request.mutable_request_id()->set_client(std::string(16, static_cast<char>('a' + client)));
    request.mutable_request_id()->set_sequence(++sequences_[client]);
    request.mutable_request_id()->set_first_unacked(sequences_[client]);
    if (caller_.Below(2) == 0) {
      add(request, from, -7);
      add(request, to, 7);
      return Commit(client, request);
    }
    kv::v1::GetRequest get;
    get.set_key(from);
    caller_.Call(&TroupeNode::kv, &KvService::Get, get, [this, client, request, add, from, to](const auto& found) {
      if (!found.ok()) return Transfer(client);
      kv::v1::TxnRequest txn = request;
      txn.add_compare()->set_key(from);
      txn.mutable_compare(0)->set_version(found->version());
      txn.add_success()->mutable_delete_()->set_key(from);
      add(txn, to, std::strtoll(found->value().c_str(), nullptr, 10));
      Commit(client, txn);
    });
  }

  void Commit(int client, const kv::v1::TxnRequest& request) {
    caller_.Call(&TroupeNode::kv, &KvService::Txn, request, [this, client, request](const auto& response) {
      if (!response.ok()) {
        ++coverage_.retries;
        return Commit(client, request);
      }
      if (response->succeeded()) {
        ++coverage_.transfers;
        EXPECT_EQ(response->results(0).value(), absl::StrCat(++acknowledged_[client]));
      }
      caller_.After(caller_.Within(Milliseconds(250)), [this, client] { Transfer(client); });
    });
  }

  void Audit() {
    const bool is_last = running_ == 1;
    caller_.Call(&TroupeNode::kv, &KvService::BatchGet, everything_,
                 [this, is_last, before = acknowledged_](const auto& read) {
                   if (read.ok()) {
                     ++coverage_.reads;
                     Check(BalancesIn(everything_, *read), before, "an atomic read");
                     if (is_last) return static_cast<void>(--running_);
                   }
                   caller_.After(caller_.Within(Milliseconds(400)), [this] { Audit(); });
                 });
  }

  void ScanSnapshot() {
    if (stopping_) return;
    caller_.After(Seconds(1) + caller_.Within(Seconds(2)), [this] { ScanSnapshot(); });
    TroupeNode* const node = caller_.AnyNode();
    if (node == nullptr) return;
    kv::v1::ScanRequest request;
    request.set_snapshot(true);
    const auto balances = std::make_shared<Balances>();
    const auto take = [balances](const kv::v1::ScanResponse& response, const std::function<void()>& next) {
      for (const kv::v1::Entry& entry : response.entries()) (*balances)[entry.key()] = entry.value();
      next();
    };
    node->kv().Scan(request, Seconds(2), {take, [this, balances, before = acknowledged_](const absl::Status& status) {
                                            if (!status.ok()) return;
                                            ++coverage_.snapshots;
                                            Check(*balances, before, "a snapshot");
                                          }});
  }

  void BackUp() {
    backup_.Clear();
    before_backup_ = acknowledged_;
    kv::v1::OpenSnapshotRequest open;
    open.set_known_version(kNewestClusterVersion);
    caller_.Call(&TroupeNode::backup, &BackupService::OpenSnapshot, open,
                 [this](const auto& snapshot) { snapshot.ok() ? CopyShard(*snapshot, 0) : BackUp(); });
  }

  void CopyShard(const kv::v1::OpenSnapshotResponse& snapshot, int shard) {
    if (shard == snapshot.shards_size()) return static_cast<void>(--running_);
    kv::v1::ReadShardRequest request;
    request.set_shard(static_cast<uint32_t>(shard));
    request.set_moment(snapshot.shards(shard).moment());
    caller_.Call(&TroupeNode::backup, &BackupService::ReadShard, request, [this, snapshot, shard](const auto& part) {
      if (absl::IsAborted(part.status())) return BackUp();
      if (part.ok()) backup_.mutable_keys()->MergeFrom(part->keys());
      caller_.After(caller_.Within(Milliseconds(300)),
                    [this, snapshot, next = shard + part.ok()] { CopyShard(snapshot, next); });
    });
  }

  void CheckThatNothingIsLeft() {
    EXPECT_TRUE(cluster_.simulator().RunUntil([] { return ReadBudget::ReservedInSimulation() == 0; }, kMaxTimeout))
        << "idle nodes hold memory for reads";
    for (const ShardId shard : cluster_.shard_map().shards()) {
      absl::StatusOr<ScanResult> rows;
      bool answered = false;
      const ScanShard scan{.request = {.max_entries = 1000, .max_bytes = 1 << 20, .kind = SystemKind::kTxn}};
      caller_.AnyNode()->kv().router().Scan(shard, scan, Seconds(10)).Then([&](absl::StatusOr<ScanResult> result) {
        rows = std::move(result);
        answered = true;
      });
      ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return answered; }, Seconds(20)));
      ASSERT_EQ(rows.status(), absl::OkStatus());
      for (const KeyRecord& row : rows->entries) EXPECT_TRUE(row.key.starts_with("f/")) << row.key << " is left";
    }
  }

  void Restore() {
    if (backup_.keys().empty()) return;
    SimCluster restored(seed_);
    restored.shards = 3;
    restored.Start("n1");
    restored.simulator().RunFor(Seconds(1));
    restored.node("n1")->backup().RestoreKeys(backup_, Seconds(1),
                                              [](const auto& done) { EXPECT_EQ(done.status(), absl::OkStatus()); });
    restored.simulator().RunFor(Seconds(1));
    Balances balances;
    for (const std::string& key : everything_.keys()) balances[key] = restored.Get("n1", key);
    Check(balances, before_backup_, "a restored backup");
    ++coverage_.restores;
  }

  const uint64_t seed_;
  TransferCoverage& coverage_;
  SimCluster cluster_{seed_};
  AnyNodeCaller caller_{cluster_, kNodes};
  kv::v1::BatchGetRequest everything_;
  Counts acknowledged_ = {};
  std::array<uint64_t, kClients> sequences_ = {};
  kv::v1::RestoreKeysRequest backup_;
  Counts before_backup_ = {};
  int running_ = kClients + 2;  // with the backup and the audit, which ends last
  bool stopping_ = false;
};

TEST(TransferSeedsTest, EachHappensOnceAndTheSumIsAlwaysWhole) {
  constexpr uint64_t kDefaultSeeds = 30;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  const uint64_t count = seeds.size();
  TransferCoverage coverage;
  for (const uint64_t seed : seeds) {
    SCOPED_TRACE(ReplayCommand(seed));
    TransferTrial(seed, coverage).Run();
  }
  std::cout << count << " seeds, " << coverage.transfers << " transfers, " << coverage.retries << " retries, "
            << coverage.reads << " atomic reads, " << coverage.snapshots << " snapshots, " << coverage.restores
            << " restored backups, " << coverage.splits << " splits\n";
  if (count < kDefaultSeeds) return;
  EXPECT_GT(coverage.transfers, 30 * count);
  EXPECT_GT(coverage.retries, count);
  EXPECT_GT(coverage.reads, 5 * count);
  EXPECT_GT(coverage.snapshots, count / 2);
  EXPECT_GT(coverage.splits, count / 4);
  EXPECT_GT(coverage.restores, count * 3 / 4);
}

}  // namespace
}  // namespace troupe::sim
