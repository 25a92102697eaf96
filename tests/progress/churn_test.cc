// What remains of nodes that have left, and of deleted topics and state pools.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/owner/expiry_sweeper.h"
#include "durable/actors/rows/tombstones.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/service/router.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

using durable::TombstoneTable;

class NodeChurnTest : public ClusterFixture {
 protected:
  void SetUp() override {
    cluster_.shards = 4;
    cluster_.placement = [](const std::string& node) { return PlacementSettings{.storage = node.starts_with('n')}; };
    StartThree();
  }

  void Remove(const std::string& node) {
    const Future<void> left = cluster_.node(node)->cluster().Leave(kTimeout);
    cluster_.simulator().RunFor(absl::Seconds(1));
    cluster_.Kill(node);
  }

  std::vector<uint64_t> IdleBytesByLane() {
    cluster_.simulator().RunFor(absl::Seconds(40));
    std::vector<uint64_t> bytes;
    for (const Lane lane : {Lane::kControl, Lane::kActors, Lane::kBeats}) {
      const uint64_t before = cluster_.network().bytes_sent(lane);
      cluster_.simulator().RunFor(absl::Seconds(20));
      bytes.push_back(cluster_.network().bytes_sent(lane) - before);
    }
    return bytes;
  }
};

TEST_F(NodeChurnTest, NodesThatHaveLeftAddNoIdleTraffic) {
  Start({"app10"});
  const std::vector<uint64_t> before = IdleBytesByLane();
  for (int i = 10; i < 40; ++i) {
    Start({absl::StrCat("app", i + 1)});
    Remove(absl::StrCat("app", i));
  }
  const std::vector<uint64_t> after = IdleBytesByLane();
  for (size_t lane = 0; lane < before.size(); ++lane) EXPECT_LE(after[lane], before[lane] * 11 / 10) << lane;
}

TEST_F(NodeChurnTest, ACrashedApplicationNodeIsForgottenAlthoughTheMapLeaderNeverKnewIt) {
  Start({"witness", "app"});
  cluster_.Kill("app");
  cluster_.simulator().RunFor(absl::Seconds(15));
  for (const char* node : {"n1", "n2", "n3"}) cluster_.Kill(node);
  StartThree();
  cluster_.simulator().RunFor(kDefaultReplaceAfter + absl::Seconds(30));
  EXPECT_EQ(cluster_.node("witness")->cluster().Members().front().state, swim::State::kLeft);
}

TEST_F(NodeChurnTest, ANodeThatHasSeenPeersReplacedStillHandsOverBeforeItStops) {
  for (const int old : {2, 3}) {
    Start({absl::StrCat("n", old + 2)});
    cluster_.Kill(absl::StrCat("n", old));
    cluster::v1::DecommissionNodeRequest request;
    request.set_name(absl::StrCat("n", old));
    PlacementService& service = cluster_.node("n1")->placement_service();
    ASSERT_TRUE(Eventually([&] { return Call(service, &PlacementService::DecommissionNode, request).ok(); }));
    cluster_.simulator().RunFor(absl::Minutes(1));
  }
  // Without a successor that answers, the handover cannot finish.
  for (const char* node : {"n4", "n5"}) cluster_.Freeze(node, absl::Seconds(1));
  const auto handed_over = std::make_shared<bool>(false);
  cluster_.node("n1")->HandOver(kTimeout).Then([=](const absl::Status& status) { *handed_over = status.ok(); });
  cluster_.simulator().RunFor(absl::Milliseconds(500));
  EXPECT_FALSE(*handed_over);
  cluster_.simulator().RunFor(absl::Seconds(3));
  EXPECT_TRUE(*handed_over);
}

TEST(TombstoneTableTest, ItIsExactUntilFullAndThenNeverTooLow) {
  TombstoneTable table;
  const auto number = [](uint64_t name) { return 1 + name * 7919 % 5003; };
  uint64_t names = 0;
  for (; names < TombstoneTable::kMaxNames; ++names) table.Add(absl::StrCat(names), number(names));
  table.Add("1", 1);
  for (uint64_t name = 0; name < names; ++name) ASSERT_EQ(table.NumberOf(absl::StrCat(name)), number(name));
  EXPECT_EQ(table.NumberOf("new"), 0U);

  table.Add("busy", uint64_t{1} << 40);
  for (; names < 5000; ++names) table.Add(absl::StrCat(names), number(names));
  EXPECT_LT(table.Encode().size(), 11 * TombstoneTable::kMaxNames);
  table = TombstoneTable::Decode(table.Encode()).value();
  for (uint64_t name = 0; name < names; ++name) ASSERT_GE(table.NumberOf(absl::StrCat(name)), number(name));
  EXPECT_EQ(table.NumberOf("busy"), uint64_t{1} << 40);
  EXPECT_LT(table.NumberOf("new"), 5003U);
}

