#include "kvstore/replica/host/read_rounds.h"

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/replica/reads/read_queue.h"
#include "kvstore/replica/test_parts.h"
#include "kvstore/replica/test_replicas.h"

namespace troupe::replica {
namespace {

using testing::ElementsAre;
using testing::Key;

raft::ReplicaId OnNode(uint32_t node, uint64_t serial = 1) { return MakeReplicaId(node, serial); }

// Node 1 leads shard 7 in term 5. The test carries the messages to and from nodes 2 and 3.
class ReadRoundsTest : public testing::Test {
 protected:
  enum class Result : uint8_t { kRefused, kWaiting, kConfirmed, kFailed };
  using Requests = std::map<uint32_t, TermRequest>;
  static constexpr raft::Term kTerm{5};

  ReadRoundsTest() {
    for (const uint32_t node : {2u, 3u}) tables_.try_emplace(node, node << 20).first->second.Set(kShard, Entry(node));
  }

  static ReplicaTerm Entry(uint32_t node, raft::Term term = kTerm) { return {OnNode(node), term}; }
  const Result& Begin(ShardId shard = kShard, raft::ReplicaId leader = raft::kNobody) {
    Result& result = results_.emplace_back(Result::kRefused);
    auto round = rounds_->Begin(
        {.shard = shard, .term = kTerm, .voters = {OnNode(2), OnNode(3)}, .needed = 1, .leader = leader});
    if (!round.has_value()) return result;
    result = Result::kWaiting;
    std::move(*round).Then([this, &result](const absl::StatusOr<raft::LogIndex>& index) {
      result = index.ok() ? Result::kConfirmed : Result::kFailed;
      read_index_ = index.value_or(raft::LogIndex());
    });
    return result;
  }
  Requests Send(Duration after = ReadRounds::kBackupPeriod) {
    now_ = now_ + after;
    const auto requests = rounds_->TakeRequests(now_);
    return {requests.begin(), requests.end()};
  }
  std::vector<TermResponse> Respond(const Requests& requests) {
    std::vector<TermResponse> responses;
    responses.reserve(requests.size());
    for (const auto& [node, request] : requests) responses.push_back(tables_.at(node).Respond(request));
    return responses;
  }
  // Each response comes a little later than the one before, so node 2 is the faster one.
  void Deliver(const std::vector<TermResponse>& responses) {
    for (const TermResponse& response : responses) rounds_->OnResponse(response, now_ = now_ + absl::Microseconds(100));
  }
  void Exchange() { Deliver(Respond(Send())); }
  void LearnTables() {
    ASSERT_EQ(Begin(), Result::kRefused);
    Exchange();
  }
  void SetBoth(auto entry_of) {
    for (auto& [node, table] : tables_) table.Set(kShard, entry_of(node));
  }
  void ElectAnother() {
    SetBoth([](uint32_t node) { return Entry(node, kTerm + 1); });
  }

