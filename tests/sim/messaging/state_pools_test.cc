// State pools on three simulated nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

using StatePoolTest = MessagingFixture;

TEST_F(StatePoolTest, AnUpdateAppliesAllOperationsOrNoneAndOnlyOnce) {
  EXPECT_EQ(Json(), "NOT_FOUND");
  EXPECT_EQ(CreatePool(R"(initial_json: '{"old": [1], "s": "x"}' quota_bytes: 60)"), "created: true");
  EXPECT_EQ(CreatePool(), "");
  const std::string update = request_id_ + R"(if_version: 1
      operations {path: ['a', 'b'] set_json: 'null'}
      operations {path: 'n' add_json: '2'}
      operations {path: 'old' remove: true}
      operations {path: ['not', 'there'] remove: true})";
  const std::string updated = R"(version: 2 sums_json: "" sums_json: "2" sums_json: "" sums_json: "")";
  EXPECT_EQ(Update(update), updated);
  KillOwnerOf("troupe.state:p");
  EXPECT_EQ(Update(update), updated);

  const std::string add = " operations {path: 'n' add_json: '1'} ";
  EXPECT_EQ(Update(add + "if_version: 1"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: 's' add_json: '1'}"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: ['s', 't'] set_json: '1'}"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: '" + std::string(40, 'k') + "' set_json: '1'}"), "OUT_OF_RANGE");
  for (const char* invalid : {"path: 'x'", "path: 'x' set_json: '{'", "path: 'x' set_json: '1\\000'", "set_json: '[]'",
                              "path: 'n' add_json: 'true'", "path: 'x' set_json: '1e999'"}) {
    EXPECT_EQ(Update(absl::StrCat(add, "operations {", invalid, "}")), "INVALID_ARGUMENT") << invalid;
  }
  EXPECT_EQ(Json(), R"({"a":{"b":null},"n":2,"s":"x"})");
  EXPECT_EQ(Json("path: ['a', 'b']"), "null");
  EXPECT_EQ(Json("path: ['s', 'b']"), "");
  EXPECT_EQ(Update("operations {remove: true}"), R"(version: 3 sums_json: "")");
  EXPECT_EQ(Json(), "{}");
}

