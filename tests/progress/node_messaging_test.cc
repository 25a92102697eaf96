// The messaging services of simulated nodes, and the work that reading a state pool takes.
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/workers/worker_pools.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/row_cache.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

class NodeMessagingTest : public ClusterFixture {
 protected:
  NodeMessagingTest() {
    cluster_.shards = 2;
    cluster_.max_log_bytes = 64 << 20;
    cluster_.make_disk = [this] {
      auto disk = std::make_unique<SteadyDisk>();
      disk_ = disk.get();
      return disk;
    };
  }

  void StartNode() {
    Start({"n1"});
    cluster_.simulator().RunFor(absl::Seconds(2));
  }
  TroupeNode& node() { return *cluster_.node("n1"); }

  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Send(const Service& service,
                                void (Service::*method)(const Request&, Duration, Done<Response>) const,
                                const Request& request) {
    auto [future, reply] = MakeFuture<Response>();
    (service.*method)(request, kTimeout, std::move(reply));
    return Await(std::move(future));
  }

  // Each member has a row of its own.
  static std::string MemberJson(int n) {
    return absl::StrCat(R"({"n":)", n, R"(,"t":")", std::string(250, 'x'), R"("})");
  }
  // Returns the document.
  std::string CreatePool(const std::string& pool, int members) {
    std::string json;
    for (int i = 0; i < members; ++i) absl::StrAppend(&json, i == 0 ? "{" : ",", "\"", 1000 + i, "\":", MemberJson(0));
    messaging::v1::CreateStatePoolRequest request;
    request.set_pool(pool);
    request.set_initial_json(json + "}");
    EXPECT_EQ(Send(node().state_pools(), &StatePools::CreateStatePool, request).status(), absl::OkStatus());
    return request.initial_json();
  }
  void IncrementFirstMember(const std::string& pool) {
    messaging::v1::UpdateStateRequest request;
    request.set_pool(pool);
    auto& operation = *request.add_operations();
    operation.add_path("1000");
    operation.add_path("n");
    operation.set_add_json("1");
    EXPECT_EQ(Send(node().state_pools(), &StatePools::UpdateState, request).status(), absl::OkStatus());
  }
  static messaging::v1::GetStateRequest RootOf(const std::string& pool) {
    messaging::v1::GetStateRequest request;
    request.set_pool(pool);
    return request;
  }
  int64_t BytesOfActivePools() {
    for (const auto& [type, stats] : node().virtual_actors().stats().All()) {
      if (type == kStatePoolActorType) return stats->active_bytes;
    }
    return 0;
  }

  SteadyDisk* disk_ = nullptr;
};

TEST_F(NodeMessagingTest, ANodeWithoutAnAppHasAllServices) {
  StartNode();
  messaging::v1::CreateTopicRequest topic;
  topic.set_topic("t");
  EXPECT_TRUE(Send(node().durable_topics(), &DurableTopics::CreateTopic, topic).ok());
  CreatePool("p", 1);
  EXPECT_TRUE(Call(node().pubsub(), &PubSub::ListSubscriptions, {}).ok());
  auto [pools, reply] = MakeFuture<messaging::v1::ListWorkerPoolsResponse>();
  node().worker_pools().List(kTimeout, std::move(reply));
  EXPECT_TRUE(Await(std::move(pools)).ok());
}

TEST_F(NodeMessagingTest, AWatcherOfAWholePoolLoadsOnlyTheRowsThatChanged) {
  StartNode();
  std::string expected = CreatePool("p", 1200);
  const auto seen = std::make_shared<std::string>();
  const auto take = [seen](const messaging::v1::StateValue& value, const std::function<void()>& next) {
    if (value.version() != 0) *seen = value.json();
    next();
  };
  const std::shared_ptr<void> watch = node().state_pools().WatchState(RootOf("p"), {take, [](const absl::Status&) {}});
  ASSERT_TRUE(Eventually([&] { return *seen == expected; }));
  EXPECT_GT(disk_->lookups(), 1200U);
  for (int n = 1; n <= 5; ++n) {
    const uint64_t before = disk_->lookups();
    IncrementFirstMember("p");
    expected.replace(expected.find(MemberJson(n - 1)), MemberJson(n).size(), MemberJson(n));
    ASSERT_TRUE(Eventually([&] { return *seen == expected; }));
    EXPECT_LE(disk_->lookups() - before, 20U);
  }
  // The last reply, and the rows.
  EXPECT_GT(BytesOfActivePools(), 2 * std::ssize(expected));
}

TEST_F(NodeMessagingTest, APoolWhoseRowsExceedTheMemoryBudgetIsReadAndEvicted) {
  cluster_.budget.active_actor_bytes = 64 << 10;
  StartNode();
  const std::string document = CreatePool("p", 300);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Send(node().state_pools(), &StatePools::GetState, RootOf("p")).value().json(), document);
    EXPECT_LE(BytesOfActivePools(), 64 << 10);
  }
}

TEST(RowCacheTest, KeepsRowsOnlyThroughConsecutiveBatchesAndWithinItsLimit) {
  durable::RowCache cache;
  const auto survives = [&](uint64_t before, uint64_t after) {
    cache.Put(1, "a");
    internal::v1::TurnBatch batch;
    batch.set_state_before(before);
    batch.set_state_after(after);
    if (before == 0) batch.mutable_load();
    cache.Follow(batch);
    return cache.Find(1) != nullptr;
  };
  EXPECT_FALSE(survives(0, 1));
  EXPECT_TRUE(survives(0, 1));
  EXPECT_TRUE(survives(1, 2));
  EXPECT_FALSE(survives(3, 4));
  EXPECT_FALSE(survives(0, 5));
  for (uint64_t row = 0; row < 5; ++row) cache.Put(row, std::string(1 << 20, 'x'));
  EXPECT_LE(cache.bytes(), durable::RowCache::kMaxBytes);
}

}  // namespace
}  // namespace troupe::sim
