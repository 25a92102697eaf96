// Requests, tells and passivation, and the messages between C++ actors and those of workers.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/tell_sender.h"
#include "durable/actors/patterns/saga.h"
#include "durable/actors/virtual_runtime.h"
#include "tests/sim/actors/worker_fixture.h"

TROUPE_REPLY(troupe::test::probe::Errand, troupe::SagaStatus);

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StrCat;
using test::probe::Errand;
using Strings = std::vector<std::string>;

// "clerk" is durable, and "guest" is not.
constexpr char kClerks[] = R"(concurrency: 64
  types { name: "clerk" durable: true methods { name: "add" } methods { name: "script" }
          methods { name: "get" read_only: true } methods { name: "peek" read_only: true }
          methods { name: "note" internal: true } }
  types { name: "guest" methods { name: "script" } methods { name: "note" internal: true } })";

// An entry of `sends` or `tells` in a worker's script.
std::string To(const std::string& actor, const std::string& method, const std::string& json,
               const std::string& more = "") {
  return StrCat("{ actor: '", actor, "' method: '", method, "' json: '", absl::CEscape(json), "' ", more, " } ");
}
std::string RequestOf(const std::string& actor, const std::string& method, const std::string& json,
                      const std::string& context = "") {
  return "sends " + To(actor, method, json, StrCat("reply_method: 'note' context_json: '", context, "'"));
}
std::string TellOf(const std::string& actor, const std::string& text) {
  return "tells " + To(actor, "Act", StrCat(R"({"append":")", text, R"("})"));
}
// The same in an Act.
std::string ActTellOf(const std::string& actor, const std::string& text) {
  return StrCat("sends { actor: '", actor, "' tell: true act { append: '", text, "' } } ");
}

// Adds 5 to a clerk and can take it back, and then has a probe act.
class ErrandSaga : public Saga<Errand> {
  absl::StatusOr<SagaPlan> Plan(const Errand& errand, const Context&) const override {
    SagaPlan plan;
    if (errand.in_protobuf()) return plan.Step(errand.clerk(), errand.act());
    return plan.Step(errand.clerk(), {"add", "5"}, {"add", "-5"}, Seconds(30)).Step("probe:errand", errand.act());
  }
};

class ActorMessagesTest : public WorkerFixture {
 protected:
  void SetUp() override {
    extend_app_ = [](App& app) { app.Virtual<ErrandSaga>("errand"); };
    Start();
    Connect("n1", kClerks);
  }

  std::string Script(const std::string& actor, const std::string& script) { return Call(actor, "script", script); }
  // What the workers' method "note" has got, as "SENDER JSON".
  Strings Notes() {
    Strings notes;
    for (const auto& worker : workers_) notes.insert(notes.end(), worker->notes.begin(), worker->notes.end());
    return notes;
  }
  Strings AwaitNotes(size_t count) {
    cluster_.Eventually([&] { return Notes().size() >= count; });
    return Notes();
  }
  std::string Count(const std::string& actor) { return Head(actor).state().protobuf(); }
  uint64_t DroppedTells() {
    uint64_t dropped = 0;
    for (const std::string& node : cluster_.ReadyNodes()) {
      for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All()) {
        dropped += stats->dropped_tells;
      }
    }
    return dropped;
  }
  SagaStatus::Phase PhaseOf(const std::string& saga) {
    SagaStatus status;
    (void)status.ParseFromString(cluster_.Await(Begin(CallTo(saga, GetSagaStatus()))).value().protobuf());
    return status.phase();
  }
};

TEST_F(ActorMessagesTest, AWorkersRequestGetsItsOutcomeWithItsContextAndNeverBecomesADeadLetter) {
  Script("clerk:a", RequestOf("clerk:b", "add", "7", R"({"n":123456789012345678901234567890})") +
                        RequestOf("clerk:b", "script", R"(state_json: "99" code: 5 error: "no \"tea\"")", "2") +
                        RequestOf("clerk:b", "get", "") + RequestOf("clerk:b", "missing", ""));
  const Strings notes = AwaitNotes(4);
  ASSERT_EQ(notes.size(), 4U);
  EXPECT_EQ(notes[0], R"(clerk:b {"context":{"n":123456789012345678901234567890},"reply":7})");
  EXPECT_EQ(notes[1], R"(clerk:b {"context":2,"error":{"code":"NOT_FOUND","message":"no \"tea\""}})");
  EXPECT_EQ(notes[2], R"(clerk:b {"context":null,"reply":7})");
  EXPECT_TRUE(absl::StrContains(notes[3], R"("code":"UNIMPLEMENTED")")) << notes[3];
  EXPECT_EQ(CountRows("x"), 0U);
}

