// Traces through shards, virtual actors and outboxes on whole nodes.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "kvstore/replica/commands/command.h"
#include "tests/sim/actors/probe_fixture.h"
#include "tests/sim/harness/span_tree.h"

namespace troupe::sim {
namespace {

using absl::Seconds;
using absl::StrCat;
using ::testing::Contains;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::IsSupersetOf;
using ::testing::UnorderedElementsAre;

constexpr char kNotSampled[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";

actor::v1::Call WithContext(actor::v1::Call call, const std::string& traceparent) {
  call.set_traceparent(traceparent);
  return call;
}

class TracingTest : public ProbeFixture {
 protected:
  // The caller, the sender and the target are on three different nodes.
  void SetUp() override {
    Start();
    owner_ = cluster_.OwnerOf("probe:a");
    target_ = FindActor("probe", [&](const std::string& actor) { return cluster_.OwnerOf(actor) != owner_; });
    target_owner_ = cluster_.OwnerOf(target_);
    for (const char* node : {"n1", "n2", "n3"}) {
      if (node != owner_ && node != target_owner_) via_ = node;
    }
  }

  std::vector<std::string> Paths(SpanTree& trace) {
    for (const std::string& node : cluster_.ReadyNodes()) trace.Collect(cluster_.node(node)->cluster().tracer());
    return trace.Paths();
  }
  uint64_t RecordedSpans() {
    uint64_t spans = 0;
    for (const std::string& node : cluster_.ReadyNodes()) spans += cluster_.node(node)->cluster().tracer().recorded();
    return spans;
  }
  Router& router() { return cluster_.node(via_)->kv().router(); }
  std::string RequestToTarget() const {
    return StrCat("append: 'a' sends { actor: '", target_, "' tag: 7 act { append: 'b' } }");
  }

  std::string owner_;
  std::string target_;
  std::string target_owner_;
};

TEST_F(TracingTest, AWriteAndAReadHaveSpansOnTheirLeader) {
  // Any key in the shard of probe:a will do.
  const std::string key = FindActor(
      "key", [&](const std::string& each) { return router().map().ShardOf(each) == cluster_.ShardOf("probe:a"); });
  SpanTree trace;
  const std::string parent = trace.traceparent();
  const auto in_scope = [&](const auto& send) {
    const TraceScope scope(parent);
    return send();
  };
  ASSERT_TRUE(cluster_.Await(in_scope([&] { return router().Write(OneWrite({key, "v"}), Seconds(5)); })).ok());
  ASSERT_TRUE(cluster_.Await(in_scope([&] { return router().Read({key}, Seconds(5)); })).ok());

  const std::string write = StrCat("shard.write@", via_, " > replica.write@", owner_);
  EXPECT_THAT(Paths(trace),
              UnorderedElementsAre("shard.write@" + via_, write, StrCat(write, " > raft.replicate@", owner_),
                                   "shard.read@" + via_, StrCat("shard.read@", via_, " > replica.read@", owner_)));
}

TEST(TracedWriteTest, ItsLogEntryHasNoContext) {
  const WriteKeys plain = OneWrite({"key", "value"});
  WriteKeys traced = plain;
  traced.traceparent = SpanTree().traceparent();
  EXPECT_EQ(EncodeCommand(1, {&traced}), EncodeCommand(1, {&plain}));
}

TEST_F(TracingTest, ATraceFollowsARequestThroughTheOutboxAndAFailover) {
  // The request stays in the outbox until its sender's node is dead.
  cluster_.network().CutLane(owner_ + ":7101", target_owner_ + ":7101", Lane::kActors);
  SpanTree trace;
  ASSERT_EQ(Ask(WithContext(ActCall("probe:a", RequestToTarget()), trace.traceparent())), "a");

  const std::string ask = "actor.ask@" + via_;
  const std::string turn = StrCat(ask, " > actor.turn@", owner_);
  EXPECT_THAT(Paths(trace), IsSupersetOf({turn, StrCat(ask, " > actor.load@", owner_),
                                          StrCat(ask, " > actor.commit@", owner_, " > replica.write@", owner_,
                                                 " > raft.replicate@", owner_)}));
  ASSERT_EQ(Runs("b"), 0U);
  cluster_.Kill(owner_);
  ASSERT_EQ(AwaitStored("probe:a", "a,response 7 OK 1"), "a,response 7 OK 1");
  cluster_.RunFor(Seconds(1));

  const std::string successor = cluster_.OwnerOf("probe:a");
  const std::string request = StrCat(turn, " > outbox.deliver@", successor);
  const std::string response = StrCat(request, " > outbox.deliver@", target_owner_);
  EXPECT_THAT(Paths(trace), IsSupersetOf({StrCat(request, " > actor.commit@", target_owner_),
                                          StrCat(response, " > actor.turn@", successor),
                                          StrCat(response, " > actor.commit@", successor)}));
  ASSERT_EQ(world_.traceparents.size(), 2U);
  EXPECT_EQ(trace.PathOf(world_.traceparents[0]), turn);
  EXPECT_EQ(trace.PathOf(world_.traceparents[1]), StrCat(request, " > actor.turn@", target_owner_));
}

TEST_F(TracingTest, ARetryUnderAnotherContextGetsTheStoredReply) {
  const actor::v1::Call call = WithKey(ActCall("probe:a", "append: 'once'"), "key");
  SpanTree first;
  SpanTree second;
  EXPECT_EQ(Ask(WithContext(call, first.traceparent())), "once");
  EXPECT_EQ(Ask(WithContext(call, second.traceparent())), "once");
  EXPECT_EQ(Ask(call), "once");
  EXPECT_EQ(Runs("once"), 1U);

  const std::string ask = "actor.ask@" + via_;
  const std::string confirm = StrCat(ask, " > actor.confirm@", owner_);
  EXPECT_THAT(Paths(first), Contains(StrCat(ask, " > actor.turn@", owner_)));
  EXPECT_THAT(Paths(second),
              IsSupersetOf({ask, confirm, StrCat(confirm, " > shard.read@", owner_, " > replica.read@", owner_)}));
  EXPECT_THAT(Paths(second), Each(::testing::Not(::testing::HasSubstr("actor.turn"))));
}

TEST_F(TracingTest, ANestedAskIsAChildOfItsTurnAndAFailureIsMarked) {
  SpanTree trace;
  const std::string relay = StrCat("actor: '", target_, "' idempotency_key: 'k' act { fail: 5 }");
  Ask(WithContext(RelayCall("probe:a", relay), trace.traceparent()));
  EXPECT_THAT(Paths(trace), Contains(StrCat("actor.ask@", via_, " failed > actor.turn@", owner_, " failed > actor.ask@",
                                            owner_, " failed > actor.turn@", target_owner_, " failed")));
}

TEST_F(TracingTest, AReminderDoesNotContinueTheTrace) {
  SpanTree trace;
  const actor::v1::Call call = ActCall("probe:a", "reminders { name: 'r' every_ms: 500 act { append: 'tick' } }");
  ASSERT_EQ(Tell(WithContext(call, trace.traceparent())), "accepted");
  ASSERT_TRUE(cluster_.Eventually([&] { return Runs("tick") >= 1; }));
  const uint64_t spans = RecordedSpans();
  ASSERT_TRUE(cluster_.Eventually([&] { return Runs("tick") >= 4; }));
  EXPECT_EQ(RecordedSpans(), spans);
  EXPECT_THAT(Paths(trace), Contains(StrCat("actor.tell@", via_, " > actor.turn@", owner_)));
  EXPECT_EQ(world_.traceparents.back(), "");
}

TEST_F(TracingTest, AContextThatIsNotSampledIsPassedOnAndAMalformedOneIsDropped) {
  ASSERT_EQ(Ask(WithContext(ActCall("probe:a", RequestToTarget()), kNotSampled)), "a");
  ASSERT_EQ(AwaitStored(target_, "b"), "b");
  ASSERT_EQ(Tell(WithContext(ActCall(target_, "append: 'c'"), std::string(2 << 20, '0'))), "accepted");
  ASSERT_EQ(AwaitStored(target_, "b,c"), "b,c");
  EXPECT_THAT(world_.traceparents, ElementsAre(kNotSampled, kNotSampled, ""));
  EXPECT_EQ(RecordedSpans(), 0U);
}

}  // namespace
}  // namespace troupe::sim
