#include <cstdint>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/patterns/test_actors.h"

namespace troupe::patterns_test {
namespace {

using ::testing::HasSubstr;

constexpr char kView[] = "digests:all";

enum class Flaw : uint8_t { kNone, kThrows, kGrows };

// Its sources are the tallies whose IDs do not begin with x.
class DigestView : public Projection<DigestView, Digests, Recorded> {
 public:
  static inline Flaw flaw = Flaw::kNone;

  DigestView() : Projection({"tally", "other-tally"}) {}

  static void Apply(Digests& view, const Recorded& recorded, const EventOrigin& origin) {
    Fold((*view.mutable_by_id())[origin.id], recorded);
    if (flaw == Flaw::kThrows) throw std::runtime_error("bad \xff");
    if (flaw == Flaw::kGrows) view.mutable_padding()->append(kMaxViewBytes / 5, 'x');
  }
  absl::StatusOr<Digests> Handle(const GetDigests&, Context&) const { return view(); }

 private:
  bool IsSource(const std::string& actor, const Context&) const override { return !IdOfActor(actor).starts_with('x'); }
};

// A later version, whose view has another type.
class TotalView : public Projection<TotalView, Digest, Recorded> {
 public:
  TotalView() : Projection({"tally"}) {}
  static void Apply(Digest& view, const Recorded& recorded, const EventOrigin&) { Fold(view, recorded); }
  absl::StatusOr<Digest> Handle(const GetDigest&, Context&) const { return view(); }
};

App ProjectedApp(JournalOptions journal = {}) {
  DigestView::flaw = Flaw::kNone;
  const TallyOptions options{.journal = journal, .projection = kView};
  return TallyApp(options)
      .Virtual<Tally, Record>("other-tally", options)
      .Virtual<Tally, Record>("stranger", options)
      .Virtual<DigestView, GetDigests>("digests");
}

ProjectionStatus StatusWhenIdle(TestCluster& cluster) {
  EXPECT_TRUE(cluster.RunUntilIdle());
  EXPECT_TRUE(cluster.DeadLetters(kView).empty());
  return cluster.Ask(kView, GetProjectionStatus()).value();
}

ProjectionStatus Rebuild(TestCluster& cluster, bool allow_truncated = false) {
  RebuildProjection rebuild;
  rebuild.set_allow_truncated(allow_truncated);
  EXPECT_TRUE(cluster.Ask(kView, rebuild).value().rebuilding());
  ProjectionStatus status = StatusWhenIdle(cluster);
  EXPECT_FALSE(status.rebuilding());
  return status;
}

void ExpectView(TestCluster& cluster, const std::map<std::string, uint64_t>& events) {
  EXPECT_EQ(StatusWhenIdle(cluster).sources_behind(), 0);
  const Digests view = cluster.Ask(kView, GetDigests()).value();
  ASSERT_EQ(view.by_id().size(), events.size());
  for (const auto& [id, count] : events) {
    EXPECT_EQ(view.by_id().at(id).events(), count) << id;
    EXPECT_EQ(view.by_id().at(id).digest(), DigestOf(count)) << id;
  }
}

TEST(ProjectionTest, AppliesTheEventsOfItsSourcesAndSkipsOthers) {
  TestCluster cluster(ProjectedApp());
  Record note = RecordOf(1);
  note.set_note(true);
  for (const char* actor : {"tally:b", "tally:a", "other-tally:c", "tally:x", "stranger:d", "tally:b"}) {
    ASSERT_THAT(cluster.Ask(actor, note), Succeeds());
    ASSERT_THAT(cluster.Ask(actor, RecordOf(2)), Succeeds());
  }
  ExpectView(cluster, {{"a", 2}, {"b", 4}, {"c", 2}});
  EXPECT_EQ(StatusWhenIdle(cluster).ignored_events(), 6);

  EXPECT_EQ(Rebuild(cluster).sources(), 3);
  ExpectView(cluster, {{"a", 2}, {"b", 4}, {"c", 2}});
}

TEST(ProjectionTest, FillsAGapOfSeveralPagesAndSkipsTheDuplicates) {
  TestCluster cluster(ProjectedApp());
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  for (int i = 0; i < 6; ++i) ASSERT_THAT(cluster.Ask("tally:a", RecordOf(350, /*quiet=*/true)), Succeeds());
  ExpectView(cluster, {{"a", 1}});

  for (int i = 0; i < 20; ++i) ASSERT_THAT(cluster.Tell("tally:a", RecordOf(5)), Succeeds());
  ExpectView(cluster, {{"a", 2201}});
}

TEST(ProjectionTest, FollowsASourceThatIsDeletedAndARebuildLeavesItsEarlierEventsOut) {
  TestCluster cluster(ProjectedApp());
  for (const char* actor : {"tally:again", "tally:gone"}) {
    ASSERT_THAT(cluster.Ask(actor, RecordOf(3)), Succeeds());
    ASSERT_THAT(cluster.DeleteActor(actor), Succeeds());
  }
  ASSERT_THAT(cluster.Ask("tally:again", RecordOf(2)), Succeeds());
  StatusWhenIdle(cluster);
  EXPECT_EQ(cluster.Ask(kView, GetDigests()).value().by_id().at("again").events(), 5);
  EXPECT_EQ(Rebuild(cluster).rebuild_error(), "");
  ExpectView(cluster, {{"again", 2}});
}

// The source's events have the numbers 1, 2, 101, 102 and so on, as after a restore.
class ViewAcrossAGapTest : public ::testing::Test {
 protected:
  static actor::v1::Event EventOf(uint64_t sequence) {
    actor::v1::Event event;
    event.set_sequence(sequence);
    event.set_skipped(sequence == 101 ? 98 : 0);
    return event;
  }
  // Reads a journal that has only this event left.
  void AddPage(uint64_t sequence) {
    EventPage page{.events = {EventOf(sequence)}, .first = sequence, .last = sequence};
    AddGap(page.gaps, 3, 100);
    ViewUpdater updater(type_, stored_);
    updater.AddPage("tally:a", page);
    std::move(updater).StoreInto(stored_);
  }
  void AddEvents(const std::vector<uint64_t>& sequences) {
    ViewUpdater updater(type_, stored_);
    for (const uint64_t sequence : sequences) updater.AddEvent("tally:a", EventOf(sequence));
    std::move(updater).StoreInto(stored_);
  }