  Instant now_ = Instant::FromNanos(1) + absl::Seconds(100);
  raft::LogIndex read_index_;  // that of the last round that has ended
  std::deque<Result> results_;
  std::map<uint32_t, TermTable> tables_;
  std::optional<ReadRounds> rounds_{1 << 10};
};

TEST_F(ReadRoundsTest, AllShardsShareOneRequestAndAnUnchangedTableIsNotSentAgain) {
  for (auto& [node, table] : tables_) table.Set(kShard + 1, Entry(node));
  LearnTables();
  const Result &first = Begin(), &second = Begin(kShard + 1);
  const Requests requests = Send();
  EXPECT_THAT(requests, ElementsAre(Key(2u), Key(3u)));
  EXPECT_EQ(first, Result::kWaiting);
  const TermResponse response = Respond(requests).front();
  EXPECT_FALSE(response.terms.has_value());
  Deliver({response});
  EXPECT_EQ(first, Result::kConfirmed);
  EXPECT_EQ(second, Result::kConfirmed);
  EXPECT_TRUE(Send().empty());
}

TEST_F(ReadRoundsTest, AResponseToAnEarlierRequestDoesNotCount) {
  LearnTables();
  const Result& early = Begin();
  const std::vector<TermResponse> delayed = Respond(Send());
  ElectAnother();
  const Result& late = Begin();
  Deliver(delayed);
  EXPECT_EQ(early, Result::kConfirmed);
  EXPECT_EQ(late, Result::kWaiting);
  Exchange();
  EXPECT_EQ(late, Result::kFailed);
  EXPECT_EQ(Begin(), Result::kRefused);
}

TEST_F(ReadRoundsTest, AChangeArrivesAlthoughAResponseWasLost) {
  LearnTables();
  ElectAnother();
  const Result& first = Begin();
  Respond(Send());
  const Result& second = Begin();
  Exchange();
  EXPECT_EQ(first, Result::kFailed);
  EXPECT_EQ(second, Result::kFailed);
}

TEST_F(ReadRoundsTest, AResponseForAnEarlierRunOfThisNodeDoesNotCount) {
  LearnTables();
  Begin();
  const std::vector<TermResponse> delayed = Respond(Send());
  rounds_.emplace(1 << 11);
  LearnTables();
  ElectAnother();
  const Result& read = Begin();
  Send();
  Deliver(delayed);
  EXPECT_EQ(read, Result::kWaiting);
}

TEST_F(ReadRoundsTest, TheTableOfAPeersEarlierRunDoesNotCount) {
  LearnTables();
  tables_.clear();
  for (const uint32_t node : {2u, 3u}) tables_.try_emplace(node, node << 30);
  ElectAnother();
  const Result& read = Begin();
  Exchange();
  EXPECT_EQ(read, Result::kFailed);
}

TEST_F(ReadRoundsTest, AnotherReplicaOnTheSameNodeDoesNotCount) {
  LearnTables();
  SetBoth([](uint32_t node) { return ReplicaTerm{OnNode(node, 2), kTerm}; });
  const Result& read = Begin();
  Exchange();
  EXPECT_EQ(read, Result::kFailed);
}

TEST_F(ReadRoundsTest, AMissingEntryDoesNotCount) {
  LearnTables();
  SetBoth([](uint32_t) { return std::nullopt; });
  const Result& read = Begin();
  Exchange();
  EXPECT_EQ(read, Result::kFailed);
}

TEST_F(ReadRoundsTest, FrequentReadsAskTheFasterPeerAndTheOtherOneIfThatFails) {
  LearnTables();
  const Result& read = Begin();
  EXPECT_THAT(Send(absl::ZeroDuration()), ElementsAre(Key(2u)));
  const Requests backup = Send();
  EXPECT_THAT(backup, ElementsAre(Key(3u)));
  Deliver(Respond(backup));
  EXPECT_EQ(read, Result::kConfirmed);
  rounds_->OnLost(2);
  Begin();
  EXPECT_THAT(Send(absl::ZeroDuration()), ElementsAre(Key(3u)));
}

TEST_F(ReadRoundsTest, SilentPeersFailARoundAndAreProbedUntilTheyRespondInTime) {
  LearnTables();
  const Result& read = Begin();
  const Requests slow = Send();
  rounds_->Tick(now_ + ReadRounds::kMaxRoundTrip);
  EXPECT_EQ(read, Result::kWaiting);
  rounds_->Tick(now_ = now_ + 2 * ReadRounds::kMaxRoundTrip);
  EXPECT_EQ(read, Result::kFailed);
  EXPECT_EQ(Begin(), Result::kRefused);
  EXPECT_TRUE(Send().empty());
  Deliver(Respond(slow));
  EXPECT_EQ(Begin(), Result::kRefused);
  EXPECT_EQ(Send().size(), 2u);
  EXPECT_EQ(Begin(), Result::kRefused);
  Deliver(Respond(Send(ReadRounds::kProbePeriod)));
  EXPECT_EQ(Begin(), Result::kWaiting);
}

TEST_F(ReadRoundsTest, APeerHasALimitedNumberOfRequestsInFlight) {
  LearnTables();
  std::vector<Requests> sent;
  for (size_t i = 0; i < ReadRounds::kMaxRequestsInFlight; ++i) {
    Begin();
    ASSERT_EQ(sent.emplace_back(Send(absl::ZeroDuration())).size(), 1u);
  }
  const Result& read = Begin();
  EXPECT_TRUE(Send(absl::ZeroDuration()).empty());
  Deliver(Respond(sent.back()));
  EXPECT_EQ(read, Result::kWaiting);
  Deliver(Respond(Send(absl::ZeroDuration())));
  EXPECT_EQ(read, Result::kConfirmed);
}

TEST_F(ReadRoundsTest, AFollowerAsksItsLeaderEvenIfAnotherPeerIsFaster) {
  LearnTables();
  tables_.at(3).SetCommit(kShard, raft::LogIndex(40));
  const Result& read = Begin(kShard, /*leader=*/OnNode(3));
  const Requests to_leader = Send(absl::ZeroDuration());
  EXPECT_THAT(to_leader, ElementsAre(Key(3u)));
  Exchange();
  EXPECT_EQ(read, Result::kWaiting) << "the other follower completes a quorum, but has no read index";
  Deliver(Respond(to_leader));
  EXPECT_EQ(read, Result::kConfirmed);
  EXPECT_EQ(read_index_, raft::LogIndex(40));
}

TEST_F(ReadRoundsTest, AFollowerDoesNotUseACommitIndexFromBeforeItsRound) {
  LearnTables();
  tables_.at(3).SetCommit(kShard, raft::LogIndex(40));
  Begin(kShard, /*leader=*/OnNode(3));
  const std::vector<TermResponse> delayed = Respond(Send());
  tables_.at(3).SetCommit(kShard, raft::LogIndex(41));
  const Result& late = Begin(kShard, /*leader=*/OnNode(3));
  Deliver(delayed);
  Exchange();
  EXPECT_EQ(late, Result::kConfirmed);
  EXPECT_EQ(read_index_, raft::LogIndex(41));
}

TEST_F(ReadRoundsTest, AFollowersRoundFailsIfItsLeaderGivesNoIndexOfThisTerm) {
  LearnTables();
  const Result& without_index = Begin(kShard, /*leader=*/OnNode(3));
  Exchange();
  EXPECT_EQ(without_index, Result::kFailed);

  tables_.at(3).Set(kShard, Entry(3, kTerm + 2));
  tables_.at(3).SetCommit(kShard, raft::LogIndex(40));
  const Result& of_another_term = Begin(kShard, /*leader=*/OnNode(3));
  Exchange();
  EXPECT_EQ(of_another_term, Result::kFailed);
  EXPECT_EQ(Begin(kShard, /*leader=*/OnNode(3)), Result::kRefused);
}

TEST_F(ReadRoundsTest, AFollowersRoundFailsIfItsLeaderIsSilent) {
  LearnTables();
  const Result& read = Begin(kShard, /*leader=*/OnNode(3));
  Deliver({Respond(Send()).front()});
  rounds_->Tick(now_ + 2 * ReadRounds::kMaxRoundTrip);
  EXPECT_EQ(read, Result::kFailed);
}

TEST(ReadQuorumTest, OnlyVotersCount) {
  const raft::Configuration members{.voters = {OnNode(1), OnNode(2), OnNode(3)}, .learners = {OnNode(4)}};
  const ReadQuorum quorum =
      ReadQuorum::Of(kShard, raft::Raft({.id = OnNode(1)}, {.start = {.configuration = members}}));
  EXPECT_THAT(quorum.voters, ElementsAre(OnNode(2), OnNode(3)));
  EXPECT_EQ(quorum.needed, 1u);
  // A leader that is being removed is no voter.
  EXPECT_EQ(ReadQuorum::Of(kShard, raft::Raft({.id = OnNode(5)}, {.start = {.configuration = members}})).needed, 2u);
}

class SharedRoundTest : public ReplicaPartsTest {
 protected:
  std::optional<ReadQueue::SharedRound> Read() {
    queue_.Add(ReadKey{"k"}, caller_.reply());
    return queue_.RequestReadIndex(raft_, [](const ReadQuorum&) { return MakeFuture<raft::LogIndex>().first; });
  }

