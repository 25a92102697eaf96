// Watches under crashes, pauses, partitions and replica moves. Clients resume by cursor on any node, and must see no
// gap or duplicate and end with the store's content. Transfers by Txn must conserve their sum in every message.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/watch/test_watcher.h"
#include "kvstore/watch/watch_service.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using KeyValues = std::map<std::string, std::string>;

constexpr int kNodes = 5;
constexpr Duration kLength = Seconds(15);
constexpr Duration kTimeout = Seconds(5);
constexpr char kBank[] = "app/{bank}";
constexpr char kCounters[] = "app/counter/";

// What the runs exercised.
struct Coverage {
  size_t events = 0;
  size_t expiries = 0;
  size_t transfers = 0;
  size_t broken_streams = 0;
  size_t moved_replicas = 0;
  size_t splits = 0;
};

int64_t BalanceOf(const std::string& value) { return value.empty() ? 0 : std::stoll(value); }

int64_t SumOfAccounts(const KeyValues& keys) {
  int64_t sum = 0;
  for (const auto& [key, value] : keys) sum += key.starts_with(kBank) ? BalanceOf(value) : 0;
  return sum;
}

class WatchTrial {
 public:
  WatchTrial(uint64_t seed, Coverage& coverage)
      : coverage_(coverage), cluster_(seed), random_(cluster_.simulator().StreamFor("watch")) {
    cluster_.shards = 4;
    cluster_.joins_any_node = true;
    cluster_.slow_disks = true;
    cluster_.network().model().loss = seed % 2 * 50;
    cluster_.verbs = {{"increment", [this](const PlanLine& line) { Increment(line.node); }},
                      {"transfer", [this](const PlanLine& line) { Transfer(line.node); }},
                      {"expiring", [this](const PlanLine& line) { SetExpiring(line.node); }},
                      {"watch", [this](const PlanLine& line) { AddClient(line.arguments[0]); }}};
  }

  void Run() {
    TendClients();
    cluster_.SplitAtRandom(kLength);
    cluster_.Run(DrawWatchPlan());
    coverage_.splits += cluster_.splits();
    cluster_.Heal();
    for (int i = 0; i < kNodes; ++i) cluster_.Start(NodeName(i));
    cluster_.simulator().RunFor(Seconds(10));
    ASSERT_EQ(cluster_.FinishSplits(), "");
    settling_ = true;
    std::optional<KeyValues> stored;
    const auto all_equal = [&] {
      stored = Stored();
      return stored.has_value() && std::ranges::all_of(clients_, [&](const Client& client) {
               return client.watcher.synced() && client.watcher.cache == PartOf(*stored, client);
             });
    };
    for (int i = 0; i < 60 && !all_equal(); ++i) cluster_.simulator().RunFor(Seconds(1));
    ASSERT_TRUE(stored.has_value());
    EXPECT_EQ(SumOfAccounts(*stored), 0);
    for (const Client& client : clients_) {
      EXPECT_TRUE(client.watcher.synced());
      EXPECT_EQ(client.watcher.cache, PartOf(*stored, client));
      for (const std::string& event : client.watcher.Events()) {
        ++coverage_.events;
        coverage_.expiries += event.starts_with("EXPIRE");
      }
    }
    const ClusterMap map = cluster_.node("n1")->map();
    for (const auto& [shard, group] : map.groups) {
      for (const raft::ReplicaId replica : group.members) coverage_.moved_replicas += NodeOf(replica) > kFounder + 2;
    }
  }

 private:
  struct Client {
    explicit Client(const std::string& prefix) : watcher(prefix, /*prefix=*/true, /*initial_state=*/true) {}

    TestWatcher watcher;
    WatchHandle handle;
  };

  static std::string NodeName(uint64_t index) { return absl::StrCat("n", index + 1); }
  static KeyValues PartOf(KeyValues keys, const Client& client) {
    std::erase_if(keys, [&](const auto& each) { return !each.first.starts_with(client.watcher.request.key()); });
    return keys;
  }
  std::string AnyNode() { return NodeName(random_.Below(kNodes)); }
  Duration Moment() { return Milliseconds(random_.Below(static_cast<uint64_t>(absl::ToInt64Milliseconds(kLength)))); }

