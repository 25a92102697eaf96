// Keys with an end, on three nodes that crash and freeze, and whose times of day jump: none ends early, and none late.
#include <functional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/limits.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

constexpr int kKeys = 10'000;
constexpr Duration kLength = absl::Seconds(60);
constexpr Duration kTimeout = absl::Seconds(5);

class Keys {
 public:
  // A key may be there for `late` after its end.
  Keys(uint64_t seed, Duration late) : cluster_(seed), random_(Random(seed).Split("keys")), late_(late) {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    cluster_.simulator().RunUntil([this] { return cluster_.NodesMayFail("n1") == 1; }, absl::Minutes(1));
    for (int i = 0; i < kKeys; ++i) At(Within(kLength), [this, i] { Set(i); });
  }

  void Jump(const std::string& node, Duration by) {
    At(Within(kLength), [this, node, by] { cluster_.SetWallTime(node, absl::UnixEpoch() + absl::Hours(50) + by); });
  }
  void Crash(const std::string& node, Duration at) {
    At(at, [this, node] { cluster_.Kill(node); });
    At(at + absl::Seconds(2), [this, node] { cluster_.Start(node); });
  }
  void Freeze(const std::string& node, Duration at) {
    At(at, [this, node] { cluster_.Freeze(node, absl::Seconds(4)); });
  }

  void Split(Duration at) {
    At(at, [this] { cluster_.RequestShards(cluster_.shard_map().size() + 2); });
  }

  void Run() {
    cluster_.simulator().RunFor(kLength + absl::Seconds(50));
    EXPECT_EQ(cluster_.CheckSplits(), "");
    EXPECT_GT(there_, kKeys / 2);
    EXPECT_GT(gone_, kKeys / 2);
  }

 private:
  Duration Within(Duration length) {
    return absl::Milliseconds(random_.Below(static_cast<uint64_t>(absl::ToInt64Milliseconds(length))));
  }
  void At(Duration after, std::function<void()> what) {
    Simulator& simulator = cluster_.simulator();
    simulator.At(simulator.Now() + after, /*node=*/0, Simulator::Kind::kEvent, std::move(what));
  }
  // A node that is up; null if none is.
  TroupeNode* AnyNode() {
    for (uint64_t first = random_.Below(3), i = 0; i < 3; ++i) {
      const std::string name = absl::StrCat("n", (first + i) % 3 + 1);
      if (cluster_.up(name) && cluster_.ready(name)) return cluster_.node(name);
    }
    return nullptr;
  }

  void Set(int i) {
    TroupeNode* node = AnyNode();
    if (node == nullptr) return;
    const Duration ttl = absl::Seconds(1) + Within(absl::Seconds(30));
    kv::v1::SetRequest request;
    request.set_key(absl::StrCat("key", i));
    request.set_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(ttl)));
    const Instant called = cluster_.simulator().Now();
    node->kv().Set(request, kTimeout, [=, this](const absl::StatusOr<kv::v1::SetResponse>& set) {
      if (!set.ok()) return;
      const Instant returned = cluster_.simulator().Now();
      At(ttl - absl::Milliseconds(20) - (returned - called), [=, this] { Look(i, called + ttl, Instant::Never()); });
      At(ttl + late_, [=, this] { Look(i, called + ttl, returned + ttl + late_); });
    });
  }

  // The key must be there until `not_before`, and gone from `not_after` on.
  void Look(int i, Instant not_before, Instant not_after) {
    TroupeNode* node = AnyNode();
    if (node == nullptr) return;
    kv::v1::GetRequest request;
    request.set_key(absl::StrCat("key", i));
    const Instant called = cluster_.simulator().Now();
    node->kv().Get(request, kTimeout, [=, this](const absl::StatusOr<kv::v1::GetResponse>& got) {
      if (absl::IsNotFound(got.status())) {
        ++gone_;
        EXPECT_GE(cluster_.simulator().Now(), not_before) << "key" << i << " ended early";
      } else if (got.ok()) {
        ++there_;
        EXPECT_LT(called, not_after) << "key" << i << " ended late";
      }
    });
  }

  SimCluster cluster_;
  Random random_;
  const Duration late_;
  int there_ = 0, gone_ = 0;
};

TEST(ExpiryTest, KeysEndWithinASecondAfterTheirTimeWhateverTheTimesOfDay) {
  Keys keys(/*seed=*/1, /*late=*/absl::Seconds(1));
  for (const char* node : {"n1", "n2", "n3"}) {
    for (const Duration by : {absl::Hours(1), -absl::Hours(1), absl::Hours(24 * 365), absl::ZeroDuration()}) {
      keys.Jump(node, by);
    }
  }
  for (const int second : {15, 30, 45}) keys.Split(absl::Seconds(second));
  keys.Run();
}

using MassExpiryTest = ClusterFixture;

TEST_F(MassExpiryTest, KeysThatExpireTogetherAreDeletedWithinASecond) {
  constexpr size_t kBatches = 40;
  constexpr Duration kTtl = absl::Seconds(10);
  Start({"n1"});
  for (size_t batch = 0; batch < kBatches; ++batch) {
    kv::v1::BatchWriteRequest request;
    for (size_t i = 0; i < kMaxBatchKeys; ++i) {
      kv::v1::BatchWriteRequest::Write& write = *request.add_writes();
      write.set_key(absl::StrCat("{tag}", batch, "/", i));
      write.set_value("");
      write.set_ttl_ms(absl::ToInt64Milliseconds(kTtl));
    }
    ASSERT_EQ(Call(cluster_.node("n1")->kv(), &KvService::BatchWrite, request).status(), absl::OkStatus());
  }
  // Reads hide an expired key at once, but only its deletion gets a revision, and so an event.
  const auto revision = [&] {
    return Await(RouterOn("n1").State(RouterOn("n1").map().ShardOf("{tag}"), kTimeout)).value().revision;
  };
  const uint64_t written = revision();
  cluster_.simulator().RunFor(kTtl + absl::Seconds(1));
  EXPECT_EQ(revision() - written, kBatches * kMaxBatchKeys);
}

TEST(ExpiryTest, AFailoverMakesThemLateByItselfAndNeverEarly) {
  for (uint64_t seed = 2; seed <= 4; ++seed) {
    Keys keys(seed, /*late=*/absl::Seconds(4));
    keys.Jump("n2", absl::Hours(100));
    keys.Crash("n1", absl::Seconds(10));
    keys.Freeze("n2", absl::Seconds(20));
    keys.Crash("n3", absl::Seconds(30));
    keys.Freeze("n1", absl::Seconds(40));
    keys.Crash("n2", absl::Seconds(50));
    keys.Run();
  }
}

}  // namespace
}  // namespace troupe::sim
