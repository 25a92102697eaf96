#include <cstdint>
#include <vector>

#include "durable/actors/actor_limits.h"
#include "proto/call_status.h"
#include "tests/patterns/test_actors.h"

namespace troupe::patterns_test {
namespace {

// An older version of Tally, which has no Noted event.
class OldTally : public EventSourcedActor<OldTally, Digest, Recorded> {
 public:
  static void Apply(Digest& digest, const Recorded& recorded) { Fold(digest, recorded); }
  Digest Handle(const GetDigest&, Context&) const { return state(); }
};

// Each event adds that many bytes to the state, and an empty one removes them all.
class Hoard : public EventSourcedActor<Hoard, Digests, Recorded> {
 public:
  static void Apply(Digests& state, const Recorded& recorded) {
    state.mutable_padding()->resize(recorded.number() == 0 ? 0 : state.padding().size() + recorded.number());
  }
  void Handle(const Recorded& recorded, Context& context) { Emit(context, recorded); }
};

void ExpectEvents(TestCluster& cluster, uint64_t first, uint64_t last) {
  const std::vector<actor::v1::Event> events = cluster.Events("tally:a");
  ASSERT_EQ(events.size(), last - first + 1);
  for (const actor::v1::Event& event : events) {
    Recorded recorded;
    ASSERT_TRUE(recorded.ParseFromString(event.protobuf()));
    EXPECT_EQ(event.type(), "troupe.patterns_test.Recorded");
    EXPECT_EQ(event.sequence(), first);
    EXPECT_EQ(recorded.number(), first++);
  }
  EXPECT_EQ(cluster.Ask("tally:a", GetDigest()).value().digest(), DigestOf(last));
}

TEST(EventSourcingTest, ActivationReplaysOnlyTheEventsAfterTheSnapshot) {
  TestCluster cluster(TallyApp({.journal = {.snapshot_every = 10}}));
  for (int i = 0; i < 27; ++i) ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  cluster.RestartAll();
  ASSERT_TRUE(cluster.RunUntilIdle());

  Tally::applied = Tally::announced = 0;
  ExpectEvents(cluster, 1, 27);
  EXPECT_EQ(Tally::applied, 7);
  EXPECT_EQ(Tally::announced, 0);
}

TEST(EventSourcingTest, AJournalOfSeveralPagesIsReadInOrder) {
  TestCluster cluster(TallyApp());
  for (int i = 0; i < 7; ++i) ASSERT_THAT(cluster.Ask("tally:a", RecordOf(310)), Succeeds());
  cluster.RestartAll();
  ExpectEvents(cluster, 1, 2170);
}

TEST(EventSourcingTest, TruncationKeepsTheLatestEventsAndTheState) {
  TestCluster cluster(TallyApp({.journal = {.snapshot_every = 10, .keep_events = 5}}));
  for (int i = 0; i < 33; ++i) ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  cluster.RestartAll();
  ExpectEvents(cluster, 26, 33);
}

TEST(EventSourcingTest, AFailedTurnLeavesNoEventsAndNoGap) {
  TestCluster cluster(TallyApp({.journal = {.snapshot_every = 4}}));
  Record failing = RecordOf(5);
  failing.set_fail(true);
  Record throwing = RecordOf(5);
  throwing.set_throws(true);
  uint64_t committed = 0;
  for (const Record& record : {failing, throwing, RecordOf(kMaxTurnRows + 1)}) {
    ASSERT_THAT(cluster.Ask("tally:a", RecordOf(3)), Succeeds());
    EXPECT_FALSE(cluster.Ask("tally:a", record).ok());
    ExpectEvents(cluster, 1, committed += 3);
  }
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  cluster.RestartAll();
  ExpectEvents(cluster, 1, 10);
}

TEST(EventSourcingTest, TheTurnThatMakesTheStateTooLargeFailsEvenBetweenSnapshots) {
  App app;
  app.Virtual<Hoard, Recorded>("hoard");
  TestCluster cluster(app);
  Recorded grow;
  grow.set_number(kMaxStateBytes * 2 / 3);
  ASSERT_THAT(cluster.Ask("hoard:a", grow), Succeeds());
  EXPECT_EQ(cluster.Ask("hoard:a", grow).code(), absl::StatusCode::kOutOfRange);
  EXPECT_THAT(cluster.Ask("hoard:a", Recorded()), Succeeds());
  EXPECT_EQ(cluster.Events("hoard:a").size(), 2);
}

TEST(EventSourcingTest, ALargeStateWarnsEvenBetweenSnapshots) {
  TestCluster cluster(App().Virtual<Hoard, Recorded>("hoard"));
  for (const auto& [percent, warned] : {std::pair(79, ""), std::pair(2, "hoard:a"), std::pair(0, "")}) {
    Recorded grow;
    grow.set_number(kMaxStateBytes * percent / 100);
    ASSERT_THAT(cluster.Ask("hoard:a", grow), Succeeds());
    EXPECT_EQ(NearLimit(cluster, "bytes of an actor's state"), warned);
  }
}

TEST(EventSourcingTest, AnUnknownEventSuspendsTheActorUntilTheProgramKnowsIt) {
  TestCluster cluster(TallyApp());
  Record note = RecordOf(1);
  note.set_note(true);
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(2)), Succeeds());
  ASSERT_THAT(cluster.Ask("tally:a", note), Succeeds());

  cluster.Deploy(App().Virtual<OldTally, GetDigest>("tally"));
  const absl::Status suspended = cluster.Ask("tally:a", GetDigest()).status();
  EXPECT_THAT(suspended, FailsWith(absl::StatusCode::kFailedPrecondition, "troupe.patterns_test.Noted"));
  EXPECT_EQ(CallErrorOf(suspended).value().reason(), actor::v1::CallError::SUSPENDED);
  EXPECT_EQ(cluster.Events("tally:a").size(), 3);

  cluster.Deploy(TallyApp());
  EXPECT_EQ(cluster.Ask("tally:a", GetDigest()).value().digest(), DigestOf(2));
}

TEST(EventSourcingTest, EachEventIsStoredOnceWhileNodesFail) {
  RunSeeds(3, [](uint64_t seed) {
    TestCluster cluster(TallyApp({.journal = {.snapshot_every = 7}}), seed);
    cluster.StartFaults();
    for (int i = 0; i < 50; ++i) {
      ASSERT_THAT(i % 2 == 0 ? cluster.Ask("tally:a", RecordOf(2)) : cluster.Tell("tally:a", RecordOf(2)), Succeeds());
      cluster.RunFor(absl::Milliseconds(100));
    }
    cluster.StopFaults();
    ASSERT_TRUE(cluster.RunUntilIdle());
    ExpectEvents(cluster, 1, 100);
  });
}

}  // namespace
}  // namespace troupe::patterns_test