  Plan DrawWatchPlan() {
    Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"),
                         {.nodes = kNodes, .requests = 100, .length = kLength, .crashes = 6, .cuts = 2, .freezes = 1});
    // Two nodes join later, and replicas move to them.
    for (PlanLine& line : plan) {
      if (line.at == Seconds(0) && line.node > "n3") line.at = Seconds(2) + Moment() / 2;
    }
    for (int i = 0; i < 600; ++i) {
      plan.push_back({Moment(), AnyNode(), i % 10 == 0 ? "expiring" : i % 2 == 0 ? "transfer" : "increment"});
    }
    for (const char* prefix : {"", "app/", kBank, kCounters}) {
      for (const Duration at : {Seconds(1), Moment()}) plan.push_back({at, "n1", "watch", {prefix}});
    }
    std::ranges::stable_sort(plan, {}, &PlanLine::at);
    return plan;
  }

  void AddClient(const std::string& prefix) {
    TestWatcher& watcher = clients_.emplace_back(prefix).watcher;
    watcher.counter_prefix = kCounters;
    watcher.paused = random_.PerMille(500);
    watcher.after_message = [&watcher] { EXPECT_EQ(SumOfAccounts(watcher.cache), 0); };
  }

  // Slow clients take a message now and then, and all sometimes switch nodes without need.
  void TendClients() {
    for (Client& client : clients_) {
      TestWatcher& watcher = client.watcher;
      if (settling_ || random_.PerMille(100)) watcher.AskForNext();
      const bool connected = client.handle != nullptr && !watcher.status.has_value();
      const std::string node = AnyNode();
      if ((connected && (settling_ || !random_.PerMille(10))) || !cluster_.ready(node)) continue;
      if (watcher.status.has_value()) {
        EXPECT_EQ(watcher.code(), absl::StatusCode::kUnavailable) << *watcher.status;
        ++coverage_.broken_streams;
      }
      client.handle = cluster_.node(node)->watch().Watch(watcher.request, watcher.Connect());
    }
    Simulator& simulator = cluster_.simulator();
    simulator.At(simulator.Now() + Milliseconds(20), /*node=*/0, Simulator::Kind::kEvent, [this] { TendClients(); });
  }

  void Increment(const std::string& node) {
    kv::v1::IncrementRequest request;
    request.set_key(absl::StrCat(kCounters, random_.Below(10)));
    request.set_by(1);
    if (cluster_.ready(node)) cluster_.node(node)->kv().Increment(request, kTimeout, [](const auto&) {});
  }

  void SetExpiring(const std::string& node) {
    kv::v1::SetRequest request;
    request.set_key(absl::StrCat("app/expiring/", random_.Below(5)));
    request.set_value(node);
    request.set_ttl_ms(1 + random_.Below(1500));
    if (cluster_.ready(node)) cluster_.node(node)->kv().Set(request, kTimeout, [](const auto&) {});
  }

  // Reads two accounts, and a moment later writes both if neither has changed.
  void Transfer(const std::string& node) {
    if (!cluster_.ready(node)) return;
    const uint64_t from = random_.Below(5), to = (from + 1 + random_.Below(4)) % 5;
    kv::v1::TxnRequest read;
    for (const uint64_t account : {from, to}) read.add_success()->mutable_get()->set_key(absl::StrCat(kBank, account));
    cluster_.node(node)->kv().Txn(read, kTimeout, [this, read](const absl::StatusOr<kv::v1::TxnResponse>& balances) {
      if (!balances.ok()) return;
      Simulator& simulator = cluster_.simulator();
      simulator.At(simulator.Now() + Milliseconds(random_.Below(50)), /*node=*/0, Simulator::Kind::kEvent,
                   [this, read, balances = *balances] { CommitTransfer(read, balances); });
    });
  }

  void CommitTransfer(const kv::v1::TxnRequest& read, const kv::v1::TxnResponse& balances) {
    const auto amount = static_cast<int64_t>(1 + random_.Below(100));
    kv::v1::TxnRequest write;
    for (int i = 0; i < 2; ++i) {
      kv::v1::TxnRequest::Compare& compare = *write.add_compare();
      compare.set_key(read.success(i).get().key());
      compare.set_version(balances.results(i).version());
      kv::v1::TxnRequest::Put& put = *write.add_success()->mutable_put();
      put.set_key(compare.key());
      put.set_value(absl::StrCat(BalanceOf(balances.results(i).value()) + (i == 0 ? -amount : amount)));
    }
    const std::string node = AnyNode();
    if (!cluster_.ready(node)) return;
    cluster_.node(node)->kv().Txn(write, kTimeout, [&coverage = coverage_](const auto& response) {
      coverage.transfers += response.ok() && response->succeeded();
    });
  }

  std::optional<KeyValues> Stored() {
    if (!cluster_.ready("n1")) return std::nullopt;
    kv::v1::ListRequest request;
    request.set_page_size(1000);
    std::optional<absl::StatusOr<kv::v1::ListResponse>> page;
    cluster_.node("n1")->kv().List(request, kTimeout, [&](auto response) { page = std::move(response); });
    cluster_.simulator().RunUntil([&] { return page.has_value(); }, 2 * kTimeout);
    if (!page.value().ok()) return std::nullopt;
    KeyValues stored;
    for (const auto& entry : (*page)->entries()) stored[entry.key()] = entry.value();
    return stored;
  }

  Coverage& coverage_;
  std::deque<Client> clients_;
  SimCluster cluster_;
  Random random_;
  bool settling_ = false;
};