  const ViewType type_{Digest::default_instance(),
                       [](google::protobuf::Message&, const std::string&, const actor::v1::Event&) { return true; }};
  internal::v1::ProjectedView stored_;
};

TEST_F(ViewAcrossAGapTest, TheGapIsNoMissingEvent) {
  AddEvents({1, 101});
  EXPECT_EQ(stored_.sources(0).offset(), 1);
  AddEvents({2, 101, 102});
  EXPECT_EQ(stored_.sources(0).offset(), 102);
}

TEST_F(ViewAcrossAGapTest, AViewThatIsAheadOfItsRecoveredSourceGoesOn) {
  AddEvents({1, 2, 3, 4, 101});
  EXPECT_EQ(stored_.sources(0).offset(), 101);
  EXPECT_FALSE(stored_.sources(0).behind());
}

TEST_F(ViewAcrossAGapTest, TheGapIsNoTruncatedEvent) {
  AddEvents({1, 2});
  AddPage(101);
  EXPECT_EQ(stored_.error(), "");
  EXPECT_EQ(stored_.sources(0).offset(), 101);

  stored_.Clear();
  AddPage(101);
  EXPECT_THAT(stored_.error(), HasSubstr("events 1 to 2 of tally:a were truncated"));

  stored_.Clear();
  stored_.set_allow_truncated(true);
  AddPage(102);
  EXPECT_EQ(stored_.truncated_events(), 3);
  EXPECT_EQ(stored_.sources(0).offset(), 102);
}

TEST(ProjectionTest, ARebuildThatMeetsTruncatedEventsKeepsTheOldView) {
  TestCluster cluster(ProjectedApp({.snapshot_every = 10, .keep_events = 4}));
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(10)), Succeeds());
  ExpectView(cluster, {{"a", 10}});

  EXPECT_THAT(Rebuild(cluster).rebuild_error(), HasSubstr("events 1 to 6 of tally:a were truncated"));
  ExpectView(cluster, {{"a", 10}});