TEST_F(ActorMessagesTest, AReplyThatCannotBePassedOnUndoesItsTurnAndBecomesAnError) {
  const auto padded = [](size_t bytes) { return StrCat(R"({"append":"kept","reply_padding":)", bytes, "}"); };
  Script("clerk:a", RequestOf("probe:b", "Act", padded(kMaxTurnBytes)) + RequestOf("probe:b", "Act", R"({"apend":1})") +
                        RequestOf("probe:b", "Act", padded(kMaxTurnBytes - 1024)));
  AwaitNotes(3);
  Script("clerk:a", RequestOf("clerk:c", "script", "state_json: '1' reply_json: '{'"));
  const Strings notes = AwaitNotes(4);
  ASSERT_EQ(notes.size(), 4U);
  EXPECT_TRUE(absl::StrContains(notes[0], R"("code":"OUT_OF_RANGE")")) << notes[0];
  EXPECT_TRUE(absl::StrContains(notes[1], R"("code":"INVALID_ARGUMENT")")) << notes[1];
  EXPECT_TRUE(notes[2].starts_with(R"(probe:b {"context":null,"reply":{"entries":["kept"],"padding":"  )"));
  EXPECT_TRUE(absl::StrContains(notes[3], "the reply is not one valid JSON value")) << notes[3];
  EXPECT_EQ(Runs("kept"), 2U);
  EXPECT_EQ(Count("clerk:c"), "");
}

TEST_F(ActorMessagesTest, AWorkersActorReachesInternalAndVoidHandlersInCpp) {
  Script("clerk:a", "sends " + To("probe:b", "Secret", "") + RequestOf("probe:b", "Secret", "{}"));
  EXPECT_EQ(AwaitNotes(1), Strings{R"(probe:b {"context":null,"reply":{}})"});
  Script("guest:a", "tells " + To("probe:b", "Secret", ""));
  const std::string entries = "secret from clerk:a,secret from clerk:a,secret from guest:a";
  EXPECT_EQ(AwaitStored("probe:b", entries), entries);
}

TEST_F(ActorMessagesTest, AnInvalidRequestOrTellFailsItsTurnAndSendsNothing) {
  const std::string large = StrCat("\"", std::string(kMaxQueuedPayloadBytes - 2, 'x'), "\"");
  const std::vector<std::pair<std::string, std::string>> scripts = {
      {"sends " + To("clerk:b", "add", "1", "reply_method: 'missing'"), R"(clerk has no method "missing")"},
      {RequestOf("clerk:b", "add", "1", "{"), "context is not one valid JSON value"},
      {RequestOf("clerk:b", "add", "1", std::string(kMaxRequestContextBytes + 1, '1')), "the limit is 4096"},
      {RequestOf("guest:b", "note", "1"), "use a tell"},
      {"tells " + To("guest:b", "note", "1", "reply_method: 'note'"), "a tell has no outcome"},
      {"tells " + To("guest", "note", "1"), "guest"},
      {"tells " + To("guest:b", "", "1"), "a method's name"},
      {"tells " + To("troupe.topic:t", "DeleteTopicRequest", "{}"), "durable topic"},
      {"tells " + To("guest:b", "note", large + " "), "the limit for an inbox"},
      {Repeated("tells " + To("guest:b", "note", "1"), kMaxTurnTells), "101 tells"}};
  for (const auto& [script, complaint] : scripts) {
    Script("clerk:a", "state_json: '1' " + TellOf("visitor:v", "told") + script);
    EXPECT_TRUE(LastErrorSays(complaint)) << last_error_;
  }
  EXPECT_EQ(Script("guest:a", Repeated(TellOf("visitor:v", "told"), kMaxTurnTells + 1)), "TOO_LARGE DELIVERED");
  EXPECT_EQ(Script("guest:a", TellOf("visitor", "told")), "MALFORMED DELIVERED");
  EXPECT_EQ(Call("clerk:a", "peek", TellOf("visitor:v", "told")), "APPLICATION DELIVERED");
  EXPECT_EQ(Act("visitor:a", Repeated(ActTellOf("visitor:v", "told"), kMaxTurnTells + 1)), "TOO_LARGE DELIVERED");
  for (const char* actor : {"clerk:a", "guest:a"}) Script(actor, "code: 9 " + TellOf("visitor:v", "told"));
  for (const char* actor : {"probe:a", "visitor:a"}) Act(actor, "fail: 9 " + ActTellOf("visitor:v", "told"));
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Count("clerk:a"), "");
  EXPECT_EQ(Runs("told"), 0U);
  EXPECT_EQ(Notes(), Strings());
}

