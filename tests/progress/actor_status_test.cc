// GetActorStatus: what it reports without a turn, and what waiting costs.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

class ActorStatusTest : public OperationsFixture {
 protected:
  static constexpr char kJobs[] = R"(concurrency: 4 types { name: "job" durable: true
      methods { name: "add" } methods { name: "sleep" } })";
  static constexpr uint32_t kLongWaitMs = 15'000;

  Pending<actor::v1::ActorStatus> BeginStatus(const std::string& actor, uint32_t wait_ms,
                                              std::optional<uint64_t> after_version = std::nullopt) {
    actor::v1::GetActorStatusRequest request;
    request.set_actor(actor);
    request.set_wait_ms(wait_ms);
    if (after_version.has_value()) request.set_after_version(*after_version);
    return BeginInspect(&ActorInspector::GetActorStatus, request, *cluster_.node(via_.empty() ? "n1" : via_));
  }
  absl::StatusOr<actor::v1::ActorStatus> StatusOf(const std::string& actor, uint32_t wait_ms = 0) {
    return cluster_.Await(BeginStatus(actor, wait_ms));
  }
  // Such as "running queued=1 attempt=1 dead=0 state=5".
  std::string Summary(const Pending<actor::v1::ActorStatus>& pending) {
    const Instant began = cluster_.Now();
    const absl::StatusOr<actor::v1::ActorStatus> status = cluster_.Await(pending);
    EXPECT_LT(cluster_.Now() - began, absl::Seconds(5)) << "it has not been woken";
    if (!status.ok()) return status.status().ToString();
    return absl::StrCat(status->exists() ? "" : "absent ", status->idle() ? "idle " : "",
                        status->running() ? "running " : "", "queued=", status->queued(),
                        " attempt=", status->attempt(), " dead=", status->dead_letter_count(),
                        " state=", status->state().json());
  }
  std::string Summary(const std::string& actor, uint32_t wait_ms = 0) { return Summary(BeginStatus(actor, wait_ms)); }
  int64_t Waiters() {
    int64_t waiters = 0;
    for (const std::string& node : cluster_.ReadyNodes()) {
      for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All())
        waiters += stats->idle_waiters;
    }
    return waiters;
  }
  void QueueWithoutWorker(int jobs) {
    KillWorker(Connect("n2", kJobs));
    for (int i = 0; i < jobs; ++i) ASSERT_EQ(Tell(MethodCall(absl::StrCat("job:", i), "add", "5")), "accepted");
  }
};

TEST_F(ActorStatusTest, ItFollowsATellAndAnAskThroughTheirTurns) {
  const FakeWorker& worker = Connect("n2", kJobs);
  EXPECT_EQ(Summary("job:a", kLongWaitMs), "absent idle queued=0 attempt=0 dead=0 state=");
  Tell(MethodCall("job:a", "sleep", "2000"));
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return worker.turns == 1; }, absl::Seconds(1)));
  EXPECT_EQ(Summary("job:a"), "running queued=1 attempt=1 dead=0 state=");
  EXPECT_EQ(Summary("job:a", /*wait_ms=*/500), "running queued=1 attempt=1 dead=0 state=");
  EXPECT_EQ(Summary("job:a", kLongWaitMs), "idle queued=0 attempt=0 dead=0 state=1");

  Begin(MethodCall("job:a", "sleep", "2000"));
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return worker.turns == 2; }, absl::Seconds(1)));
  EXPECT_EQ(Summary("job:a"), "running queued=0 attempt=0 dead=0 state=1");
  EXPECT_EQ(Summary("job:a", kLongWaitMs), "idle queued=0 attempt=0 dead=0 state=2");
}

TEST_F(ActorStatusTest, NoWakeIsLostWheneverTheTurnEnds) {
  Connect("n2", kJobs);
  for (int millis = 0; millis < 40; ++millis) {
    const std::string actor = absl::StrCat("job:", millis);
    Tell(MethodCall(actor, "sleep", "10"));
    cluster_.RunFor(absl::Milliseconds(millis));
    EXPECT_EQ(Summary(actor, kLongWaitMs), "idle queued=0 attempt=0 dead=0 state=1");
  }
}

TEST_F(ActorStatusTest, AWaitForACommitOutlastsIdlenessAndMissesNoCommit) {
  Connect("n2", kJobs);
  const auto first = BeginStatus("job:a", kLongWaitMs, /*after_version=*/0);
  cluster_.RunFor(absl::Seconds(3));
  EXPECT_EQ(Summary("job:a", kLongWaitMs), "absent idle queued=0 attempt=0 dead=0 state=");
  EXPECT_FALSE(first->has_value());
  Call("job:a", "add", "1");
  EXPECT_EQ(Summary(first), "idle queued=0 attempt=0 dead=0 state=1");
  for (int millis = 0; millis < 30; ++millis) {
    const uint64_t version = StatusOf("job:a").value().version();
    const auto added = Begin(MethodCall("job:a", "add", "1"));
    cluster_.RunFor(absl::Milliseconds(millis));
    EXPECT_THAT(Summary(BeginStatus("job:a", kLongWaitMs, version)),
                testing::EndsWith(absl::StrCat("state=", millis + 2)));
    Await(added);
  }
  const uint64_t version = StatusOf("job:a").value().version();
  const Instant began = cluster_.Now();
  EXPECT_EQ(cluster_.Await(BeginStatus("job:a", /*wait_ms=*/2000, version)).value().version(), version);
  EXPECT_GE(cluster_.Now() - began, absl::Seconds(2));
}

