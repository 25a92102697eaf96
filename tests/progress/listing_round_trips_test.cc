// The round trips of prefix deletes and listings, and of the calls for durable actors, topics and state pools.
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "apps/builtin/counter.h"
#include "cluster/app/app_host.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/leases/lease_service.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

// A base class, so that it outlives the nodes.
struct BuiltinApp {
  BuiltinApp() { AddCounter(app); }
  App app;
};

template <typename Service, typename Request, typename Response>
std::pair<Request, Response> MessagesOf(void (Service::*)(Request, Duration, Done<Response>));
template <typename Service, typename Request, typename Response>
std::pair<Request, Response> MessagesOf(void (Service::*)(Request, Duration, Done<Response>) const);
template <typename Method>
using RequestType = std::decay_t<typename decltype(MessagesOf(Method()))::first_type>;
template <typename Method>
using ResponseType = typename decltype(MessagesOf(Method()))::second_type;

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

  // Sends `count` requests at once, with their numbers in place of each # in the text. All must succeed. Sets `trips_`,
  // and gives the last response.
  template <typename Service, typename Method>
  ResponseType<Method> Send(Service& service, Method method, const std::string& text = "", int count = 1) {
    ResponseType<Method> last;
    int answered = 0;
    trips_ = RoundTripsOf([&] {
      for (int i = 0; i < count; ++i) {
        RequestType<Method> request;
        EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(absl::StrReplaceAll(text, {{"#", absl::StrCat(i)}}),
                                                                  &request));
        (service.*method)(request, kTimeout, [&](absl::StatusOr<ResponseType<Method>> response) {
          EXPECT_EQ(response.status(), absl::OkStatus()) << text;
          if (response.ok()) last = *std::move(response);
          ++answered;
        });
      }
      cluster_.simulator().RunUntil([&] { return answered == count; }, 2 * kTimeout);
    });
    EXPECT_EQ(answered, count);
    return last;
  }

  template <typename Service, typename Method>
  int Trips(Service& service, Method method, const std::string& text = "") {
    Send(service, method, text);
    return trips_;
  }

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

  void Fill(const std::string& prefix, int keys) {
    WriteKeys batch;
    for (int i = 0; i < keys; ++i) batch.writes.push_back({.key = absl::StrCat(prefix, i), .value = "v"});
    const Router::Ends outcomes = Await(router().WriteEach(std::move(batch), kTimeout)).value();
    for (const auto& outcome : outcomes) ASSERT_EQ(outcome.status(), absl::OkStatus());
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
  int trips_ = 0;
};

TEST_F(ListingRoundTripsTest, PrefixDeletes) {
  EXPECT_EQ(DeleteAll("old/"), "0 in 2");
  Fill("old/", 300);
  EXPECT_EQ(DeleteAll("old/"), "300 in 6");
  Fill("old/", 1000);
  EXPECT_EQ(DeleteAll("old/"), "1000 in 6");
  Fill("old/", 2500);
  EXPECT_EQ(DeleteAll("old/"), "2500 in 18");

  // Newer keys are spared, and cost no round trip for each shard.
  Fill("old/z", 300);
  const std::string token = Send(entry().kv(), &KvService::DeleteRange, "prefix: 'old/'").next_token();
  Fill("old/a", 5000);
  EXPECT_EQ(DeleteAll("old/", token), "300 in 6");
}

TEST_F(ListingRoundTripsTest, KeysLeasesAndUsers) {
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List), "0 in 2");
  Fill("even/", 1000);
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List, "page_size: 1000"), "1000 in 2");
  EXPECT_EQ(ListAll(entry().kv(), &KvService::List, "page_size: 100"), "1000 in 40");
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
                      .shards = ShardsFrom(0, router().map()),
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
  EXPECT_EQ(ListActors("type: 'counter'"), "300 in 10");
  EXPECT_EQ(ListActors(sorted), "300 in 12");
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
  EXPECT_EQ(ListActors(attention), "30 in 6");
  EXPECT_EQ(Send(*inspector_, &ActorInspector::ReplayDeadLetters, "type: 'counter' all: true discard: true").count(),
            40U);
  EXPECT_LE(trips_, 20);
}

TEST_F(ListingRoundTripsTest, Topics) {
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "0 in 2");
  Send(topics(), &DurableTopics::CreateTopic, "topic: 't#'", 300);
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "300 in 2");
  EXPECT_EQ(Trips(topics(), &DurableTopics::Append, "topic: 't0' messages { data: 'a' }"), 2);
  EXPECT_EQ(Trips(topics(), &DurableTopics::Fetch, "topic: 't0'"), 6);
  Send(topics(), &DurableTopics::DeleteTopic, "topic: 't#'", 300);
  EXPECT_EQ(ListAll(topics(), &DurableTopics::ListTopics), "0 in 2");
  EXPECT_EQ(ListActors(""), "0 in 4");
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
  Send(pools(), &StatePools::DeleteStatePool, "pool: 'p#'", 300);
  EXPECT_EQ(ListAll(pools(), &StatePools::ListStatePools), "0 in 2");
}

}  // namespace
}  // namespace troupe::sim