TEST_F(ActorMessagesTest, EveryKindOfActorTellsEveryOther) {
  for (const char* actor : {"clerk:a", "guest:a"}) {
    Script(actor, TellOf("visitor:b", "told") + TellOf("probe:b", "told") + "tells " + To("guest:b", "note", "1") +
                      "tells " + To("clerk:b", "note", "2"));
  }
  for (const char* actor : {"probe:a", "visitor:a"}) {
    Act(actor, ActTellOf("visitor:b", "told") + ActTellOf("probe:b", "told") +
                   "sends { actor: 'guest:b' tell: true method: 'note' json: '1' }"
                   "sends { actor: 'clerk:b' tell: true method: 'note' json: '2' }");
  }
  Strings notes = AwaitNotes(8);
  std::ranges::sort(notes);
  EXPECT_EQ(notes, (Strings{"clerk:a 1", "clerk:a 2", "guest:a 1", "guest:a 2", "probe:a 1", "probe:a 2", "visitor:a 1",
                            "visitor:a 2"}));
  EXPECT_EQ(AwaitStored("probe:b", "told,told,told,told"), "told,told,told,told");
  EXPECT_EQ(Read("visitor:b"), "told,told,told,told");
  EXPECT_EQ(DroppedTells(), 0U);
}

TEST_F(ActorMessagesTest, ATellThatNoActorAcceptsIsCountedAndFailsNoTurn) {
  EXPECT_EQ(Script("clerk:a", "state_json: '1' tells " + To("nobody:b", "note", "1") + "tells " +
                                  To("clerk:b", "missing", "1") + "tells " + To("guest:b", "note", "{")),
            "1");
  EXPECT_TRUE(cluster_.Eventually([&] { return DroppedTells() == 3; })) << DroppedTells();
  EXPECT_EQ(CountRows("q"), 0U);
}

