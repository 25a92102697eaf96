// The round trips of prefix deletes and listings, and of the calls for durable actors, topics and state pools.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "apps/builtin/counter.h"
#include "cluster/app/app_host.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/replica/reads/skipping_scan.h"
#include "kvstore/service/read_memory.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

// A base class, so that it outlives the nodes.
struct BuiltinApp {
  BuiltinApp() { AddCounter(app); }
  App app;
};

class ListingRoundTripsTest : private BuiltinApp, public RoundTripFixture {
 protected:
  ListingRoundTripsTest() {
    cluster_.shards = 64;
    cluster_.app = &app;
  }

  void SetUp() override {
    RoundTripFixture::SetUp();
    inspector_ = std::make_unique<ActorInspector>(entry().cluster(), router(), entry().virtual_actors());
    // The entry node learns where each shard's leader is.
    Send(entry().kv(), &KvService::List);
  }

  DurableTopics& topics() { return entry().durable_topics(); }
  StatePools& pools() { return entry().state_pools(); }
  Router& router() { return entry().kv().router(); }

  // Follows the tokens. Gives "ITEMS in ROUND_TRIPS".
  template <typename Service, typename Method>
  std::string ListAll(Service& service, Method method, const std::string& text = "") {
    int items = 0, trips = 0;
    std::string token;
    do {
      const auto page = Send(service, method, absl::StrCat(text, " page_token: '", token, "'"));
      items += page.GetReflection()->FieldSize(page, page.GetDescriptor()->FindFieldByNumber(1));
      trips += trips_;
      token = page.next_page_token();
    } while (!token.empty());
    return absl::StrCat(items, " in ", trips);
  }

  std::string DeleteAll(const std::string& prefix, std::string token = "") {
    uint64_t keys = 0;
    int trips = 0;
    do {
      const auto step =
          Send(entry().kv(), &KvService::DeleteRange, absl::StrCat("prefix: '", prefix, "' token: '", token, "'"));
      keys += step.deleted();
      trips += trips_;
      token = step.next_token();
    } while (!token.empty());
    return absl::StrCat(keys, " in ", trips);
  }

  // These call counter:0 and the following ones.
  static std::string Addition(int64_t amount) {
    return absl::StrCat(R"(actor: 'counter:#' message: 'Add' json: '{"n": ")", amount, R"("}')");
  }
  int Ask(int64_t amount, int actors = 1) {
    Send(entry().app_host().router(), &CallRouter::Ask, Addition(amount), actors);
    return trips_;
  }
  int Tell(int64_t amount, int actors = 1) {
    Send(entry().app_host().router(), &CallRouter::Tell, Addition(amount), actors);
    return trips_;
  }
  std::string ListActors(const std::string& text) {
    return ListAll(*inspector_, &ActorInspector::ListVirtualActors, text);
  }

  std::unique_ptr<ActorInspector> inspector_;
};

TEST_F(ListingRoundTripsTest, PrefixDeletes) {
  EXPECT_EQ(DeleteAll("old/"), "0 in 2");
  Fill("old/", 300);
  EXPECT_EQ(DeleteAll("old/"), "300 in 6");
  Fill("old/", 1000);
  EXPECT_EQ(DeleteAll("old/"), "1000 in 6");
  Fill("old/", 2500);
  EXPECT_EQ(DeleteAll("old/"), "2500 in 6");

  // Newer keys are spared, and cost no round trip for each shard.
  Fill("old/z", 300);
  const std::string token = Send(entry().kv(), &KvService::DeleteRange, "prefix: 'old/'").next_token();
  Fill("old/a", 5000);
  EXPECT_EQ(DeleteAll("old/", token), "300 in 4");
}

