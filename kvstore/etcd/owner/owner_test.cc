#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/remote/wire_status.h"
#include "gtest/gtest.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/etcd/owner/lease_takeovers.h"
#include "kvstore/etcd/owner/owner_core.h"
#include "kvstore/replica/writes/proposal_queue.h"
#include "kvstore/service/test_service.h"

namespace troupe::etcd {
namespace {

EtcdWrite PutOf(const std::string& key, int64_t lease = 0) {
  EtcdWrite write;
  write.mutable_put()->set_key(key);
  write.mutable_put()->set_lease(lease);
  return write;
}

EtcdWrite DeletionOf(const std::string& key, const std::string& end = "") {
  EtcdWrite write;
  write.mutable_delete_range()->set_key(key);
  write.mutable_delete_range()->set_range_end(end);
  return write;
}

EtcdWrite GrantOf(int64_t lease, int64_t ttl) {
  EtcdWrite write;
  write.mutable_grant()->set_id(lease);
  write.mutable_grant()->set_ttl(ttl);
  return write;
}

EtcdWrite RenewalOf(int64_t lease) {
  EtcdWrite write;
  write.set_renew(lease);
  return write;
}

EtcdWrite ChangeOf(EtcdAdminChange::Action action) {
  EtcdWrite write;
  write.mutable_admin()->set_action(action);
  return write;
}

// Holds kCancelled until the future ends.
template <typename R>
std::shared_ptr<absl::StatusOr<R>> Track(Future<R> future) {
  auto outcome = std::make_shared<absl::StatusOr<R>>(absl::CancelledError());
  std::move(future).Then([outcome](absl::StatusOr<R> ended) { *outcome = std::move(ended); });
  return outcome;
}

class OwnerCoreTest : public testing::Test {
 protected:
  OwnerCoreTest() { Succeed(*core_.Begin(now_)); }

  std::shared_ptr<absl::StatusOr<ListenerAnswer>> Add(EtcdWrite write, size_t bytes = 1) {
    auto [future, reply] = MakeFuture<ListenerAnswer>();
    core_.Add({std::move(write), bytes}, std::move(reply));
    return Track(std::move(future));
  }
  BatchResult Evaluated(const BatchPlan& plan) const {
    BatchResult result{.writes = {.head = head_}};
    for (const EtcdWrite& write : plan.requests) result.requests.push_back({EtcdWriteResult(), write.has_put()});
    return result;
  }
  void Succeed(const BatchPlan& plan) { core_.Succeed(Evaluated(plan), ++version_, now_); }
  void ReturnByPacing(const BatchResult& attempted) {
    absl::Status paced = absl::ResourceExhaustedError("");
    paced.SetPayload(replica::kReturnedByPacingPayload, absl::Cord());
    core_.Fail(paced, &attempted, now_);
  }
  // Commits the next batch, and returns the keys that it put, with "r" for a renewal.
  std::string CommitNext() {
    const auto plan = core_.Begin(now_);
    core_.CheckInvariants();
    if (plan == nullptr) return "none";
    std::string keys;
    for (const EtcdWrite& write : plan->requests) keys += write.has_renew() ? "r" : write.put().key();
    Succeed(*plan);
    return keys;
  }