  const ProjectionStatus status = Rebuild(cluster, /*allow_truncated=*/true);
  EXPECT_EQ(status.rebuild_error(), "");
  EXPECT_EQ(status.truncated_events(), 6);
  EXPECT_EQ(cluster.Ask(kView, GetDigests()).value().by_id().at("a").events(), 4);
}

TEST(ProjectionTest, AGapThatWasTruncatedStopsTheView) {
  TestCluster cluster(ProjectedApp({.snapshot_every = 10, .keep_events = 4}));
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(2)), Succeeds());
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(8, /*quiet=*/true)), Succeeds());
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  EXPECT_THAT(StatusWhenIdle(cluster).error(), HasSubstr("events 3 to 6 of tally:a were truncated"));
  EXPECT_THAT(cluster.Ask(kView, GetDigests()), FailsWith(absl::StatusCode::kFailedPrecondition, "allow_truncated"));
}

TEST(ProjectionTest, AFlawedApplyStopsTheViewButNotItsSources) {
  TestCluster cluster(ProjectedApp());
  uint64_t events = 0;
  for (const auto& [flaw, error] : {std::pair(Flaw::kThrows, R"(event 1 of tally:a made Apply throw "bad \377")"),
                                    std::pair(Flaw::kGrows, "the offsets of its 1 sources exceed 450560 bytes")}) {
    DigestView::flaw = flaw;
    ASSERT_THAT(cluster.Ask("tally:a", RecordOf(5)), Succeeds());
    EXPECT_THAT(StatusWhenIdle(cluster).error(), HasSubstr(error));
    EXPECT_THAT(cluster.Ask(kView, GetDigests()), FailsWith(absl::StatusCode::kFailedPrecondition, error));

    DigestView::flaw = Flaw::kNone;
    EXPECT_EQ(Rebuild(cluster).error(), "");
    ExpectView(cluster, {{"a", events += 5}});
  }
}

TEST(ProjectionTest, ALargeViewWarnsUntilItShrinks) {
  TestCluster cluster(ProjectedApp());
  DigestView::flaw = Flaw::kGrows;
  EXPECT_THAT(cluster.Ask("tally:a", RecordOf(4)), Succeeds());
  EXPECT_EQ(StatusWhenIdle(cluster).error(), "");
  EXPECT_EQ(NearLimit(cluster, "bytes of a projection's view"), kView);

  DigestView::flaw = Flaw::kNone;
  EXPECT_EQ(Rebuild(cluster).error(), "");
  EXPECT_EQ(NearLimit(cluster, "bytes of a projection's view"), "");
}

TEST(ProjectionTest, AViewOfAnotherTypeNeedsARebuild) {
  TestCluster cluster(ProjectedApp());
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(3)), Succeeds());
  ExpectView(cluster, {{"a", 3}});

  cluster.Deploy(TallyApp({.projection = kView}).Virtual<TotalView, GetDigest>("digests"));
  EXPECT_THAT(cluster.Ask(kView, GetDigest()), FailsWith(absl::StatusCode::kFailedPrecondition, "RebuildProjection"));
  Rebuild(cluster);
  EXPECT_EQ(cluster.Ask(kView, GetDigest()).value().digest(), DigestOf(3));
}

std::map<std::string, uint64_t> RecordQuietly(TestCluster& cluster, int sources) {
  std::map<std::string, uint64_t> events;
  for (int i = 0; i < sources; ++i) {
    EXPECT_THAT(cluster.Ask(absl::StrCat("tally:", i), RecordOf(2, /*quiet=*/true)), Succeeds());
    events[absl::StrCat(i)] = 2;
  }
  return events;
}

TEST(ProjectionTest, ARebuildFindsMoreSourcesThanOnePageLists) {
  TestCluster cluster(ProjectedApp(), /*seed=*/1, /*nodes=*/1);
  const auto events = RecordQuietly(cluster, 1010);
  Rebuild(cluster);
  ExpectView(cluster, events);
}

// GetDigests leaves it as a restore would if the backup met a rebuild, in a cluster that had split.
class RestoredView : public Projection<RestoredView, Digest, Recorded> {
 public:
  RestoredView() : Projection({"tally"}) {}
  static void Apply(Digest& view, const Recorded& recorded, const EventOrigin&) { Fold(view, recorded); }
  Digests Handle(const GetDigests&, Context& context) {
    ProjectionBase::Handle(RebuildProjection(), context);
    DurableActor::mutable_state().mutable_rebuild()->set_token("9.7/tally:5");
    return {};
  }
};