TEST_F(ActorMessagesTest, TellsBeyondTheLimitsInFlightAreDroppedUntilOthersHaveEnded) {
  durable::TellSender sender(cluster_.node("n1")->virtual_actors().router());
  // A tell to an unknown type is in flight until the node has read the catalog again.
  const actor::v1::Call small = MethodCall("nobody:a", "note");
  const actor::v1::Call large = MethodCall("nobody:a", "note", std::string(500'000, '1'));
  constexpr size_t kBytes = 32 << 20;
  const size_t large_ones = kBytes / large.ByteSizeLong();
  const size_t small_ones = kBytes % large.ByteSizeLong() / (kBytes / 16'384);
  durable::TypeStats stats;
  for (const char* when : {"at first", "after those have ended"}) {
    stats.dropped_tells = 0;
    for (size_t i = 0; i < large_ones + small_ones; ++i) sender.Send("probe:a", i < large_ones ? large : small, stats);
    EXPECT_EQ(stats.dropped_tells, 0U) << when;
    sender.Send("probe:a", small, stats);
    EXPECT_EQ(stats.dropped_tells, 1U) << when;
    ASSERT_TRUE(cluster_.Eventually([&] { return stats.dropped_tells == large_ones + small_ones + 1; }));
  }
}

TEST_F(ActorMessagesTest, ATurnThatIsNeverCommittedSendsNoTell) {
  const std::string owner = cluster_.OwnerOf("probe:a");
  const std::string neighbour =
      FindActor("visitor", [&](const std::string& actor) { return cluster_.OwnerOf(actor) == owner; });
  via_ = owner;
  ASSERT_EQ(Act("probe:a", "append: 'first'"), "first");
  cluster_.Isolate(owner);
  Begin(ActCall("probe:a", "append: 'second'" + ActTellOf(neighbour, "told")), owner);
  cluster_.RunFor(Seconds(5));
  EXPECT_EQ(Runs("second"), 1U);
  EXPECT_EQ(Runs("told"), 0U);
}

TEST_F(ActorMessagesTest, ACppActorSendsRequestsAndAsksInJson) {
  Act("probe:a",
      "sends { actor: 'clerk:b' method: 'add' json: '2' }"
      "sends { actor: 'clerk:b' method: 'add' json: '3' tag: 1 }"
      R"(sends { actor: 'clerk:b' method: 'missing' tag: 2 })");
  const std::string responses = "response 1 OK 0 5,response 2 UNIMPLEMENTED 0";
  EXPECT_EQ(AwaitStored("probe:a", responses), responses);
  EXPECT_EQ(Ask(RelayCall("probe:c", "actor: 'clerk:b' method: 'get'")), "5");
  EXPECT_EQ(Ask(RelayCall("probe:c", "actor: 'clerk:b' method: 'add' json: '1'")), "APPLICATION DELIVERED");
  EXPECT_TRUE(LastErrorSays("a turn that may run again")) << last_error_;
  EXPECT_EQ(Ask(RelayCall("probe:c", "actor: 'clerk:b' method: 'add' json: '1' idempotency_key: 'k'")), "6");
  EXPECT_EQ(Act("probe:a", "sends { actor: 'clerk:b' method: 'add' json: '{' }"), "MALFORMED DELIVERED");
}

TEST_F(ActorMessagesTest, ProtobufForAWorkersActorFailsWithTheRemedyAlsoWhileNoWorkerRuns) {
  for (int round = 0; round < 2; ++round) {
    for (const char* how : {"", "tag: 1", "tell: true"}) {
      EXPECT_EQ(Act("probe:a", StrCat("append: 'x' sends { actor: 'clerk:b' ", how, " }")), "MALFORMED DELIVERED");
      EXPECT_TRUE(LastErrorSays("troupe::JsonMessage")) << last_error_;
    }
    EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'clerk:b'")), "APPLICATION DELIVERED");
    EXPECT_TRUE(LastErrorSays("troupe::JsonMessage")) << last_error_;
    EXPECT_EQ(Tell(ActCall("clerk:b", "")), "MALFORMED NOT_DELIVERED");
    workers_[0]->Kill();
    cluster_.RunFor(Seconds(2));
  }
  EXPECT_EQ(Stored("probe:a"), "");
  EXPECT_EQ(CountRows("q"), 0U);
}

TEST_F(ActorMessagesTest, ASagaStepGoesToAWorkersActorInJsonAndIsCompensated) {
  Errand errand;
  errand.set_clerk("clerk:b");
  Ask(CallTo("errand:1", errand));
  EXPECT_TRUE(cluster_.Eventually([&] { return PhaseOf("errand:1") == SagaStatus::COMPLETED; }));
  errand.mutable_act()->set_fail(9);
  Ask(CallTo("errand:2", errand));
  EXPECT_TRUE(cluster_.Eventually([&] { return PhaseOf("errand:2") == SagaStatus::COMPENSATED; }));
  EXPECT_EQ(Count("clerk:b"), "5");
  EXPECT_EQ(workers_[0]->turns, 3);
  errand.set_in_protobuf(true);
  EXPECT_EQ(Ask(CallTo("errand:3", errand)), "APPLICATION DELIVERED");
  EXPECT_TRUE(LastErrorSays("step 1") && LastErrorSays("troupe::JsonMessage")) << last_error_;
}

TEST_F(ActorMessagesTest, AReadOnlyAskFromAWorkersHandlerChangesNoDurableActor) {
  const auto nested = [](actor::v1::Call call) {
    call.add_callers("clerk:asker");
    call.set_read_only(true);
    return call;
  };
  for (const actor::v1::Call& change : {MethodCall("clerk:b", "add", "1"), ActCall("probe:b", "append: 'x'")}) {
    EXPECT_EQ(Ask(nested(change)), "APPLICATION NOT_DELIVERED");
    EXPECT_TRUE(absl::IsFailedPrecondition(last_error_) && LastErrorSays("clerk:asker asks")) << last_error_;
    EXPECT_EQ(Ask(WithKey(nested(change), "k")), "MALFORMED NOT_DELIVERED");
  }
  EXPECT_EQ(Await(Begin(nested(MethodCall("clerk:b", "get")))), "0");
  EXPECT_EQ(Await(Begin(nested(MethodCall("guest:b", "script")))), "0");
  EXPECT_EQ(Script("guest:b", ""), "0");
  EXPECT_EQ(workers_[0]->read_only_turns, 2);
}

TEST_F(ActorMessagesTest, AHandlerHasItsActorPassivatedAfterATurnThatSucceeds) {
  for (const std::string actor : {"probe:a", "visitor:a"}) {
    world_.hooks.clear();
    Act(actor, "passivate: true fail: 9");
    EXPECT_EQ(world_.hooks.size(), 1U);
    const std::string owner = cluster_.OwnerOf(actor);
    std::vector<Pending<actor::v1::Reply>> pending;
    for (const char* act : {"append: '1'", "append: '2' passivate: true", "append: '3'"}) {
      pending.push_back(Begin(ActCall(actor, act), owner));
    }
    EXPECT_EQ(Describe(cluster_.Await(pending[1])), "1,2");
    EXPECT_EQ(Describe(cluster_.Await(pending[2])), actor == "probe:a" ? "1,2,3" : "3");
    const std::string activated = StrCat(actor, " on ", owner);
    EXPECT_EQ(world_.hooks, (Strings{activated, actor + " requested", activated}));
  }
  EXPECT_EQ(Runs("3"), 2U);
}

TEST_F(ActorMessagesTest, AWorkersInstanceIsPassivatedAfterATurnThatSucceeds) {
  FakeWorker& worker = *workers_[0];
  Script("clerk:a", "passivate: true code: 9");
  Script("clerk:a", "passivate: true " + RequestOf("guest:b", "note", ""));
  cluster_.RunFor(Milliseconds(100));
  EXPECT_EQ(worker.passivated, 0);
  std::vector<Pending<actor::v1::Reply>> pending = {Begin(MethodCall("clerk:a", "add", "1"))};
  pending.push_back(Begin(MethodCall("clerk:a", "script", "state_json: '10' passivate: true")));
  pending.push_back(Begin(MethodCall("clerk:a", "add", "1")));
  EXPECT_EQ(Await(pending[2]), "11");
  Script("guest:a", "passivate: true");
  cluster_.RunFor(Milliseconds(100));
  EXPECT_EQ(std::pair(worker.passivated, worker.cancelled), std::pair(2, 0));
}

TEST_F(ActorMessagesTest, EachRequestHasOneOutcomeAndNoTellComesTwiceWhileNodesAndWorkersFail) {
  constexpr int kRounds = 12;
  constexpr int kActors = 6;
  Random random(52);
  workers_[0]->delay = Milliseconds(10);
  std::vector<std::pair<std::string, Pending<actor::v1::Reply>>> calls;
  for (int round = 0; round < kRounds; ++round) {
    const std::string node = StrCat("n", 2 + round % 2);
    FakeWorker& doomed = Connect(node, kClerks);
    for (int i = 0; i < kActors; ++i) {
      const std::string id = StrCat(round * kActors + i);
      const std::string script = RequestOf(StrCat("clerk:sum", i), "add", "1", id) +
                                 RequestOf(StrCat("probe:", i), "Act", R"({"fail":9})", "-1" + id) +
                                 TellOf(StrCat("visitor:", round), "told " + id);
      calls.emplace_back(id, Begin(MethodCall(StrCat("clerk:", i), "script", script)));
      Begin(MethodCall(StrCat("clerk:", i), "script", "code: 9 " + script + TellOf("visitor:0", "failed")));
      Begin(ActCall(StrCat("probe:teller", i), ActTellOf(StrCat("visitor:", i), "cpp " + id)));
      cluster_.RunFor(Milliseconds(random.Below(10)));
    }
    cluster_.RunFor(Milliseconds(random.Below(30)));
    doomed.Kill();
    round % 3 == 0 ? cluster_.Isolate(node) : cluster_.Kill(node);
    cluster_.RunFor(Seconds(3));
    cluster_.Heal();
    if (!cluster_.up(node)) cluster_.Start(node);
    cluster_.RunFor(Seconds(12));
  }
  for (const auto& [id, call] : calls) ASSERT_TRUE(cluster_.Await(call).ok()) << Await(call);
  ASSERT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }));
  for (int i = 0; i < kActors; ++i) {
    EXPECT_EQ(Count(StrCat("clerk:sum", i)), StrCat(kRounds));
    EXPECT_EQ(Count(StrCat("clerk:", i)), StrCat(2 * kRounds));
  }
  // A handler may run again, but always with the same outcome.
  const Strings notes = Notes();
  EXPECT_EQ(std::set(notes.begin(), notes.end()).size(), 2 * calls.size());
  size_t told = 0;
  for (const auto& [id, call] : calls) {
    EXPECT_LE(std::max(Runs("told " + id), Runs("cpp " + id)), 1U) << id;
    told += Runs("told " + id);
  }
  EXPECT_GT(told, calls.size() / 2);
  EXPECT_EQ(Runs("failed"), 0U);
  EXPECT_EQ(CountRows("x"), 0U);
}

}  // namespace
}  // namespace troupe::sim