TEST_F(ListingRoundTripsTest, KeysLeasesAndUsers) {
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List), "0 in 2");
  Fill("even/", 1000);
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List, "page_size: 1000"), "1000 in 2");
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List, "page_size: 100"), "1000 in 22");
  Fill("skewed/{tag}", 100);
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List, "prefix: 'skewed/'"), "100 in 4");

  EXPECT_EQ(ListAll(entry().leases(), &LeaseService::List), "0 in 2");
  Send(entry().leases(), &LeaseService::Grant, "ttl_ms: 600000 owner: 'user#'", 300);
  EXPECT_EQ(ListAll(entry().leases(), &LeaseService::List), "300 in 2");
  EXPECT_EQ(ListAll(entry().leases(), &LeaseService::List, "owner: 'user7'"), "1 in 2");
  EXPECT_EQ(Trips(entry().auth().service(), &AuthService::ListUsers), 2);
}

TEST_F(ListingRoundTripsTest, APageThatRunsOutOfTimeSaysWhereToContinue) {
  std::vector<std::string> expected, listed;
  for (char group = 'a'; group <= 'e'; ++group) {
    const std::string prefix = std::string("k{tag}") + group;
    Fill(prefix, 1000);
    expected.push_back(prefix + "500");
  }
  PageRequest request{.max_entries = 100,
                      .shards = ShardsFrom(router().map().ShardAt(0), router().map()),
                      .filter = [](ShardId, const KeyRecord& row) { return row.key.ends_with("500"); }};
  int pages = 0;
  do {
    const Page page = Await(router().List(request, 7 * kRoundTrip)).value();
    for (const PageEntry& entry : page.entries) listed.push_back(entry.key);
    request.shards = ShardsFrom(page.next_shard, router().map());
    request.after = page.next_after;
    ASSERT_LT(++pages, 10);
  } while (request.after.has_value());
  EXPECT_GT(pages, 1);
  EXPECT_EQ(listed, expected);
}

TEST_F(ListingRoundTripsTest, Actors) {
  const std::string sorted = "type: 'counter' sorted: true ", attention = sorted + "needing_attention: true";
  for (const std::string& text : {std::string(), sorted, attention}) EXPECT_EQ(ListActors(text), "0 in 2") << text;
  EXPECT_EQ(ListAll(*inspector_, &ActorInspector::ListDeadLetters, "type: 'counter'"), "0 in 2");
  EXPECT_EQ(Ask(1), 3);
  EXPECT_EQ(Ask(1), 2);
  EXPECT_EQ(Tell(1), 2);

  Ask(1, 300);
  EXPECT_EQ(ListActors("page_size: 1000"), "300 in 2");
  EXPECT_EQ(ListActors("type: 'counter'"), "300 in 8");
  EXPECT_EQ(ListActors(sorted), "300 in 6");
  // Each release reads a token as a shard and the last actor in it.
  int later = 0;
  const auto position = [&](int i) {
    const std::string tag = absl::StrCat("{counter:", i, "}");
    return std::pair(router().map().ShardOf(tag), tag);
  };
  for (int i = 0; i < 300; ++i) later += position(i) > position(5) ? 1 : 0;
  const std::string token = absl::WebSafeBase64Escape(absl::StrCat(position(5).first, "/counter:5"));
  EXPECT_EQ(
      Send(*inspector_, &ActorInspector::ListVirtualActors, absl::StrCat("page_size: ", 300 - later)).next_page_token(),
      token);
  EXPECT_EQ(Send(*inspector_, &ActorInspector::ListVirtualActors, "page_size: 1000 page_token: '" + token + "'")
                .actors_size(),
            later);

  // These overflow.
  Tell(INT64_MAX, 30);
  Tell(INT64_MAX, 10);
  ASSERT_TRUE(Eventually(
      [&] {
        cluster_.simulator().RunFor(absl::Seconds(5));
        return Send(*inspector_, &ActorInspector::ListDeadLetters, "type: 'counter'").dead_letters_size() == 40;
      },
      absl::Minutes(10)));
  EXPECT_EQ(trips_, 2);
  EXPECT_EQ(ListActors(attention), "30 in 4");
  EXPECT_EQ(Send(*inspector_, &ActorInspector::ReplayDeadLetters, "type: 'counter' all: true discard: true").count(),
            40U);
  EXPECT_LE(trips_, 20);
}