TEST_F(ActorStatusTest, TenThousandWaitersCostNoReadsOrWrites) {
  constexpr int kWaiters = 10'000, kActors = 4;
  QueueWithoutWorker(kActors);
  std::vector<Pending<actor::v1::ActorStatus>> waits(kWaiters);
  for (int i = 0; i < kWaiters; ++i) waits[i] = BeginStatus(absl::StrCat("job:", i % kActors), kLongWaitMs);
  EXPECT_EQ(Act("probe:other", "append: 'a'"), "a");
  ASSERT_TRUE(cluster_.Eventually([&] { return Waiters() == kWaiters; })) << Waiters();
  const auto before = RevisionsAndReads();
  cluster_.RunFor(absl::Seconds(4));
  const auto after = RevisionsAndReads();
  EXPECT_EQ(after.first, before.first);
  EXPECT_LT(after.second, before.second + 100) << "only the nodes' own";
  EXPECT_EQ(Summary("job:0"), "queued=1 attempt=1 dead=0 state=");
  Connect("n3", kJobs);
  for (const auto& wait : waits) ASSERT_EQ(Summary(wait), "idle queued=0 attempt=0 dead=0 state=5");
  EXPECT_EQ(Waiters(), 0);
}

TEST_F(ActorStatusTest, WaitsHaveALimitOfTheirOwnAndExpire) {
  QueueWithoutWorker(1);
  EXPECT_EQ(Summary("job:0", /*wait_ms=*/500), "queued=1 attempt=1 dead=0 state=");
  EXPECT_TRUE(cluster_.Eventually([&] { return Waiters() == 0; }));
  const ReadReservation all = cluster_.node("n1")->virtual_actors().status_budget().waiting_calls.TryReserve(16384);
  EXPECT_EQ(StatusOf("job:0", kLongWaitMs).status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(StatusOf("job:0").ok());
}

TEST_F(ActorStatusTest, AWaitMovesToTheNextOwner) {
  QueueWithoutWorker(1);
  const std::string owner = cluster_.OwnerOf("job:0");
  via_ = OtherNodeThan(owner);
  const auto wait = BeginStatus("job:0", kLongWaitMs);
  ASSERT_TRUE(cluster_.Eventually([&] { return Waiters() == 1; }));
  cluster_.Kill(owner);
  ASSERT_TRUE(cluster_.Eventually([&] { return Waiters() == 1; }));
  Connect(via_, kJobs);
  EXPECT_EQ(Summary(wait), "idle queued=0 attempt=0 dead=0 state=5");
}

TEST_F(ActorStatusTest, DeletionCancelsTheHandlerAndEndsTheWait) {
  Tell(CallTo("probe:a", test::probe::Hold()));
  const auto wait = BeginStatus("probe:a", kLongWaitMs);
  ASSERT_TRUE(cluster_.Eventually([&] { return Waiters() == 1 && !world_.held.empty(); }));
  EXPECT_TRUE(Delete("probe:a").value());
  EXPECT_TRUE(world_.held.front().stop.stop_requested());
  EXPECT_EQ(Summary(wait), "absent idle queued=0 attempt=0 dead=0 state=");
  world_.held.front().release(absl::OkStatus());
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(Summary("probe:a"), "absent idle queued=0 attempt=0 dead=0 state=");
}

TEST_F(ActorStatusTest, CancellingNeedsNoTurnOfTheHostWhichTheHandlerMayBlock) {
  Tell(CallTo("probe:a", test::probe::Hold()));
  ASSERT_TRUE(cluster_.Eventually([&] { return !world_.held.empty(); }));
  cluster_.node(cluster_.OwnerOf("probe:a"))->virtual_actors().hosts().DropInstance("probe:a");
  EXPECT_TRUE(world_.held.front().stop.stop_requested());
}

TEST_F(ActorStatusTest, ItReportsAttemptsTheOldestDeadLettersAndTheNewestError) {
  world_.broken = true;
  SendFragile("probe:a", 11);
  Tell(ActCall("probe:a", "fail: 9"));
  const actor::v1::ActorStatus status = StatusOf("probe:a", kLongWaitMs).value();
  EXPECT_EQ(status.dead_letter_count(), 12U);
  ASSERT_EQ(status.dead_letters_size(), 10);
  EXPECT_THAT(status.dead_letters(9).message().json(), testing::HasSubstr("fragile"));
  EXPECT_THAT(status.last_error(), testing::HasSubstr("as scripted"));

  world_.options.retry.max_attempts = 3;
  RestartAll();
  Tell(ActCall("probe:b", "fragile: true"));
  EXPECT_TRUE(cluster_.Eventually([&] { return StatusOf("probe:b").value().attempt() == 3; }));
  EXPECT_EQ(Summary("probe:b", kLongWaitMs), "idle queued=0 attempt=0 dead=1 state=");
}

TEST_F(ActorStatusTest, AMessageToItselfIsWorkAndALaterReminderIsNot) {
  Tell(ActCall("probe:a",
               "sends { actor: 'probe:a' act { append: 'next' } } reminders { name: 'r' after_ms: 60000 act {} }"));
  EXPECT_THAT(Summary("probe:a", kLongWaitMs), testing::AllOf(testing::StartsWith("idle"), testing::HasSubstr("next")));
}

TEST_F(ActorStatusTest, ABadRequestGetsItsCause) {
  EXPECT_THAT(Summary("probe"), testing::HasSubstr("use TYPE:ID"));
  EXPECT_THAT(Summary("prboe:a"), testing::StartsWith("NOT_FOUND"));
  EXPECT_THAT(Summary("visitor:a"), testing::HasSubstr("is not durable"));
  EXPECT_THAT(Summary("probe:a", /*wait_ms=*/20'001), testing::HasSubstr("wait_ms is at most"));
}

}  // namespace
}  // namespace troupe::sim
