#include "kvstore/replica/commands/answered_requests.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using Known = AnsweredRequests::Known;
using Entry = AnsweredRequests::Entry;

Entry At(uint64_t index, uint64_t clock) { return {raft::LogIndex(index), clock}; }
std::vector<WriteOutcome> Version(uint64_t version) { return {{.version = version}}; }
Known Find(const AnsweredRequests& answered, const RequestId& id, uint64_t clock) {
  std::vector<WriteOutcome> outcomes;
  return answered.Find(id, clock, outcomes);
}

TEST(AnsweredRequestsTest, AnAnswerIsKnownForTwoMinutesOfTheShardsClock) {
  AnsweredRequests answered;
  const RequestId id{{1, 1}, 1, 1};
  EXPECT_EQ(Find(answered, id, 0), Known::kNew);
  answered.Add(id, At(1, 1000), Version(7));
  std::vector<WriteOutcome> outcomes;
  EXPECT_EQ(answered.Find(id, 121'000, outcomes), Known::kAnswered);
  EXPECT_EQ(outcomes.at(0).version, 7);
  EXPECT_EQ(Find(answered, id, 121'001), Known::kNew);
}

TEST(AnsweredRequestsTest, WhatTheClientHasIsForgottenAndNotNew) {
  AnsweredRequests answered;
  answered.Add({{1, 1}, 1, 1}, At(1, 0), Version(1));
  answered.Add({{1, 1}, 3, 2}, At(2, 0), Version(2));
  EXPECT_EQ(Find(answered, {{1, 1}, 1, 1}, 0), Known::kInUse);
  EXPECT_EQ(Find(answered, {{1, 1}, 2, 1}, 0), Known::kNew) << "it is under way";
  EXPECT_EQ(Find(answered, {{1, 1}, 3, 2}, 0), Known::kAnswered);
}

TEST(AnsweredRequestsTest, AnotherFingerprintIsAnotherWriteAlsoAfterASplit) {
  AnsweredRequests answered;
  answered.Add({{1, 1}, 1, 1, {5}}, At(1, 0), Version(1));
  answered.Add({{1, 1}, 2, 1}, At(2, 0), Version(2));
  const AnsweredRequests child = AnsweredRequests::Restore(answered.Export(0), {}).value();
  for (const AnsweredRequests* table : {&std::as_const(answered), &child}) {
    EXPECT_EQ(Find(*table, {{1, 1}, 1, 1, {5}}, 0), Known::kAnswered);
    EXPECT_EQ(Find(*table, {{1, 1}, 1, 1, {7}}, 0), Known::kInUse);
    EXPECT_EQ(Find(*table, {{1, 1}, 1, 1}, 0), Known::kAnswered) << "its leader has not heard of the upgrade";
    EXPECT_EQ(Find(*table, {{1, 1}, 2, 1, {7}}, 0), Known::kAnswered) << "it was answered before the upgrade";
  }
}

TEST(AnsweredRequestsTest, AnExportKnowsTheSameWithoutTheAcknowledgedAnswers) {
  AnsweredRequests answered;
  answered.Add({{2, 2}, 1, 1}, At(1, 1), Version(1));
  for (uint64_t i = 2; i <= 1000; ++i) answered.Add({{1, 1}, i, i - 1}, At(i, i), Version(i));
  const std::vector<AnswersRow> rows = answered.Export(1000);
  ASSERT_EQ(rows.size(), 1);
  EXPECT_LT(rows[0].row.size(), 200);
  AnsweredRequests child = AnsweredRequests::Restore(rows, {}).value();
  EXPECT_EQ(Find(child, {{1, 1}, 998, 1}, 1000), Known::kInUse);
  std::vector<WriteOutcome> outcomes;
  EXPECT_EQ(child.Find({{1, 1}, 999, 1}, 1000, outcomes), Known::kAnswered);
  EXPECT_EQ(outcomes.at(0).version, 999);
  EXPECT_EQ(Find(child, {{2, 2}, 1, 1}, 1000), Known::kAnswered);
  child.Forget(AnsweredRequests::kKept + 2);
  EXPECT_EQ(child.clients(), 1);
  EXPECT_EQ(child.forgotten(), raft::LogIndex(1));
}

TEST(AnsweredRequestsTest, WithTooManyClientsTheOldestGoButNoneThatMayStillRepeatItself) {
  AnsweredRequests answered;
  const uint64_t clients = AnsweredRequests::kMaxClients + 10;
  const auto clock = [](uint64_t client) { return client * 3 / 2; };
  for (uint64_t i = 1; i <= clients; ++i) {
    answered.Add({{i, i}, 1, 1}, At(i, clock(i)), Version(i));
    answered.Forget(clock(i));
  }
  // The first of them came more than a minute and a half before the last.
  EXPECT_EQ(answered.clients(), AnsweredRequests::kMaxClients);
  EXPECT_EQ(Find(answered, {{clients - 60'000, clients - 60'000}, 1, 1}, clock(clients)), Known::kAnswered);
}

// Rows go to other nodes in frames, whose size is limited.
TEST(AnsweredRequestsTest, MuchThatIsAppliedTogetherMakesSeveralRowsAndFewValuesAreKept) {
  const WriteOutcome deleted{.before = Record{std::string(1000, 'x'), 7}, .before_bytes = 1000};
  AnsweredRequests answered;
  for (uint64_t index = 1; index <= 30; ++index) {
    for (uint64_t i = 1; i <= 10; ++i) {
      answered.Add({{index, i}, 1, 1}, At(index, 0), std::vector<WriteOutcome>(1000, deleted));
    }
  }
  StateChange change;
  answered.Save(At(30, 0), change);
  EXPECT_GT(change.answers.size(), 1);
  for (const AnswersRow& row : change.answers) EXPECT_LT(row.row.size(), 2 << 20);
  EXPECT_EQ(change.answers.back().index, raft::LogIndex(30));
  const auto restored = AnsweredRequests::Restore(change.answers, {});
  ASSERT_TRUE(restored.ok());
  for (const AnsweredRequests* each : {&std::as_const(answered), &*restored}) {
    std::vector<WriteOutcome> outcomes;
    EXPECT_EQ(each->Find({{30, 1}, 1, 1}, 0, outcomes), Known::kAnswered);
    EXPECT_EQ(outcomes.at(0).before->value.size(), 1000);
    EXPECT_EQ(outcomes.at(999).before->value.size(), 0) << "it has " << outcomes.at(999).before_bytes << " bytes";
  }
}

// Copies restart at different moments, and must know the same all the same, whatever clients send.
TEST(AnsweredRequestsTest, WhatIsReadBackKnowsTheSameAsWhatNeverStopped) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    AnsweredRequests always, restarted;
    std::vector<AnswersRow> rows;
    uint64_t clock = 0;
    for (uint64_t index = 1; index <= 300; ++index) {
      clock += random.Below(10) == 0 ? random.Below(70'000) : random.Below(500);
      AppliedPoint applied{.clock = clock};
      for (uint64_t writes = random.Below(4); writes > 0; --writes) {
        const uint64_t sequence = 1 + random.Below(12);
        const RequestId id{{1 + random.Below(5), 0}, sequence, 1 + random.Below(sequence)};
        std::vector<WriteOutcome> one, other;
        ASSERT_EQ(always.Find(id, clock, one), restarted.Find(id, clock, other)) << "seed " << seed << " at " << index;
        ASSERT_EQ(one.empty() ? 0 : one[0].version, other.empty() ? 0 : other[0].version) << seed;
        if (Find(always, id, clock) != Known::kNew) continue;
        always.Add(id, At(index, clock), Version(index * 10 + writes));
        restarted.Add(id, At(index, clock), Version(index * 10 + writes));
      }
      always.Forget(clock);
      restarted.Forget(clock);
      ASSERT_EQ(always.forgotten(), restarted.forgotten()) << seed;
      applied.forgotten = restarted.forgotten();
      StateChange change;
      restarted.Save(At(index, clock), change);
      for (AnswersRow& row : change.answers) rows.push_back(std::move(row));
      std::erase_if(rows, [&](const AnswersRow& row) { return row.index <= change.drop_answers; });
      if (random.Below(10) > 0) continue;
      auto restored = AnsweredRequests::Restore(rows, applied);
      ASSERT_TRUE(restored.ok());
      restarted = *std::move(restored);
    }
  }
}

}  // namespace
}  // namespace troupe