TEST(WatchTest, ACacheEqualsTheStoreAndTransfersConserveTheirSum) {
  constexpr uint64_t kDefaultSeeds = 16;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  const uint64_t count = seeds.size();
  Coverage coverage;
  for (const uint64_t seed : seeds) {
    SCOPED_TRACE(ReplayCommand(seed));
    WatchTrial(seed, coverage).Run();
    if (HasFailure()) break;
  }
  std::cout << count << " seeds, " << coverage.events << " events, " << coverage.expiries << " expiries, "
            << coverage.transfers << " transfers, " << coverage.broken_streams << " broken streams, "
            << coverage.moved_replicas << " replicas moved, " << coverage.splits << " splits\n";
  if (count < kDefaultSeeds || HasFailure()) return;
  EXPECT_GT(coverage.events, 500 * count);
  EXPECT_GT(coverage.expiries, 10 * count);
  EXPECT_GT(coverage.transfers, 30 * count);
  EXPECT_GT(coverage.broken_streams, 3 * count);
  EXPECT_GT(coverage.splits, count / 2);
  EXPECT_GT(coverage.moved_replicas, 2 * count);
}

TEST(WatchTest, AnIsolatedLeaderEndsItsWatchesAndAnotherNodeResumesThem) {
  SimCluster cluster(/*seed=*/1);
  cluster.shards = 2;
  Simulator& simulator = cluster.simulator();
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  simulator.RunFor(Seconds(20));
  const Routes& routes = cluster.node("n1")->kv().router().routes();
  const std::string leader = routes.NodeNameOf(routes.LeaderOf(routes.shard_map().ShardOf("k")));
  const std::string other = leader == "n1" ? "n2" : "n1";
  TestWatcher watcher("k", /*prefix=*/false);
  WatchHandle handle = cluster.node(leader)->watch().Watch(watcher.request, watcher.Connect());
  ASSERT_TRUE(simulator.RunUntil([&] { return watcher.synced(); }, Seconds(1)));

  cluster.Isolate(leader);
  simulator.RunFor(Seconds(10));
  ASSERT_TRUE(cluster.Set(other, "k", "missed").ok());
  EXPECT_FALSE(watcher.status.has_value());
  simulator.RunFor(Seconds(6));
  EXPECT_EQ(watcher.code(), absl::StatusCode::kUnavailable);
  handle = cluster.node(other)->watch().Watch(watcher.request, watcher.Connect());
  simulator.RunFor(Seconds(1));
  EXPECT_EQ(watcher.Events(), std::vector<std::string>{"PUT k=missed"});
}

}  // namespace
}  // namespace troupe::sim