TEST_F(ListingRoundTripsTest, LargeActorsThatNeedAttentionAreReadInASecondBatch) {
  WriteKeys rows;
  for (int i = 0; i < 100; ++i) {
    const durable::ActorKeys keys(absl::StrCat("counter:", i));
    internal::v1::ActorHead head;
    head.set_dead_letters(1);
    head.mutable_state()->mutable_protobuf()->resize(i < 3 ? 200'000 : 0);
    rows.writes.push_back({.key = keys.Head(), .value = head.SerializeAsString(), .kind = SystemKind::kActor});
    rows.writes.push_back({.key = keys.DeadLetterPrefix() + "1", .value = "", .kind = SystemKind::kActor});
  }
  ASSERT_TRUE(Await(router().WriteEach(std::move(rows), kTimeout)).ok());
  EXPECT_EQ(ListActors("type: 'counter' sorted: true needing_attention: true"), "100 in 6") << "2 to find them";

  // Each batch reserves what its heads need: 400 KiB for the first, and 600 KiB for the second.
  const auto list_with_free_memory = [&](size_t bytes) {
    const ReadReservation held = router().read_memory().large_values().TryReserve(router().budget().read_bytes - bytes);
    EXPECT_NE(held, nullptr);
    const auto request =
        Parsed<actor::v1::ListVirtualActorsRequest>("type: 'counter' sorted: true needing_attention: true");
    return Call(*inspector_, &ActorInspector::ListVirtualActors, request).status().code();
  };
  EXPECT_EQ(list_with_free_memory(700 << 10), absl::StatusCode::kOk);
  EXPECT_EQ(list_with_free_memory(500 << 10), absl::StatusCode::kResourceExhausted);
}

TEST_F(ListingRoundTripsTest, Topics) {
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "0 in 2");
  Send(topics(), &DurableTopics::CreateTopic, "topic: 't#'", 300);
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "300 in 2");
  EXPECT_EQ(Trips(topics(), &DurableTopics::Append, "topic: 't0' messages { data: 'a' }"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::Fetch, "topic: 't0'"), 4);
  EXPECT_EQ(Trips(topics(), &DurableTopics::CreateTopic, "topic: 'new'"), 3);
  EXPECT_EQ(Trips(topics(), &DurableTopics::UpdateTopic, "topic: 'new' max_messages: 5"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::DescribeTopic, "topic: 'new'"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::CommitCursor, "topic: 't0' consumer: 'c' next: 2"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::DeleteConsumer, "topic: 't0' consumer: 'c'"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::DeleteTopic, "topic: 'new'"), 2);
  Send(topics(), &DurableTopics::DeleteTopic, "topic: 't#'", 300);
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "0 in 2");
  EXPECT_EQ(ListActors(""), "0 in 2");
}

TEST_F(ListingRoundTripsTest, StatePools) {
  EXPECT_EQ(ListAll(pools(), &StatePools::ListStatePools), "0 in 2");
  Send(pools(), &StatePools::CreateStatePool, "pool: 'p#'", 300);
  EXPECT_EQ(ListAll(pools(), &StatePools::ListStatePools), "300 in 2");
  const auto page = Send(pools(), &StatePools::ListStatePools);
  EXPECT_TRUE(
      std::is_sorted(page.pools().begin(), page.pools().end(), [](auto& a, auto& b) { return a.pool() < b.pool(); }));
  EXPECT_EQ(Trips(pools(), &StatePools::UpdateState, "pool: 'p0' operations { path: 'n' add_json: '1' }"), 2);
  EXPECT_EQ(Trips(pools(), &StatePools::GetState, "pool: 'p0'"), 2);
  EXPECT_EQ(Trips(pools(), &StatePools::CreateStatePool, "pool: 'new'"), 3);
  EXPECT_EQ(Trips(pools(), &StatePools::SetStatePoolQuota, "pool: 'new' quota_bytes: 5000"), 2);
  EXPECT_EQ(Trips(pools(), &StatePools::DeleteStatePool, "pool: 'new'"), 2);
  Send(pools(), &StatePools::DeleteStatePool, "pool: 'p#'", 300);
  EXPECT_EQ(ListAll(pools(), &StatePools::ListStatePools), "0 in 2");
}

