// Actors that workers host, on whole nodes. The workers are fakes; clients/conformance has real ones.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "tests/sim/actors/worker_fixture.h"
#include "tests/sim/harness/span_tree.h"

namespace troupe::sim {
namespace {

using absl::Seconds;
using absl::StrCat;

class WorkerHostingTest : public WorkerFixture {};

TEST_F(WorkerHostingTest, StateOutlivesPassivationAndWorkersAndTellsWaitForOne) {
  EXPECT_EQ(Call("tally:a", "get"), "UNKNOWN_ACTOR NOT_DELIVERED");
  FakeWorker& first = Connect("n2");
  EXPECT_TRUE(first.opened);
  EXPECT_EQ(Call("tally:a", "add", "2"), "2");
  cluster_.RunFor(Seconds(7));
  EXPECT_EQ(first.passivated, 1);
  EXPECT_EQ(Call("tally:a", "add", "3"), "5");
  first.Kill();
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Tell(MethodCall("tally:a", "add", "10")), "accepted");
  Connect("n3");
  EXPECT_EQ(Call("tally:a", "get"), "15");
}

TEST_F(WorkerHostingTest, ARejectedTurnChangesNothingForTheTurnsBatchedAfterIt) {
  Connect("n1").delay = absl::Milliseconds(100);
  const std::vector<std::pair<actor::v1::Call, std::string>> calls = {
      {MethodCall("tally:a", "add", "1"), "1"},
      {MethodCall("tally:a", "script", "state_json: '50' sends { actor: 'nobody:a' method: 'add' }"),
       "UNKNOWN_ACTOR MAYBE_DELIVERED"},
      {MethodCall("tally:a", "add", "1"), "2"},
      {MethodCall("tally:a", "hidden", "1"), "UNKNOWN_MESSAGE NOT_DELIVERED"},
      {MethodCall("tally:a", "script", "state_json: '60' code: 9 error: 'no'"), "APPLICATION DELIVERED"},
      {MethodCall("tally:a", "script", "state_json: '70' reminders { name: 'r' method: 'add' every_ms: 1 }"),
       "MALFORMED DELIVERED"},
      {MethodCall("tally:a", "script", StrCat("state_json: '", std::string(kMaxStateBytes, '0'), "8'")),
       "TOO_LARGE DELIVERED"},
      {MethodCall("tally:a", "script", Repeated("reminders { name: 'r' }", kMaxTurnRows + 1)), "TOO_LARGE DELIVERED"},
      {MethodCall("tally:a", "add", "1"), "3"}};
  const std::string owner = cluster_.OwnerOf("tally:a");
  std::vector<Pending<actor::v1::Reply>> pending;
  pending.reserve(calls.size());
  for (const auto& [call, expected] : calls) pending.push_back(Begin(call, owner));
  for (size_t i = 0; i < calls.size(); ++i) EXPECT_EQ(Await(pending[i]), calls[i].second) << i;
  EXPECT_EQ(Head("tally:a").state().protobuf(), "3");
}

TEST_F(WorkerHostingTest, SendsAndRemindersCommitWithTheTurn) {
  Connect("n3");
  EXPECT_EQ(Call("tally:a", "script", R"(state_json: "1" sends { actor: "tally:b" method: "hidden" json: "7" }
                                         reminders { name: "r" method: "add" json: "100" at_ms: 1 })"),
            "1");
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Call("tally:a", "get"), "101");
  EXPECT_EQ(Call("tally:b", "get"), "7");
}

TEST_F(WorkerHostingTest, StateOfALaterSchemaVersionSuspendsTheActor) {
  FakeWorker& newer =
      Connect("n1", R"(types { name: "tally" durable: true schema_version: 2 methods { name: "add" } })");
  EXPECT_EQ(Call("tally:a", "add", "4"), "4");
  newer.Kill();
  Connect("n1");
  EXPECT_EQ(Call("tally:a", "add", "1"), "SUSPENDED NOT_DELIVERED");
  EXPECT_EQ(Head("tally:a").state().protobuf(), "4");
}

TEST_F(WorkerHostingTest, ADeclarationThatIsInvalidOrConflictsIsRefused) {
  Connect("n1");
  const std::vector<std::pair<std::string, std::string>> refused = {
      {"", "must declare"},
      {R"(types { name: "a:b" methods { name: "m" } })", "invalid actor name"},
      {R"(types { name: "t" methods { name: "m" } methods { name: "m" } })", "different names"},
      {R"(types { name: "probe" durable: true methods { name: "m" } })", "built into the node"},
      {R"(types { name: "tally" methods { name: "m" } })", "with durable state"}};
  for (const auto& [open, complaint] : refused) {
    const FakeWorker& worker = Connect("n2", open);
    EXPECT_FALSE(worker.opened) << open;
    EXPECT_TRUE(absl::StrContains(worker.ended.value_or(absl::OkStatus()).message(), complaint)) << open;
  }
}