  EtcdHead head_ = EmptyHead();
  uint64_t version_ = 0;
  Instant now_;
  OwnerCore core_{/*term=*/1, absl::Minutes(1)};
};

TEST_F(OwnerCoreTest, FencesAfterACommitWithAnUnknownOutcome) {
  const auto first = Add(PutOf("a"));
  const BatchResult attempted = Evaluated(*core_.Begin(now_));
  const auto second = Add(PutOf("b"));
  EXPECT_EQ(core_.Begin(now_), nullptr);
  core_.Fail(absl::DeadlineExceededError(""), &attempted, now_);
  EXPECT_TRUE(absl::IsUnknown(first->status()));

  const auto fence = core_.Begin(now_);
  EXPECT_EQ(fence->kind, BatchPlan::Kind::kFence);
  Succeed(*fence);
  const auto next = core_.Begin(now_);
  EXPECT_EQ(next->head_version, version_);
  EXPECT_EQ(next->requests.size(), 1);
  EXPECT_TRUE(absl::IsCancelled(second->status()));
  Succeed(*next);
  EXPECT_TRUE(second->ok());
}

TEST_F(OwnerCoreTest, ResigningRefusesOnlyWhatHasNotBegun) {
  const auto begun = Add(PutOf("a"));
  const auto plan = core_.Begin(now_);
  const auto waiting = Add(PutOf("b"));
  core_.Resign();
  EXPECT_TRUE(absl::IsUnavailable(waiting->status()));
  EXPECT_FALSE(core_.finished());
  Succeed(*plan);
  EXPECT_TRUE(begun->ok());
  EXPECT_TRUE(core_.finished());
}

TEST_F(OwnerCoreTest, FencesWhenTheClockHasSettledAfterAJump) {
  Add(PutOf("a"));
  const auto plan = core_.Begin(now_);
  core_.OnClockJumped(now_);
  Succeed(*plan);
  EXPECT_EQ(core_.Begin(now_), nullptr);
  ASSERT_EQ(core_.NextDue(), now_ + absl::Seconds(1));
  const auto next = core_.Begin(core_.NextDue());
  ASSERT_NE(next, nullptr);
  EXPECT_EQ(next->kind, BatchPlan::Kind::kFence);
}

TEST_F(OwnerCoreTest, RenewalsPassAFullQueue) {
  Add(PutOf("a"), OwnerCore::kMaxWaitingBytes);
  EXPECT_EQ(Add(PutOf("b"))->status(), kTooManyRequests());
  Add(RenewalOf(1));
  EXPECT_TRUE(core_.Begin(now_)->requests.at(0).has_renew());
}

TEST_F(OwnerCoreTest, RepeatsABatchWithoutItsPutsOnAFullDisk) {
  const auto put = Add(PutOf("a"));
  Add(DeletionOf("b"));
  const BatchResult attempted = Evaluated(*core_.Begin(now_));
  Add(PutOf("c"));
  absl::Status full = absl::ResourceExhaustedError("");
  full.SetPayload(kDiskFullPayload, absl::Cord());
  core_.Fail(full, &attempted, now_);
  EXPECT_EQ(put->value().payload, FinalError(kNoSpace()).payload);
  const auto repeated = core_.Begin(now_);
  ASSERT_EQ(repeated->requests.size(), 1);
  EXPECT_TRUE(repeated->requests[0].has_delete_range());
}

TEST_F(OwnerCoreTest, RenewalsAndSmallWritesPassTheLargeOnesOfAReturnedCommit) {
  const auto large = Add(PutOf("A"), 1 << 20);
  Add(PutOf("B"));
  Add(PutOf("c"));
  Add(RenewalOf(1));
  BatchResult attempted = Evaluated(*core_.Begin(now_));
  attempted.requests[2].commit_bytes = 1 << 20;  // as when a put keeps its value
  ReturnByPacing(attempted);
  EXPECT_EQ(CommitNext(), "r");
  Add(RenewalOf(1));
  EXPECT_EQ(CommitNext(), "c");
  EXPECT_EQ(CommitNext(), "r");
  EXPECT_EQ(CommitNext(), "none");
  now_ = core_.NextDue();
  EXPECT_EQ(CommitNext(), "AB");
  EXPECT_TRUE(large->ok());
}

TEST_F(OwnerCoreTest, ASmallWriteWhoseCommitIsReturnedAgainAndAgainWaitsToo) {
  Add(PutOf("a"), 512);
  for (int attempt = 0; const auto plan = core_.Begin(now_); ++attempt) {
    ASSERT_LT(attempt, 10);
    ReturnByPacing(Evaluated(*plan));
  }
  now_ = core_.NextDue();
  EXPECT_EQ(CommitNext(), "a");
}

TEST_F(OwnerCoreTest, RenewalsPassAReturnedStageOfADeletion) {
  head_.mutable_staged()->set_lease(2);
  Add(PutOf("a"));
  EXPECT_EQ(CommitNext(), "a");
  Add(PutOf("b"));
  Add(RenewalOf(1));
  ReturnByPacing(Evaluated(*core_.Begin(now_)));
  EXPECT_EQ(CommitNext(), "r");
  Add(RenewalOf(2));
  EXPECT_EQ(CommitNext(), "none");
}

TEST_F(OwnerCoreTest, AStagedDeletionHoldsWritesAndIsNeverRefused) {
  const auto deletion = Add(DeletionOf("a", "z"));
  head_.mutable_staged();
  BatchResult staged = Evaluated(*core_.Begin(now_));
  staged.requests[0].staged = true;
  core_.Succeed(staged, ++version_, now_);
  Add(PutOf("a"));
  Add(RenewalOf(1));
  const auto stage = core_.Begin(now_);
  ASSERT_EQ(stage->requests.size(), 1);
  EXPECT_TRUE(stage->requests[0].has_renew());
  const BatchResult attempted = Evaluated(*stage);
  core_.Fail(NotOwner(), &attempted, now_);
  EtcdAnswer answer;
  ASSERT_TRUE(answer.ParseFromString(deletion->value().payload));
  EXPECT_EQ(answer.error_message(), kTimedOut().message());
  EXPECT_TRUE(answer.unfinished_deletion().head().has_staged());
}

TEST(InheritedDeletionTest, AnswersOnlyForTheDeletionThatItFoundAndFinished) {
  EtcdWriteResult unfinished;
  unfinished.mutable_head()->set_revision(7);
  unfinished.mutable_head()->mutable_staged();
  const auto outcome_at = [](int64_t revision) {
    EtcdOutcome outcome;
    outcome.set_revision(revision);
    return outcome;
  };
  InheritedDeletion finished, missed;
  finished.OnFenced(unfinished.head());
  finished.OnFinished(outcome_at(8));
  missed.OnFenced(unfinished.head());
  for (InheritedDeletion* each : {&finished, &missed}) {
    each->OnFenced(EmptyHead());
    each->OnFinished(outcome_at(9));
  }
  EXPECT_EQ(finished.ResultFor(unfinished).value().head().revision(), 8);
  EXPECT_EQ(missed.ResultFor(unfinished).status(), kTimedOut());
  unfinished.mutable_head()->set_revision(8);
  EXPECT_EQ(finished.ResultFor(unfinished).status(), kTimedOut());
}

class KeyspaceClientTest : public LoneStoreFixture {
 protected:
  KeyspaceClientTest() : LoneStoreFixture(1) { GiveRoutesAMap(); }
  ~KeyspaceClientTest() override { system_.reset(); }