TEST(ProjectionTest, ARebuildWithATokenOfOtherShardsListsItsSourcesAgain) {
  TestCluster cluster(TallyApp({.projection = kView}).Virtual<RestoredView, GetDigests>("digests"));
  RecordQuietly(cluster, 10);
  ASSERT_THAT(cluster.Ask(kView, GetDigests()), Succeeds());
  EXPECT_EQ(StatusWhenIdle(cluster).sources(), 10);
}

TEST(ProjectionTest, ARebuildInterruptedAtAnyCommitFinishes) {
  RunSeeds(1, [](uint64_t seed) {
    int nth = 0;
    for (int commits = 0; commits >= nth;) {
      TestCluster cluster(ProjectedApp(), seed);
      const auto events = RecordQuietly(cluster, 30);
      commits = 0;
      ++nth;
      cluster.OnCommit(kView, [&] {
        if (++commits == nth) cluster.RestartAll();
      });
      Rebuild(cluster);
      cluster.OnCommit(kView, nullptr);
      ExpectView(cluster, events);
    }
    EXPECT_GT(nth, 7);
  });
}

TEST(ProjectionTest, AStepThatBecameADeadLetterIsReportedAndTheNextEventRepeatsIt) {
  TestCluster cluster(ProjectedApp());
  auto events = RecordQuietly(cluster, 30);
  // To the owner, this looks like a handler that crashes its node.
  cluster.OnCommit(kView, [&] { cluster.Restart(cluster.OwnerOf(kView)); });
  ASSERT_THAT(cluster.Ask(kView, RebuildProjection()), Succeeds());
  ASSERT_TRUE(cluster.RunUntilIdle());
  cluster.OnCommit(kView, nullptr);
  ASSERT_EQ(cluster.DeadLetters(kView).size(), 1);
  cluster.RunFor(absl::Minutes(1));
  EXPECT_THAT(cluster.Ask(kView, GetProjectionStatus()).value().read_error(), HasSubstr("dead letter"));

  ASSERT_THAT(cluster.Ask("tally:0", RecordOf(1)), Succeeds());
  ++events["0"];
  ASSERT_TRUE(cluster.RunUntil([&] { return !cluster.Ask(kView, GetProjectionStatus()).value().rebuilding(); }));
  // The superfluous step is harmless.
  ASSERT_THAT(cluster.ReplayDeadLetter(kView, cluster.DeadLetters(kView)[0].number), Succeeds());
  ExpectView(cluster, events);
}

TEST(ProjectionTest, RebuildsUnderLoadWhileNodesFail) {
  RunSeeds(3, [](uint64_t seed) {
    TestCluster cluster(ProjectedApp({.snapshot_every = 5}), seed);
    std::map<std::string, uint64_t> events;
    uint64_t seen = 0;
    cluster.StartFaults();
    for (int i = 0; i < 200; ++i) {
      const std::string id = absl::StrCat(i * 7 % 20);
      // Quiet events leave gaps.
      const bool quiet = i % 3 == 0 && i < 160;
      ASSERT_THAT(cluster.Tell("tally:" + id, RecordOf(2, quiet)), Succeeds());
      events[id] += 2;
      if (i % 45 == 0) {
        ASSERT_THAT(cluster.Ask(kView, RebuildProjection()), Succeeds());
      }
      if (i % 10 != 0) continue;
      // A query never sees a half-built view.
      const Digests view = cluster.Ask(kView, GetDigests()).value();
      EXPECT_GE(view.by_id().size(), std::exchange(seen, view.by_id().size()));
      for (const auto& source : view.by_id()) EXPECT_EQ(source.second.digest(), DigestOf(source.second.events()));
      cluster.RunFor(absl::Milliseconds(200));
    }
    cluster.StopFaults();
    ExpectView(cluster, events);
    EXPECT_FALSE(StatusWhenIdle(cluster).rebuilding());
  });
}

}  // namespace
}  // namespace troupe::patterns_test