TEST_F(WorkerHostingTest, ADrainingWorkerFinishesItsTurnsAndGetsNoMore) {
  FakeWorker& leaving = Connect("n2");
  leaving.delay = Seconds(3);
  const Pending<actor::v1::Reply> slow = Begin(MethodCall("tally:a", "add", "1"));
  cluster_.RunFor(Seconds(1));
  const FakeWorker& staying = Connect("n2");
  leaving.Drain();
  for (int i = 0; i < 8; ++i) EXPECT_EQ(Call(StrCat("tally:", i), "add", "1"), "1");
  EXPECT_FALSE(leaving.ended.has_value());
  EXPECT_EQ(Await(slow), "1");
  EXPECT_EQ(leaving.ended, absl::OkStatus());
  EXPECT_EQ(std::pair(leaving.invocations, staying.invocations), std::pair(1, 8));
}

TEST_F(WorkerHostingTest, EachCallCountsOnceWhileWorkersAndNodesAreKilled) {
  constexpr int kRounds = 12;
  constexpr int kActors = 6;
  Random random(7);
  for (int round = 1; round <= kRounds; ++round) {
    const std::string node = round % 2 == 0 ? "n2" : "n3";
    FakeWorker& doomed = Connect(node);
    doomed.delay = absl::Milliseconds(20);
    std::vector<Pending<actor::v1::Reply>> pending;
    pending.reserve(kActors);
    for (int i = 0; i < kActors; ++i) pending.push_back(Begin(MethodCall(StrCat("tally:", i), "add", "1")));
    cluster_.RunFor(absl::Milliseconds(random.Next() % 40));
    doomed.Kill();
    if (round % 3 == 0) cluster_.Kill(node);
    FakeWorker& successor = Connect("n1");
    for (const auto& call : pending) ASSERT_EQ(Await(call), StrCat(round));
    successor.Kill();
    if (!cluster_.up(node)) cluster_.Start(node);
    cluster_.RunFor(Seconds(10));
  }
}

// With one storage node, leadership cannot move away from a broken link.
class WorkersOnApplicationNodesTest : public WorkerHostingTest {
 protected:
  void SetUp() override {
    cluster_.placement = [](const std::string& node) { return PlacementSettings{.storage = node == "n1"}; };
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    cluster_.RunFor(Seconds(15));
  }
};

TEST_F(WorkersOnApplicationNodesTest, ATurnGoesToAnotherHostSoonAfterTheLinkToItsHostBreaks) {
  const FakeWorker& on_n2 = Connect("n2");
  Connect("n3");
  cluster_.RunFor(Seconds(5));
  ASSERT_EQ(Call("tally:a", "add", "1"), "1");
  const std::string host = on_n2.invocations > 0 ? "n2:7101" : "n3:7101";
  cluster_.network().Cut("n1:7101", host);
  cluster_.network().Cut(host, "n1:7101");
  // The second round comes after a host that has merely failed would be tried again.
  for (const char* total : {"2", "3"}) {
    const Instant asked = cluster_.Now();
    EXPECT_EQ(Call("tally:a", "add", "1"), total);
    EXPECT_LT(cluster_.Now() - asked, Seconds(4));
    cluster_.RunFor(Seconds(10));
  }
}

TEST_F(WorkerHostingTest, AWorkersTurnHasASpanWhichItsSendsInherit) {
  const FakeWorker& worker = Connect("n2");
  SpanTree trace;
  actor::v1::Call call = MethodCall("tally:a", "script", "sends { actor: 'tally:b' method: 'add' json: '1' }");
  call.set_traceparent(trace.traceparent());
  EXPECT_EQ(Await(Begin(call)), "0");
  cluster_.RunFor(Seconds(1));
  for (const char* node : {"n1", "n2", "n3"}) trace.Collect(cluster_.node(node)->cluster().tracer());
  ASSERT_EQ(worker.traceparents.size(), 2U);
  const std::string turn = "actor.ask@n1 > actor.turn@n2";
  EXPECT_EQ(trace.PathOf(worker.traceparents[0]), turn);
  EXPECT_EQ(trace.PathOf(worker.traceparents[1]),
            StrCat(turn, " > outbox.deliver@", cluster_.OwnerOf("tally:a"), " > actor.turn@n2"));
}

}  // namespace
}  // namespace troupe::sim