  template <typename R>
  absl::StatusOr<R> Await(Future<R> future) {
    const auto outcome = Track(std::move(future));
    simulator_.RunUntil([&] { return !absl::IsCancelled(outcome->status()); }, kMaxTimeout);
    return *outcome;
  }
  Future<EtcdWriteResult> Send(EtcdWrite write) {
    return client_.Write(kDefaultKeyspace, std::move(write), kDefaultTimeout);
  }
  absl::StatusOr<EtcdWriteResult> Write(EtcdWrite write) { return Await(Send(std::move(write))); }

  KeyspaceClient client_{router_};
};

struct FailingListener : ShardListener {
  void OnLeadershipGained(ShardId, SlotRange, raft::Term) override {}
  void OnLeadershipLost(ShardId) override {}
  void OnSystemRowWritten(ShardId, const KeyWrite&) override {}
  void OnCall(ShardId, const ConfirmedState*, ListenerCall&, Reply<ListenerAnswer>& reply) override {
    next_error.ok() ? reply(ListenerAnswer()) : reply(std::exchange(next_error, absl::OkStatus()));
  }

  absl::Status next_error;
};

TEST_F(KeyspaceClientTest, RetriesAWriteOnlyIfItHadNoEffect) {
  const auto listener = std::make_shared<FailingListener>();
  StartStore(listener);
  listener->next_error = NotOwner();
  EXPECT_TRUE(Write(PutOf("a")).ok());
  for (const absl::Status& error : {absl::UnknownError(""), absl::DeadlineExceededError(""), AnswerLostError("")}) {
    listener->next_error = error;
    EXPECT_EQ(Write(PutOf("a")).status(), kTimedOut()) << error;
    EXPECT_NE(routes_.LeaderOf(0), raft::kNobody);
  }
  listener->next_error = absl::UnknownError("");
  EXPECT_TRUE(Await(client_.ReadRange(kDefaultKeyspace, {}, kDefaultTimeout)).ok());
}

class KeyspaceHostTest : public KeyspaceClientTest {
 protected:
  KeyspaceHostTest() {
    StartStore(host_);
    simulator_.RunFor(absl::Seconds(1));
  }
  ~KeyspaceHostTest() override { system_.reset(); }