TEST_F(StatePoolTest, IntegersAreExactAndNestingIsLimited) {
  EXPECT_EQ(CreatePool("initial_json: '{\"a\": 1}' quota_bytes: 6"), "OUT_OF_RANGE");
  EXPECT_EQ(CreatePool("quota_bytes: 67108865"), "INVALID_ARGUMENT");
  EXPECT_EQ(CreatePool(), "created: true");
  const auto add = [&](const std::string& key, const std::string& number) {
    const std::string response = Update(absl::StrCat("operations {path: '", key, "' add_json: '", number, "'}"));
    return response.starts_with("version") ? Json("path: '" + key + "'") : response;
  };
  EXPECT_EQ(add("high", "18446744073709551614"), "18446744073709551614");
  EXPECT_EQ(add("high", "1"), "18446744073709551615");
  EXPECT_EQ(add("high", "1"), "OUT_OF_RANGE");
  EXPECT_EQ(add("low", "-9223372036854775808"), "-9223372036854775808");
  EXPECT_EQ(add("low", "-1"), "OUT_OF_RANGE");
  EXPECT_EQ(add("low", "9223372036854775809"), "1");
  EXPECT_EQ(add("low", "0.5"), "1.5");
  EXPECT_EQ(add("real", "1e308"), "1e+308");
  EXPECT_EQ(add("real", "1e308"), "OUT_OF_RANGE");

  const auto nest = [&](size_t levels) {
    return Update("operations {path: 'x' set_json: '" + std::string(levels, '[') + std::string(levels, ']') + "'}");
  };
  EXPECT_THAT(nest(63), StartsWith("version"));
  EXPECT_EQ(nest(64), "INVALID_ARGUMENT");
  EXPECT_EQ(nest(100'000), "INVALID_ARGUMENT");
}

TEST_F(StatePoolTest, AValueReadsBackAsWrittenOrItsErrorNamesThePath) {
  CreatePool();
  // The value of "v" afterwards, or the error.
  const auto apply = [&](const char* operation, const std::string& json) {
    const auto response = cluster_.Await(Begin(
        &StatePools::UpdateState, absl::StrCat("pool: 'p' operations {path: 'v' ", operation, ": '", json, "'}")));
    return response.ok() ? Json("path: 'v'") : std::string(response.status().message());
  };
  const std::pair<const char*, const char*> kept[] = {{"1.10", "1.1"},
                                                      {"-0.000", "-0.0"},
                                                      {"0.30000000000000004", "0.30000000000000004"},
                                                      {"0.10000000000000001", "0.1"},
                                                      {"5.684341886080802e-14", "5.684341886080802e-14"},
                                                      {"5E-324", "5e-324"},
                                                      {"20000000000000000000.0", "2e+19"},
                                                      {R"([{"a":1},{"a":{"a":2}}])", R"([{"a":1},{"a":{"a":2}}])"}};
  for (const auto& [json, stored] : kept) EXPECT_EQ(apply("set_json", json), stored);
  for (const char* number : {"20000000000000000001", "18446744073709551616", "-9223372036854775809", "1e-400", "1e999",
                             "9007199254740993.0", "3.141592653589793238", R"("\\ud800")"}) {
    EXPECT_THAT(apply("set_json", absl::StrCat(R"({"a": 1, "b": [[], 0, )", number, "]}")),
                HasSubstr(R"(at "v.b[2]")"));
    EXPECT_THAT(apply("add_json", number), HasSubstr(R"(at "v")"));
  }
  EXPECT_THAT(apply("set_json", R"({"a": {"k": 1, "k": 2}})"), HasSubstr(R"(the key at "v.a.k" occurs twice)"));
  EXPECT_EQ(Call(&StatePools::CreateStatePool, R"(pool: 'q' initial_json: '{"wei": 20000000000000000001}')"),
            "INVALID_ARGUMENT");

  const auto sum = [&](const char* first, const char* second) {
    apply("set_json", first);
    return apply("add_json", second);
  };
  EXPECT_EQ(sum("0.1", "1"), "1.1");
  EXPECT_EQ(sum("2e19", "4096"), "2.0000000000000004e+19");
  EXPECT_EQ(sum("1.0", "1e-20"), "1.0");
  // Release 0.3 stored 2e19 for a big integer.
  const std::pair<const char*, const char*> lossy[] = {
      {"2e19", "1"}, {"2e19", "1.0"}, {"9007199254740993", "0.0"}, {"9007199254740991", "0.5"}};
  for (const auto& [first, second] : lossy) {
    EXPECT_THAT(sum(first, second), ::testing::AllOf(StartsWith("loss of precision"), HasSubstr(R"(at "v")")));
  }
}

TEST_F(StatePoolTest, AWatchSendsChangesOfItsPathAndEndsWithThePool) {
  CreatePool();
  const std::shared_ptr<void> watch = Watch("path: 'n'");
  EXPECT_THAT(TakeWatched(), ElementsAre("1 "));
  const std::string add = "operations {path: 'n' add_json: '1'}";
  Update(add);
  EXPECT_THAT(TakeWatched(), ElementsAre("2 1"));
  Update("operations {path: 'other' set_json: '1'}");
  cluster_.RunFor(absl::Seconds(4));
  EXPECT_THAT(TakeWatched(), IsEmpty());
  EXPECT_EQ(heartbeats_, 2);

  stalled_ = true;
  Update(add);
  EXPECT_THAT(TakeWatched(), ElementsAre("4 2"));
  for (int i = 0; i < 3; ++i) Update(add);
  EXPECT_THAT(TakeWatched(), IsEmpty());
  stalled_ = false;
  resume_();
  EXPECT_THAT(TakeWatched(), ElementsAre("7 5"));

  stalled_ = true;
  Update(add);
  TakeWatched();
  EXPECT_EQ(Call(&StatePools::DeleteStatePool, "pool: 'p'"), "deleted: true");
  CreatePool();
  resume_();
  EXPECT_THAT(TakeWatched(), ElementsAre("NOT_FOUND"));
  EXPECT_EQ(Call(&StatePools::GetState, "pool: 'p'"), R"(version: 10 json: "{}")");
}

TEST_F(StatePoolTest, WatchersShareProbesWhichEndWithTheLastOfThem) {
  cluster_.RunFor(absl::Seconds(10));  // a change of leader would cost probes, too
  CreatePool();
  const auto turns_of_an_update = [&] {
    const auto update = Begin(&StatePools::UpdateState, "pool: 'p' operations {path: 'n' add_json: '1'}");
    return TurnsIn(absl::Seconds(3));
  };
  std::vector<std::shared_ptr<void>> watches(20);
  for (std::shared_ptr<void>& watch : watches) watch = Watch("");
  EXPECT_EQ(TakeWatched().size(), 20);
  EXPECT_EQ(TurnsIn(absl::Seconds(3)), 0);
  EXPECT_EQ(turns_of_an_update(), 1 + 1 + 20);  // with a probe, and each watcher's read
  watches.clear();
  cluster_.RunFor(absl::Seconds(3));
  EXPECT_EQ(turns_of_an_update(), 1);
}

TEST_F(StatePoolTest, AValueWaitsBehindAHeartbeatAndAWatcherThatReadsNothingIsEnded) {
  CreatePool();
  const std::shared_ptr<void> watch = Watch("path: 'n'");
  TakeWatched();
  stalled_ = true;
  cluster_.RunFor(absl::Seconds(10));
  Update("operations {path: 'n' add_json: '1'}");
  EXPECT_THAT(TakeWatched(), IsEmpty());
  EXPECT_EQ(heartbeats_, 1);
  std::exchange(resume_, nullptr)();
  EXPECT_THAT(TakeWatched(), ElementsAre("2 1"));
  std::exchange(resume_, nullptr)();
  cluster_.RunFor(absl::Seconds(65));
  EXPECT_THAT(TakeWatched(), ElementsAre("RESOURCE_EXHAUSTED"));
}

TEST_F(StatePoolTest, TheActorServicesNeitherCallNorShowThem) {
  CreateTopic();
  CreatePool();
  const actor::v1::Call call = CallTo("troupe.state:p", FromText<api::DeleteStatePoolRequest>("pool: 'p'"));
  Pending<actor::v1::Reply> reply;
  cluster_.BeginAsk("n1", call, kMessagingTimeout, ActorCluster::Into(reply));
  EXPECT_EQ(TextOf(cluster_.Await(reply)), "UNIMPLEMENTED");
  cluster_.BeginTell("n1", call, kMessagingTimeout, ActorCluster::Into(reply));
  EXPECT_EQ(TextOf(cluster_.Await(reply)), "UNIMPLEMENTED");

  TroupeNode& node = cluster_.AnyNode();
  ActorInspector inspector(node.cluster(), node.kv().router(), node.virtual_actors());
  const auto inspect = [&]<typename Request, typename Response>(
                           void (ActorInspector::*method)(const Request&, Duration, Done<Response>), const char* text) {
    Pending<Response> pending;
    (inspector.*method)(FromText<Request>(text), kMessagingTimeout, ActorCluster::Into(pending));
    const absl::StatusOr<Response> response = cluster_.Await(pending);
    return response.ok() ? response->ShortDebugString() : response.status().ToString();
  };
  EXPECT_EQ(inspect(&ActorInspector::ListTypes, ""), "counted: true");
  EXPECT_EQ(inspect(&ActorInspector::ListVirtualActors, ""), "");
  EXPECT_THAT(inspect(&ActorInspector::DescribeActor, "actor: 'troupe.state:p'"), HasSubstr("use the service"));
  EXPECT_THAT(inspect(&ActorInspector::ReadEvents, "actor: 'troupe.topic:t'"), HasSubstr("use the service"));
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