TEST_F(ListingRoundTripsTest, StateWatches) {
  Send(pools(), &StatePools::CreateStatePool, "pool: 'p'");
  int values = 0;
  StateWatcher watcher{[&values](const auto&, const auto& next) {
                         ++values;
                         next();
                       },
                       [](const absl::Status&) {}};
  const auto watch = pools().WatchState(Parsed<messaging::v1::GetStateRequest>("pool: 'p'"), std::move(watcher));
  EXPECT_EQ(RoundTripsUntil([&] { return values == 1; }), 2);
  // An update's reply and the report of its commit arrive in either order.
  for (int expected = 2; expected < 10; ++expected) {
    cluster_.simulator().RunFor(absl::Milliseconds(500));
    Send(pools(), &StatePools::UpdateState, "pool: 'p' operations { path: 'n' add_json: '1' }");
    EXPECT_EQ(trips_ + RoundTripsUntil([&] { return values == expected; }), 4);
  }
}

// Copies the row of a deleted topic and of a deleted pool, which is quicker than deleting so many.
TEST_F(ListingRoundTripsTest, ThousandsOfDeletedTopicsAndPoolsInOneShardCostNothing) {
  Send(topics(), &DurableTopics::CreateTopic, "topic: 'z#'", 3);
  Send(topics(), &DurableTopics::DeleteTopic, "topic: 'z0'");
  Send(pools(), &StatePools::CreateStatePool, "pool: 'z#'", 3);
  Send(pools(), &StatePools::DeleteStatePool, "pool: 'z0'");
  for (const std::string type : {kTopicActorType, kStatePoolActorType}) {
    const ReadKey read{.key = "h{" + type + ":z0}", .kind = SystemKind::kActor};
    const std::string deleted = Await(router().Read(read, kTimeout)).value().record.value().value;
    const ShardId shard = router().map().ShardOf("{" + type + ":z1}");
    for (int batches = 0, id = 0; batches < 4; ++batches) {
      WriteKeys batch;
      while (batch.writes.size() < 1000) {
        const std::string key = absl::StrCat("h{", type, ":", id++, "}");
        if (router().map().ShardOf(key) == shard)
          batch.writes.push_back({.key = key, .value = deleted, .kind = read.kind});
      }
      ASSERT_TRUE(Await(router().Write(std::move(batch), kTimeout)).ok());
    }
  }
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "2 in 2");
  EXPECT_EQ(ListAll(pools(), &StatePools::ListStatePools), "2 in 2");
  EXPECT_EQ(ListActors(""), "0 in 2");
}

TEST_F(ListingRoundTripsTest, AShardThatHasSkippedItsLimitIsAskedAgain) {
  const std::string value(kMaxValueBytes, 'v');
  for (size_t i = 0; i <= kMaxSkippedBytes / value.size(); ++i) {
    ASSERT_TRUE(cluster_.Set("entry", absl::StrCat("{tag}old", i), value).ok());
  }
  Fill("{tag}young", 3);
  std::vector<std::string> sent;
  const PageRequest request{
      .prefix = "{tag}",
      .max_entries = 100,
      .filter = [&](ShardId, const KeyRecord& row) { return !sent.emplace_back(row.key).starts_with("{tag}old"); },
      .skip = {.key_prefixes = {"{tag}old"}}};
  EXPECT_EQ(RoundTripsOf([&] { EXPECT_EQ(Await(router().List(request, kTimeout)).value().entries.size(), 3U); }), 4);
  EXPECT_EQ(sent.size(), 4U);
}

TEST_F(ListingRoundTripsTest, Inspection) {
  Ask(1);
  EXPECT_EQ(Trips(entry().app_host().router(), &CallRouter::Lookup, "actor: 'counter:0'"), 0);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::ListTypes), 2);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::DescribeActor, "actor: 'counter:0'"), 3);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::GetActorStatus, "actor: 'counter:0'"), 3);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::ReadEvents, "actor: 'counter:0'"), 4);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::DeleteActor, "actor: 'counter:0'"), 5);
  EXPECT_EQ(Trips(*inspector_, &ActorInspector::ForgetType, "type: 'gone'"), 7);
}

}  // namespace
}  // namespace troupe::sim