  ReadQueue queue_{kId};
  Caller<KeyReading> caller_;
};

TEST_F(SharedRoundTest, NoneBeginsBeforeAnEntryOfTheTermIsCommitted) {
  Elect();
  EXPECT_FALSE(Read().has_value());
  CommitAndApply();
  EXPECT_TRUE(Read().has_value());
}

TEST_F(SharedRoundTest, AConfirmedReadWaitsUntilItsIndexIsApplied) {
  Lead();
  raft_.Propose(Encode({"k", "v"}));
  Acknowledge(2);
  queue_.OnSharedRound(Read().value().id, /*confirmed=*/true, raft_);
  EXPECT_FALSE(queue_.TakeReady(state_.applied_index()).has_value());
  CommitAndApply();
  EXPECT_TRUE(queue_.TakeReady(state_.applied_index()).has_value());
}

TEST_F(SharedRoundTest, ALeaderThatWasDeposedMeanwhileRejectsTheRead) {
  Lead();
  const uint64_t round = Read().value().id;
  Receive(2, {.kind = raft::MessageKind::kHeartbeat, .term = raft::Term(2)});
  queue_.OnSharedRound(round, /*confirmed=*/true, raft_);
  queue_.RequestReadIndex(raft_);
  EXPECT_EQ(caller_.code(), absl::StatusCode::kUnavailable);
}

TEST(TermTableTest, AReplicaSendsNothingOfATermAboveItsEntry) {
  ReplicaCluster cluster(/*voters=*/3, /*seed=*/1);
  const auto entries = [&](int node) { return cluster.terms(node).Respond({}).terms.value(); };
  int votes = 0;
  cluster.on_send = [&](const raft::Message& message) {
    if (message.kind == raft::MessageKind::kPreVote || message.kind == raft::MessageKind::kPreVoteReply) return;
    votes += message.kind == raft::MessageKind::kVoteReply;
    for (const auto& [shard, entry] : entries(static_cast<int>(NodeOf(message.from))))
      EXPECT_GE(entry.term, message.term);
  };
  const int first = cluster.Leader(), follower = first % 3 + 1;
  ASSERT_EQ(entries(follower).at(kShard).replica, OnNode(static_cast<uint32_t>(follower)));
  cluster.Cut(first);
  const int second = cluster.Leader(), third = 6 - first - second;
  ASSERT_NE(second, 0);
  EXPECT_GE(votes, 2);
  EXPECT_EQ(entries(third).size(), 1u);

  cluster.replica(third).Stop();
  cluster.simulator().RunFor(kTick);
  EXPECT_TRUE(entries(third).empty());
}

// Otherwise one follower could list a write that a later listing on another follower lacks.
TEST(TermTableTest, ALeaderPublishesACommitIndexBeforeItSendsIt) {
  ReplicaCluster cluster(/*voters=*/3, /*seed=*/1);
  const int leader = cluster.Leader();
  const auto commits = [&](int node) { return cluster.terms(node).Respond({.wants_commits = true}).commits; };
  const raft::LogIndex before = commits(leader).at(kShard);
  cluster.on_send = [&](const raft::Message& message) { EXPECT_GE(commits(leader).at(kShard), message.commit); };
  for (const char* value : {"1", "2", "3"}) ASSERT_TRUE(cluster.Set("k", value).ok());
  EXPECT_EQ(commits(leader).at(kShard), before + 3);
  EXPECT_TRUE(commits(leader % 3 + 1).empty());
}

TEST(TermTableTest, AFailedReplicaHasNoEntry) {
  ReplicaCluster cluster(/*voters=*/3, /*seed=*/1);
  const int follower = cluster.Leader() % 3 + 1;
  ASSERT_EQ(cluster.terms(follower).Respond({}).terms.value().size(), 1u);
  cluster.Cut(follower);
  cluster.simulator().RunFor(kTick);
  cluster.replica(follower).Tell(Distrust{});
  cluster.simulator().RunFor(kTick);
  EXPECT_TRUE(cluster.terms(follower).Respond({}).terms.value().empty());
}

TEST(TermTableTest, AnEntryNeedsAHeartbeatOfItsTerm) {
  ReplicaCluster cluster(/*voters=*/3, /*seed=*/1);
  cluster.StopTicks();
  const auto entries_after = [&](raft::MessageKind kind) {
    cluster.simulator().RunFor(kTick);
    RaftMessages one;
    one.messages.push_back({.kind = kind, .from = OnNode(2), .to = OnNode(1), .term = raft::Term(1)});
    cluster.replica(1).Tell(std::move(one));
    cluster.simulator().RunFor(kTick);
    return cluster.terms(1).Respond({}).terms.value().size();
  };
  EXPECT_EQ(entries_after(raft::MessageKind::kAppend), 0u);
  EXPECT_EQ(entries_after(raft::MessageKind::kHeartbeat), 1u);
}

}  // namespace
}  // namespace troupe::replica