  EtcdHead Head() { return Await(client_.ReadRange(kDefaultKeyspace, {}, kDefaultTimeout)).value().head(); }
  ShardState Shard() { return Await(router_.State(0, kDefaultTimeout)).value(); }
  void ReplaceOwner() { host_->OnLeadershipGained(0, map_.RangeOf(0), raft::Term(Shard().term)); }
  void OverwriteHead(const EtcdHead& head) {
    WriteKey row{.key = RowKeys(kDefaultKeyspace).Head(), .value = head.SerializeAsString(), .kind = SystemKind::kEtcd};
    ASSERT_TRUE(Await(router_.Write(OneWrite(std::move(row)), kDefaultTimeout)).ok());
  }

  const std::shared_ptr<KeyspaceHost> host_ =
      std::make_shared<KeyspaceHost>(cluster_, router_, disk_.disk(), Random(1),
                                     OwnerOptions{.limits = {.commit_bytes = 4096}, .purge_delay = absl::Seconds(5)});
};

TEST_F(KeyspaceHostTest, OnlyAChangeCreatesTheDefaultKeyspace) {
  const uint64_t before = Shard().revision;
  EXPECT_EQ(Write(DeletionOf("a")).value().head().incarnation(), 0);
  EXPECT_EQ(Await(client_.Write("blue", PutOf("a"), kDefaultTimeout)).status(), kNoKeyspace());
  EXPECT_EQ(Shard().revision, before);
  EXPECT_EQ(Write(PutOf("a")).value().head().revision(), 2);
  EXPECT_EQ(host_->Owned().size(), 1);
}

TEST_F(KeyspaceHostTest, AnOwnerWithAStaleHeadNeitherWritesNorAnswers) {
  ASSERT_TRUE(Write(PutOf("a")).ok());
  EtcdHead head = Head();
  head.set_revision(10);
  OverwriteHead(head);
  EXPECT_EQ(Write(DeletionOf("missing")).value().head().revision(), 10);
  head.set_revision(20);
  OverwriteHead(head);
  EXPECT_EQ(Write(PutOf("a")).value().head().revision(), 21);
}

TEST_F(KeyspaceHostTest, AGetUsesNoHeadOfAnEarlierLeadership) {
  ASSERT_TRUE(Write(PutOf("a")).ok());
  EtcdHead head = Head();
  head.set_revision(10);
  host_->OnLeadershipLost(0);
  OverwriteHead(head);
  EXPECT_EQ(Head().revision(), 10);
  ReplaceOwner();
  EXPECT_EQ(Head().revision(), 10);
}

TEST_F(KeyspaceHostTest, LeasesKeepTheirTtlUnderANewOwnerAndExpireTogether) {
  for (int lease = 1; lease <= 20; ++lease) Track(Send(GrantOf(lease, 10)));
  simulator_.RunFor(absl::Seconds(5));
  ReplaceOwner();
  EXPECT_EQ(Write(RenewalOf(1)).value().ttl(), 10);
  simulator_.RunFor(absl::Milliseconds(4700));
  EXPECT_EQ(Head().leases(), 20);
  const uint64_t rows_written = Shard().revision;
  simulator_.RunFor(absl::Seconds(1));
  EXPECT_EQ(Head().leases(), 1);
  EXPECT_LE(Shard().revision - rows_written, 19 + 2);
  EXPECT_EQ(Write(RenewalOf(2)).value().ttl(), 0);
}

TEST_F(KeyspaceHostTest, ANewOwnerGrantsAGracePeriod) {
  ASSERT_TRUE(Write(GrantOf(1, 2)).ok());
  host_->OnLeadershipLost(0);
  simulator_.RunFor(absl::Seconds(5));
  ReplaceOwner();
  simulator_.RunFor(absl::Milliseconds(2900));
  EXPECT_EQ(Head().leases(), 1);
  simulator_.RunFor(absl::Seconds(1));
  EXPECT_EQ(Head().leases(), 0);
}

TEST_F(KeyspaceHostTest, LeasesGetHalfTheirTtlAfterEachOutageButNoMoreFromFurtherOwners) {
  for (const int lease : {1, 2}) ASSERT_TRUE(Write(GrantOf(lease, 24)).ok());
  for (const int outage_seconds : {18, 26}) {
    host_->OnLeadershipLost(0);
    simulator_.RunFor(absl::Seconds(outage_seconds));
    for (int owners = 0; owners < 2; ++owners) {
      ReplaceOwner();
      simulator_.RunFor(absl::Seconds(5));
    }
    EXPECT_EQ(Head().leases(), 2);
  }
  EXPECT_EQ(Write(RenewalOf(1)).value().ttl(), 24);
  ReplaceOwner();
  simulator_.RunFor(absl::Seconds(4));
  EXPECT_EQ(Head().leases(), 1);
}

TEST(LeaseTakeoversTest, AllLeasesExpireAlthoughEachTakeoverExtendsAnother) {
  EtcdHead head;
  std::map<int64_t, LeaseRecord> alive;
  for (uint64_t now = 0; now < 3'000'000; now += 2000) {
    alive[static_cast<int64_t>(now)] = {.ttl_seconds = 200, .renewed_ms = now};
    RecordTakeover(alive, now, head);
    ASSERT_LE(head.takeovers_ms_size(), 16);
    std::erase_if(alive, [&](const auto& lease) { return ExpiryTime(lease.second, now, head) <= now; });
    ASSERT_LE(now - *alive.begin()->second.renewed_ms, 300'000U);
  }
}

TEST_F(KeyspaceHostTest, AReplacementOutlastsItsOwnerAndIsNotRepeated) {
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Write(PutOf(absl::StrCat("k", i))).ok());
  EtcdWrite replace = ChangeOf(EtcdAdminChange::CREATE), open = ChangeOf(EtcdAdminChange::OPEN);
  for (EtcdWrite* write : {&replace, &open}) write->mutable_admin()->set_creation_id(7);
  replace.mutable_admin()->set_replacement_id(8);
  ASSERT_TRUE(Write(replace).value().head().replacing());
  ReplaceOwner();
  for (int attempt = 0; !Write(open).ok(); ++attempt) {
    ASSERT_EQ(Write(PutOf("a")).status(), kKeyspaceClosed());
    ASSERT_LT(attempt, 100);
    simulator_.RunFor(absl::Milliseconds(20));
  }
  EXPECT_EQ(Write(DeletionOf("a", "z")).value().outcome().operations(0).count(), 0);
  EXPECT_GT(Write(PutOf("a")).value().head().revision(), (int64_t{1} << 32) + 101);
  ASSERT_TRUE(Write(replace).ok());
  EXPECT_EQ(Head().keys(), 1);
}

TEST_F(KeyspaceHostTest, AStagedDeletionIsOneRevision) {
  for (int i = 0; i < 50; ++i) Track(Send(PutOf(absl::StrCat("k", i))));
  const auto deleted = Track(Send(DeletionOf("k", "l")));
  EXPECT_EQ(Write(PutOf("k1")).value().head().revision(), 53);
  EXPECT_EQ(deleted->value().outcome().revision(), 52);
  EXPECT_EQ(deleted->value().outcome().operations(0).count(), 50);
}

TEST_F(KeyspaceHostTest, OtherWritesPassATxnWhoseReplyIsBeingMeasured) {
  host_->set_options({.limits = {.read_rows = 10, .reply_bytes = 1000}});
  for (int i = 0; i < 50; ++i) Track(Send(PutOf(absl::StrCat("k", i))));
  EtcdWrite write;
  write.mutable_txn()->add_success()->mutable_request_put()->set_key("a");
  etcdserverpb::RangeRequest& range = *write.mutable_txn()->add_success()->mutable_request_range();
  range.set_key("k");
  range.set_range_end("l");
  range.set_revision(Write(DeletionOf("k", "l")).value().outcome().revision());
  Future<EtcdWriteResult> measured = Send(write);
  EXPECT_EQ(Write(PutOf("b")).value().outcome().revision(), range.revision() + 1);
  EXPECT_EQ(Await(std::move(measured)).value().outcome().revision(), range.revision() + 2);
}

TEST_F(KeyspaceHostTest, ALongPollWakesOnlyForEvents) {
  EtcdEventQuery query;
  query.mutable_from()->set_revision(2);
  const auto page = Track(client_.ReadEvents(kDefaultKeyspace, query, absl::Seconds(10), kMaxTimeout));
  ASSERT_TRUE(Write(GrantOf(1, 60)).ok());
  simulator_.RunFor(absl::Milliseconds(200));
  EXPECT_TRUE(absl::IsCancelled(page->status()));
  ASSERT_TRUE(Write(PutOf("a", 1)).ok());
  simulator_.RunFor(absl::Milliseconds(100));
  EXPECT_EQ(page->value().events_size(), 1);
}

TEST_F(KeyspaceHostTest, ALongPollOvertakesLists) {
  ASSERT_TRUE(Write(PutOf("a")).ok());
  EtcdRangeQuery list;
  list.set_key("a");
  list.set_range_end("z");
  list.set_max_bytes(kPageBytes);
  int listed = 0;
  for (int i = 0; i < 100; ++i)
    client_.ReadRange(kDefaultKeyspace, list, kMaxTimeout).Then([&listed](const auto&) { ++listed; });
  EtcdEventQuery query;
  query.mutable_from()->set_revision(2);
  EXPECT_TRUE(Await(client_.ReadEvents(kDefaultKeyspace, query, absl::Seconds(1), kMaxTimeout)).ok());
  EXPECT_LT(listed, 50);
  simulator_.RunUntil([&] { return listed == 100; }, kMaxTimeout);
}

TEST_F(KeyspaceHostTest, CompactsAndPurgesByItselfAndThenWritesNothing) {
  EtcdWrite create = ChangeOf(EtcdAdminChange::CREATE);
  create.mutable_admin()->set_history_ms(10'000);
  for (const EtcdWrite& write : {create, PutOf("a"), PutOf("a"), PutOf("a")}) ASSERT_TRUE(Write(write).ok());
  const uint64_t bytes = Head().bytes();
  simulator_.RunFor(absl::Seconds(15));
  EXPECT_EQ(Head().compacted(), 0);
  simulator_.RunFor(absl::Seconds(7));
  EXPECT_EQ(Head().compacted(), 4);
  EXPECT_EQ(Head().bytes(), bytes);
  simulator_.RunFor(absl::Seconds(5));
  EXPECT_LT(Head().bytes(), bytes);
  const uint64_t rows_written = Shard().revision;
  simulator_.RunFor(absl::Seconds(30));
  EXPECT_EQ(Shard().revision, rows_written);
}

TEST_F(KeyspaceHostTest, AdoptsTheKeyspaceOfARecoveredCluster) {
  ASSERT_TRUE(Write(PutOf("a")).ok());
  EtcdHead head = Head();
  head.set_cluster_id("former");
  OverwriteHead(head);
  ReplaceOwner();
  EXPECT_EQ(Write(PutOf("a")).value().head().revision(), (int64_t{1} << 32) + 3);
  EXPECT_NE(Head().incarnation(), head.incarnation());
}

TEST_F(KeyspaceHostTest, WhileFilesAreLostLeasesAreRenewedBesideRefusedWritesAndUnderANewOwner) {
  for (const EtcdWrite& write : {GrantOf(1, 15), GrantOf(2, 5)}) ASSERT_TRUE(Write(write).ok());
  disk_room_ = DiskRoom::kLost;
  for (int round = 0; round < 8; ++round) {
    if (round == 4) ReplaceOwner();
    simulator_.RunFor(absl::Seconds(4));
    // The second put shares its batch with the renewal.
    const auto first = Track(Send(PutOf("a"))), second = Track(Send(PutOf("b")));
    const absl::StatusOr<EtcdWriteResult> renewed = Write(RenewalOf(1));
    ASSERT_TRUE(renewed.ok()) << round << ": " << renewed.status();
    EXPECT_EQ(renewed->ttl(), 15);
    simulator_.RunFor(absl::Milliseconds(100));
    EXPECT_EQ(second->status(), kTooManyRequests());
    EXPECT_EQ(Write(GrantOf(3, 15)).status(), kTooManyRequests());
  }
  disk_room_ = DiskRoom::kEnough;
  simulator_.RunFor(absl::Seconds(6));
  EXPECT_EQ(Write(RenewalOf(1)).value().ttl(), 15);
  EXPECT_EQ(Head().leases(), 1);
}

TEST_F(KeyspaceHostTest, ALeaseGetsBackTheTimeInWhichItsRenewalsWereRefused) {
  for (const int lease : {1, 2}) ASSERT_TRUE(Write(GrantOf(lease, 24)).ok());
  disk_room_ = DiskRoom::kNone;
  for (int round = 0; round < 5; ++round) {
    simulator_.RunFor(absl::Seconds(8));
    ASSERT_EQ(Write(RenewalOf(1)).status(), kNoSpace());
  }
  disk_room_ = DiskRoom::kEnough;
  simulator_.RunFor(absl::Seconds(8));
  EXPECT_EQ(Write(RenewalOf(1)).value().ttl(), 24);
  simulator_.RunFor(absl::Seconds(10));
  EXPECT_EQ(Head().leases(), 1);
}

TEST_F(KeyspaceHostTest, RenewsAndDeletesOnAFullDisk) {
  for (const EtcdWrite& write : {GrantOf(1, 60), PutOf("a", 1)}) ASSERT_TRUE(Write(write).ok());
  disk_room_ = DiskRoom::kLow;
  simulator_.RunFor(absl::Seconds(3));
  EXPECT_EQ(Write(PutOf("b")).status(), kNoSpace());
  for (const EtcdWrite& write : {RenewalOf(1), DeletionOf("a"), ChangeOf(EtcdAdminChange::DELETE)})
    EXPECT_TRUE(Write(write).ok());
  simulator_.RunFor(absl::Seconds(1));
  const ScanShard scan{.request = {.max_entries = 2, .max_bytes = 1000, .kind = SystemKind::kEtcd}};
  const std::vector<KeyRecord> rows = Await(router_.Scan(0, scan, kDefaultTimeout)).value().entries;
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows.front().key, RowKeys(kDefaultKeyspace).Head()) << "the head keeps the deleted keyspace's revision";
  EXPECT_TRUE(host_->Owned().empty());
}

}  // namespace
}  // namespace troupe::etcd