TEST(TombstoneTableTest, TheStoredFormat) {
  // The floor, the hash of the empty name, and its distance to the floor.
  const std::string stored = "\x05\xc2\x94\xd3\x38\x05\x80\x06\x2d\x02";
  const TombstoneTable table = TombstoneTable::Decode(stored).value();
  EXPECT_EQ(table.NumberOf(""), 7U);
  EXPECT_EQ(table.NumberOf("other"), 5U);
  EXPECT_EQ(table.Encode(), stored);
  EXPECT_FALSE(TombstoneTable::Decode(stored.substr(0, 9)).has_value());
  const ShardMap finest = ShardMap::Founding(kBuckets);
  for (const char* actor : {"troupe.topic:t", "troupe.state:{p}%"}) {
    const std::string key = TombstoneTable::KeyFor(actor);
    EXPECT_EQ(finest.ShardOf(key), finest.ShardOf(durable::ActorKeys(actor).Head()));
  }
}

class TombstoneSweepTest : public MessagingFixture {
 protected:
  void UseAndDelete() {
    ASSERT_EQ(CreateTopic(), "created: true");
    for (int i = 0; i < 5; ++i) Append(std::vector<std::string>(100, "m"));
    ASSERT_EQ(CreatePool(" quota_bytes: 1000000 initial_json: '{\"a\": \"" + std::string(200'000, 'a') + "\"}'"),
              "created: true");
    ASSERT_EQ(Call(&DurableTopics::DeleteTopic, "topic: 't'"), "deleted: true");
    ASSERT_EQ(Call(&StatePools::DeleteStatePool, "pool: 'p'"), "deleted: true");
  }

  void Put(const std::string& key, const std::string& value) {
    const WriteKeys write = OneWrite({.key = key, .value = value, .kind = SystemKind::kActor});
    ASSERT_TRUE(cluster_.Await(cluster_.AnyNode().kv().router().Write(write, kMessagingTimeout)).ok());
  }

  // The first letter of each row's key.
  std::string RowsAfter(Duration duration = durable::ExpirySweeper::kInterval + absl::Seconds(10)) {
    cluster_.RunFor(duration);
    const std::vector<std::string> keys = cluster_.Keys(SystemKind::kActor).value();
    std::string letters;
    for (const std::string& key : keys) letters += key.front();
    std::ranges::sort(letters);
    return letters;
  }
};

TEST_F(TombstoneSweepTest, TheRowsOfDeletedNamesGoAndTheNumberingContinues) {
  UseAndDelete();
  EXPECT_EQ(RowsAfter(), "gg");
  EXPECT_EQ(Fetch(), "NOT_FOUND");
  EXPECT_EQ(Json(), "NOT_FOUND");
  EXPECT_EQ(ActorRows(), 2U);

  UseAndDelete();
  EXPECT_EQ(RowsAfter(), "gg");
  KillOwnerOf("troupe.topic:t");
  CreateTopic();
  EXPECT_EQ(Append({"a"}), "sequence: 1003");
  EXPECT_EQ(Fetch(), "1003=a next 1004 skipped 0");
  EXPECT_EQ(Fetch(" from: 1000"), "1003=a next 1004 skipped 3");
  CreatePool();
  EXPECT_EQ(Call(&StatePools::GetState, "pool: 'p'"), R"(version: 5 json: "{}")");
}

TEST_F(TombstoneSweepTest, AnOwnerThatHasCachedASweptTombstoneLoadsItAgain) {
  UseAndDelete();
  for (int minute = 0; minute < 11; ++minute) {
    ASSERT_EQ(Fetch(), "NOT_FOUND");
    if (RowsAfter(absl::Minutes(1)) == "gg") break;
  }
  ASSERT_EQ(ActorRows(), 2U);
  EXPECT_EQ(CreateTopic(), "created: true");
  EXPECT_EQ(Append({"a"}), "sequence: 502");
}

TEST_F(TombstoneSweepTest, LiveNamesRecentReceiptsAndPoolsWithLeakedRowsStay) {
  UseAndDelete();
  Put(durable::ActorKeys("troupe.state:p").Data(12345), "leaked");
  Call(&DurableTopics::CreateTopic, "topic: 'live'");
  Call(&StatePools::CreateStatePool, "pool: 'live'");
  CreateTopic();
  cluster_.RunFor(durable::ExpirySweeper::kInterval - absl::Seconds(40));
  EXPECT_EQ(Call(&DurableTopics::DeleteTopic, "topic: 't'" + request_id_), "deleted: true");
  EXPECT_EQ(RowsAfter(absl::Seconds(50)), "dehhhh");
  EXPECT_EQ(Call(&DurableTopics::DeleteTopic, "topic: 't'" + request_id_), "deleted: true");
}

// A listing scans the heads, so without them it cannot depend on what was deleted.
TEST_F(TombstoneSweepTest, ManyDeletedTopicsLeaveNoHead) {
  for (int i = 0; i < 1500; ++i) {
    const std::string actor = absl::StrCat("troupe.topic:", i);
    internal::v1::ActorHead head;
    durable::RebuildTombstone(actor, 9, head);
    Put(durable::ActorKeys(actor).Head(), head.SerializeAsString());
  }
  const std::string rows = RowsAfter();
  EXPECT_EQ(rows, std::string(rows.size(), 'g'));
  EXPECT_LE(rows.size(), size_t{kBuckets});
  for (int i = 1490; i < 1510; ++i) {
    const std::string topic = absl::StrCat("topic: '", i, "'");
    Call(&DurableTopics::CreateTopic, topic);
    EXPECT_EQ(Call(&DurableTopics::Append, topic + " messages {}"), i < 1500 ? "sequence: 10" : "sequence: 1");
  }
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
