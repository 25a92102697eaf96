// Durable actors, topics and state pools while shards split, and with page tokens from before.
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"
#include "tests/sim/messaging/messaging_fixture.h"
#include "tests/sim/splits/split_load.h"

namespace troupe::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::SizeIs;

constexpr Duration kTimeout = ActorCluster::kTimeout;

class SplitActorsTest : public OperationsFixture {
 protected:
  SplitActorsTest() { cluster_.shards = 2; }

  SplitLoad load_{cluster_};
};

TEST_F(SplitActorsTest, EachCallAndEachMessageTakesEffectOnce) {
  for (int client = 0; client < 4; ++client) {
    const actor::v1::Call call =
        ActCall(absl::StrCat("probe:from", client),
                absl::StrCat("append: 'x' sends { actor: 'probe:to", client, "' act { append: 'x' } }"));
    load_.AddClient<actor::v1::Reply>(
        [call](TroupeNode& node, int, auto done) {
          node.virtual_actors().router().Ask(call, kTimeout, std::move(done));
        },
        [](int number, const actor::v1::Reply& reply) {
          test::probe::Log log;
          ASSERT_TRUE(log.ParseFromString(reply.protobuf()));
          EXPECT_EQ(log.entries_size(), number);
        });
  }
  load_.SplitTo(5);
  for (int client = 0; client < 4; ++client) {
    const std::string sent = Stored(absl::StrCat("probe:from", client));
    EXPECT_EQ(AwaitStored(absl::StrCat("probe:to", client), sent), sent);
  }
}

TEST_F(SplitActorsTest, CallsToActorsThatAreNotDurableRunOnceToo) {
  size_t replies = 0;
  for (int client = 0; client < 12; ++client) {
    const actor::v1::Call call = ActCall(absl::StrCat("visitor:", client / 2), "append: 'v' clear: true");
    load_.AddClient<actor::v1::Reply>(
        [call](TroupeNode& node, int, auto done) {
          node.virtual_actors().router().Ask(call, kTimeout, std::move(done));
        },
        [&](int, const actor::v1::Reply&) { ++replies; });
  }
  load_.SplitTo(4);
  EXPECT_EQ(Runs("v"), replies);
}

TEST_F(SplitActorsTest, ChildrenKeepReceiptsAndFireReminders) {
  const auto call = [](int i) {
    return WithId(
        ActCall(absl::StrCat("probe:", i), "append: 'a' reminders { name: 'r' after_ms: 20000 act { append: 'b' } }"),
        1);
  };
  for (int i = 0; i < 12; ++i) EXPECT_EQ(Ask(call(i)), "a");
  ASSERT_TRUE(cluster_.SplitTo(5));
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(AwaitStored(absl::StrCat("probe:", i), "a,b"), "a,b");
    EXPECT_EQ(Ask(call(i)), "a");
  }
}

TEST_F(SplitActorsTest, ListingsAndCountsHaveEachActorOnce) {
  world_.broken = true;
  for (int i = 0; i < 30; ++i) Tell(ActCall(absl::StrCat("probe:", i), "fragile: true"));
  ASSERT_EQ(AwaitCounts("probe", "0 30 0"), "0 30 0");
  actor::v1::ListVirtualActorsRequest actors;
  actor::v1::ListDeadLettersRequest letters;
  actors.set_page_size(6);
  letters.set_page_size(6);
  letters.set_type("probe");
  std::set<std::string> listed, with_letters;
  for (int shards = 3; shards < 8; ++shards) {
    const auto actor_page = Inspect(&ActorInspector::ListVirtualActors, actors).value();
    listed.insert(actor_page.actors().begin(), actor_page.actors().end());
    actors.set_page_token(actor_page.next_page_token());
    const auto letter_page = Inspect(&ActorInspector::ListDeadLetters, letters).value();
    for (const auto& letter : letter_page.dead_letters()) with_letters.insert(letter.actor());
    letters.set_page_token(letter_page.next_page_token());
    ASSERT_TRUE(cluster_.SplitTo(shards));
  }
  EXPECT_THAT(listed, SizeIs(30));
  EXPECT_EQ(with_letters, listed);
  EXPECT_EQ(AwaitCounts("probe", "0 30 0"), "0 30 0");
  world_.broken = false;
  EXPECT_EQ(ReplayProbes().count(), 30U);

  // These tokens are from a cluster with other founding shards, or from a split that has not happened.
  for (const char* token : {"6/", "6.3/", "1.2/", "100.2/", "99999.2/"}) {
    actors.set_page_token(token);
    EXPECT_TRUE(absl::IsInvalidArgument(Inspect(&ActorInspector::ListVirtualActors, actors).status())) << token;
  }
}

using SplitMessagingTest = durable_messaging::MessagingFixture;

TEST_F(SplitMessagingTest, WaitingReadersAreWokenByWritesToTheChildren) {
  CreateTopic();
  CreatePool();
  const std::shared_ptr<void> watch = Watch("");
  TakeWatched();
  via_ = "n2";
  Consume("topic: 't' from: 1");
  via_ = "n1";
  ASSERT_TRUE(cluster_.SplitTo(4));
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(TurnsIn(absl::Milliseconds(500)), 0U) << "the readers poll";
  Append({"a"});
  EXPECT_THAT(ConsumedIn(absl::Milliseconds(100)), ElementsAre("1=a next 2 skipped 0"));
  Update("operations {path: 'x' set_json: '1'}");
  EXPECT_THAT(TakeWatched(), SizeIs(1));
}

TEST_F(SplitMessagingTest, AConsumerGetsEachAppendOnce) {
  CreateTopic();
  SplitLoad load(cluster_);
  const auto append = durable_messaging::FromText<messaging::v1::AppendRequest>("topic: 't' messages {data: 'm'}");
  load.AddClient<messaging::v1::AppendResponse>(
      [&](TroupeNode& node, int, auto done) { node.durable_topics().Append(append, kTimeout, std::move(done)); },
      [](int number, const auto& appended) { EXPECT_EQ(appended.sequence(), static_cast<uint64_t>(number)); });
  auto fetch = durable_messaging::FromText<messaging::v1::FetchRequest>("topic: 't' from: 1 wait_ms: 1000");
  load.AddClient<messaging::v1::FetchResponse>(
      [&](TroupeNode& node, int, auto done) { node.durable_topics().Fetch(fetch, kTimeout, std::move(done)); },
      [&](int, const auto& page) {
        EXPECT_EQ(page.next(), fetch.from() + static_cast<uint64_t>(page.messages_size()));
        fetch.set_from(page.next());
      });
  load.SplitTo(4);
  EXPECT_GT(fetch.from(), 1U);
}

}  // namespace
}  // namespace troupe::sim
