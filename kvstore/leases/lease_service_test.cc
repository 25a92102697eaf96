#include "kvstore/leases/lease_service.h"

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_rows.h"
#include "kvstore/leases/reaper_schedule.h"
#include "kvstore/leases/test_leases.h"

namespace troupe::leases {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class LeaseServiceTest : public LeaseFixture {
 protected:
  absl::Status KeepAlive(uint64_t lease, const std::string& owner = "") {
    kv::v1::KeepLeaseAliveRequest request;
    request.set_lease(lease);
    request.set_owner(owner);
    return Call(leases_, &LeaseService::KeepAlive, request).status();
  }
  absl::StatusOr<kv::v1::DescribeLeaseResponse> Describe(uint64_t lease, const std::string& owner = "") {
    kv::v1::DescribeLeaseRequest request;
    request.set_lease(lease);
    request.set_keys(true);
    request.set_owner(owner);
    return Call(leases_, &LeaseService::Describe, request);
  }
  std::multiset<uint64_t> ListAll(const std::string& owner = "") {
    std::multiset<uint64_t> found;
    kv::v1::ListLeasesRequest request;
    request.set_owner(owner);
    do {
      const kv::v1::ListLeasesResponse page = Call(leases_, &LeaseService::List, request).value();
      EXPECT_LE(page.leases_size(), 1000);
      for (const kv::v1::LeaseInfo& info : page.leases()) found.insert(info.lease());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return found;
  }

  std::vector<std::string> Rows(SystemKind kind) {
    std::vector<std::string> keys;
    for (ShardId shard = 0; shard < kShards; ++shard) {
      const ScanShard scan{.request = {.max_entries = 10'000, .max_bytes = 64 << 20, .kind = kind}};
      const ScanResult page = Await(router_.Scan(shard, scan, kTimeout)).value();
      for (const KeyRecord& row : page.entries) keys.push_back(row.key);
    }
    return keys;
  }
  std::vector<std::string> Keys() { return Rows(SystemKind::kNone); }
  std::vector<std::string> LeaseRows() { return Rows(SystemKind::kLease); }
  uint64_t SumOf(uint64_t ShardState::*field) {
    uint64_t sum = 0;
    for (ShardId shard = 0; shard < kShards; ++shard) sum += Await(router_.State(shard, kTimeout)).value().*field;
    return sum;
  }

  // Writes past the service, to set up what a crash or a recovery leaves behind.
  void Plant(WriteKey write) { ASSERT_TRUE(Await(router_.Write(OneWrite(std::move(write)), kTimeout)).ok()); }
  void PlantRow(const std::string& key, std::optional<std::string> value) {
    Plant({.key = key, .value = std::move(value), .kind = SystemKind::kLease});
  }
  std::string ParticipantFor(const std::string& key, uint64_t lease) {
    return ParticipantKey(lease, router_.map().RangeOf(router_.map().ShardOf(key)));
  }
  // The reaper forgets all that it knew.
  void ChangeLeaders() {
    for (ShardId shard = 0; shard < kShards; ++shard) {
      leases_.listener()->OnLeadershipLost(shard);
      leases_.listener()->OnLeadershipGained(shard, router_.map().RangeOf(shard), raft::Term(9));
    }
  }
};

TEST_F(LeaseServiceTest, ExpiresWithItsKeysOnlyAfterTheLastRenewalsTtl) {
  const uint64_t lease = Grant(Seconds(2));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Set(absl::StrCat("key", i), lease).ok());
  Instant sent;
  for (int i = 0; i < 3; ++i) {
    simulator_.RunFor(Seconds(1));
    sent = simulator_.Now();
    ASSERT_TRUE(KeepAlive(lease).ok());
  }
  simulator_.RunFor(sent + Seconds(2) - simulator_.Now());
  EXPECT_EQ(leases_.counters().led_here, 1);
  EXPECT_LT(Describe(lease).value().info().remaining_ms(), 100);
  EXPECT_THAT(Keys(), SizeIs(20));

  simulator_.RunFor(Milliseconds(400));
  EXPECT_THAT(Keys(), IsEmpty());
  EXPECT_THAT(LeaseRows(), IsEmpty());
  EXPECT_TRUE(absl::IsNotFound(KeepAlive(lease)));
  EXPECT_TRUE(absl::IsNotFound(Set("key0", lease)));
  EXPECT_EQ(leases_.counters().led_here, 0);
  EXPECT_EQ(leases_.counters().expired, 1);
}

TEST_F(LeaseServiceTest, ARenewalThatRacesWithTheExpiryWinsOrFails) {
  int renewed = 0, late = 0;
  for (Duration wait = Milliseconds(1090); wait < Milliseconds(1115); wait += absl::Microseconds(250)) {
    const uint64_t lease = Grant(Seconds(1));
    simulator_.RunFor(wait);
    const bool alive = KeepAlive(lease).ok();
    ++(alive ? renewed : late);
    simulator_.RunFor(Milliseconds(100));
    EXPECT_EQ(Describe(lease).ok(), alive) << wait;
  }
  EXPECT_GT(renewed, 0);
  EXPECT_GT(late, 0);
}

TEST_F(LeaseServiceTest, RevokeDeletesOnlyTheKeysThatAreStillAttached) {
  const uint64_t lease = Grant(), other = Grant();
  for (const char* key : {"b", "a", "detached", "moved"}) ASSERT_TRUE(Set(key, lease).ok());
  ASSERT_TRUE(Set("detached", 0).ok());
  ASSERT_TRUE(Set("moved", other).ok());
  EXPECT_THAT(Describe(lease).value().keys(), ElementsAre("a", "b"));
  EXPECT_TRUE(Revoke(lease));
  EXPECT_THAT(Keys(), ::testing::UnorderedElementsAre("detached", "moved"));
  EXPECT_FALSE(Revoke(lease));
  EXPECT_EQ(leases_.counters().expired, 0);
}

TEST_F(LeaseServiceTest, RevokeDeletesMoreKeysThanATransactionHolds) {
  const uint64_t lease = Grant();
  for (int i = 0; i < 2300; ++i) {
    ASSERT_TRUE(Set(absl::StrCat("{t}", i, i < 200 ? std::string(4000, 'k') : ""), lease).ok());
  }
  const kv::v1::DescribeLeaseResponse described = Describe(lease).value();
  EXPECT_EQ(described.keys_size(), 1000);
  EXPECT_TRUE(described.more_keys());
  EXPECT_TRUE(Revoke(lease));
  EXPECT_THAT(Keys(), IsEmpty());
  simulator_.RunFor(Milliseconds(100));  // Revoke does not wait for the shard records to go
  EXPECT_THAT(LeaseRows(), IsEmpty());
}

TEST_F(LeaseServiceTest, AttachesThatRaceWithRevokeLeaveNothing) {
  int attached = 0, refused = 0;
  for (int round = 0; round < 60; ++round) {
    const uint64_t lease = Grant();
    std::vector<Pending<kv::v1::SetResponse>> sets;
    Pending<kv::v1::RevokeLeaseResponse> revoke;
    for (int i = 0; i < 60; ++i) {
      if (i == round / 2) revoke = BeginRevoke(lease);
      sets.push_back(BeginSet(absl::StrCat("{", i % 5, "}", i), lease));
      simulator_.RunFor(absl::Microseconds(300));
    }
    ASSERT_TRUE(Await(revoke).ok());
    for (const auto& set : sets) ++(absl::IsNotFound(Await(set).status()) ? refused : attached);
    ASSERT_THAT(Keys(), IsEmpty()) << round;
    ASSERT_THAT(LeaseRows(), IsEmpty()) << round;
  }
  EXPECT_GT(attached, 60);
  EXPECT_GT(refused, 60);
}

TEST_F(LeaseServiceTest, ManyLeasesOfOneShardExpireAtOnce) {
  std::vector<uint64_t> leases(300);
  for (uint64_t& lease : leases) lease = Grant(Seconds(30));
  for (const uint64_t lease : leases) ASSERT_TRUE(Set(absl::StrCat("{t}", lease), lease).ok());
  simulator_.RunFor(Seconds(32));
  EXPECT_THAT(Keys(), IsEmpty());
  EXPECT_EQ(leases_.counters().expired, leases.size());
}

TEST_F(LeaseServiceTest, RetriesAreDeduplicatedEvenAfterTheLeaseHasEnded) {
  kv::v1::GrantLeaseRequest grant;
  grant.set_ttl_ms(60'000);
  *grant.mutable_request_id() = IdOfWrite(1);
  const uint64_t lease = Call(leases_, &LeaseService::Grant, grant).value().lease();
  EXPECT_EQ(Call(leases_, &LeaseService::Grant, grant).value().lease(), lease);
  kv::v1::SetRequest set;
  set.set_key("key");
  set.set_lease(lease);
  *set.mutable_request_id() = IdOfWrite(2);
  const uint64_t version = Call(kv_, &KvService::Set, set).value().version();
  EXPECT_TRUE(Revoke(lease));

  EXPECT_EQ(Call(leases_, &LeaseService::Grant, grant).value().lease(), lease);
  EXPECT_EQ(Call(kv_, &KvService::Set, set).value().version(), version);
  EXPECT_THAT(Keys(), IsEmpty());
  EXPECT_THAT(LeaseRows(), IsEmpty());
  *grant.mutable_request_id() = IdOfWrite(3);
  EXPECT_NE(Call(leases_, &LeaseService::Grant, grant).value().lease(), lease);
}

TEST_F(LeaseServiceTest, OtherOwnersLeasesDoNotExist) {
  const uint64_t ada = Grant(absl::Hours(1), "ada"), bob = Grant(absl::Hours(1), "bob");
  ASSERT_TRUE(Set("key", ada).ok());
  EXPECT_TRUE(absl::IsNotFound(KeepAlive(ada, "bob")));
  EXPECT_TRUE(absl::IsNotFound(Describe(ada, "bob").status()));
  EXPECT_FALSE(Revoke(ada, "bob"));
  EXPECT_THAT(Keys(), SizeIs(1));
  EXPECT_THAT(ListAll("bob"), ElementsAre(bob));
  EXPECT_THAT(ListAll(), SizeIs(2));
  EXPECT_TRUE(KeepAlive(ada).ok());
  EXPECT_EQ(Describe(ada, "ada").value().info().owner(), "ada");
  EXPECT_TRUE(Revoke(ada, "ada"));
}

TEST_F(LeaseServiceTest, RepeatingAGrantDoesNotMakeAnOwner) {
  kv::v1::GrantLeaseRequest grant;
  grant.set_ttl_ms(60'000);
  grant.set_owner("ada");
  *grant.mutable_request_id() = IdOfWrite(1);
  const uint64_t lease = Call(leases_, &LeaseService::Grant, grant).value().lease();
  grant.set_owner("bob");
  ASSERT_TRUE(Call(leases_, &LeaseService::Grant, grant).ok());
  EXPECT_FALSE(Revoke(lease, "bob"));
  EXPECT_TRUE(Revoke(lease, "ada"));
}

TEST_F(LeaseServiceTest, RevokeChecksTheOwnerOfARowThatAnotherNodeHasWritten) {
  for (const std::string owner : {"ada", "bob"}) {
    const uint64_t lease = Grant(absl::Hours(1), "ada");
    ASSERT_TRUE(KeepAlive(lease).ok());
    Plant({.key = LeaseRowKey(lease),
           .value = EncodeLeaseTerms({60'000, owner, cluster_.self().cluster_id}),
           .kind = SystemKind::kLease,
           .stamped = true});
    EXPECT_EQ(Revoke(lease, "ada"), owner == "ada");
  }
}

TEST_F(LeaseServiceTest, DescribeListsAllKeysIfOneShardHasMost) {
  const uint64_t lease = Grant();
  for (int i = 0; i < 700; ++i) ASSERT_TRUE(Set(absl::StrCat(i < 50 ? "key" : "{t}", i), lease).ok());
  const kv::v1::DescribeLeaseResponse described = Describe(lease).value();
  EXPECT_EQ(described.keys_size(), 700);
  EXPECT_FALSE(described.more_keys());
}

TEST_F(LeaseServiceTest, ListGivesEachLeaseOnce) {
  std::multiset<uint64_t> granted;
  for (int i = 0; i < 2100; ++i) {
    const uint64_t lease = Grant();
    granted.insert(lease);
    if (i % 2 == 0) {
      ASSERT_TRUE(Set(absl::StrCat("key", i), lease).ok());
    }
  }
  EXPECT_EQ(ListAll(), granted);
  ChangeLeaders();
  simulator_.RunFor(Seconds(1));
  EXPECT_EQ(leases_.counters().led_here, granted.size());
}

TEST_F(LeaseServiceTest, BadRequestsWriteNothing) {
  kv::v1::GrantLeaseRequest grant;
  for (const uint64_t ttl_ms : {uint64_t{0}, uint64_t{999}, uint64_t{30} * 86'400'000 + 1, ~uint64_t{0}}) {
    grant.set_ttl_ms(ttl_ms);
    EXPECT_TRUE(absl::IsInvalidArgument(Call(leases_, &LeaseService::Grant, grant).status())) << ttl_ms;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(KeepAlive(0)));
  EXPECT_TRUE(absl::IsInvalidArgument(KeepAlive(kMaxLeaseId + 1)));
  EXPECT_TRUE(absl::IsNotFound(Set("key", 77)));
  kv::v1::ListLeasesRequest list;
  for (const char* token : {"junk", "8.0", "1", "-1.0"}) {
    list.set_page_token(token);
    EXPECT_TRUE(absl::IsInvalidArgument(Call(leases_, &LeaseService::List, list).status())) << token;
  }
  EXPECT_EQ(SumOf(&ShardState::revision), 0);
}

TEST_F(LeaseServiceTest, AFullDiskAllowsRenewalAndCleanUp) {
  const uint64_t lease = Grant();
  ASSERT_TRUE(Set("key", lease).ok());
  disk_room_ = DiskRoom::kLow;
  simulator_.RunFor(Seconds(5));
  ASSERT_TRUE(absl::IsResourceExhausted(Set("other", 0)));
  EXPECT_TRUE(KeepAlive(lease).ok());
  EXPECT_TRUE(Revoke(lease));
  EXPECT_THAT(Keys(), IsEmpty());
}

TEST_F(LeaseServiceTest, ALeaseGetsBackTheTimeInWhichItsRenewalsWereRefused) {
  const uint64_t renewed = Grant(Seconds(24));
  const uint64_t abandoned = Grant(Seconds(24));
  disk_room_ = DiskRoom::kNone;
  for (int round = 0; round < 5; ++round) {
    simulator_.RunFor(Seconds(8));
    ASSERT_TRUE(absl::IsResourceExhausted(KeepAlive(renewed)));
  }
  disk_room_ = DiskRoom::kEnough;
  simulator_.RunFor(Seconds(8));
  EXPECT_TRUE(KeepAlive(renewed).ok());
  simulator_.RunFor(Seconds(10));
  EXPECT_TRUE(absl::IsNotFound(Describe(abandoned).status()));
}

TEST_F(LeaseServiceTest, ANewLeaderAllowsAGracePeriod) {
  const uint64_t renewed = Grant(Seconds(1)), abandoned = Grant(Seconds(1));
  ChangeLeaders();
  simulator_.RunFor(ReaperSchedule::kGracePeriod - Milliseconds(200));
  EXPECT_TRUE(KeepAlive(renewed).ok());
  simulator_.RunFor(Milliseconds(500));
  EXPECT_TRUE(Describe(renewed).ok());
  EXPECT_TRUE(absl::IsNotFound(Describe(abandoned).status()));
}

TEST_F(LeaseServiceTest, LeasesGetHalfTheirTtlAfterEachOutageButNoMoreFromFurtherLeaders) {
  const uint64_t renewed = Grant(Seconds(24)), abandoned = Grant(Seconds(24));
  disk_room_ = DiskRoom::kLow;
  for (const int outage_seconds : {18, 26}) {
    for (ShardId shard = 0; shard < kShards; ++shard) leases_.listener()->OnLeadershipLost(shard);
    simulator_.RunFor(Seconds(outage_seconds));
    for (int leaders = 0; leaders < 2; ++leaders) {
      ChangeLeaders();
      simulator_.RunFor(Seconds(5));
    }
    EXPECT_TRUE(Describe(abandoned).ok());
  }
  EXPECT_TRUE(KeepAlive(renewed).ok());
  ChangeLeaders();
  simulator_.RunFor(Seconds(4));
  EXPECT_TRUE(Describe(renewed).ok());
  EXPECT_TRUE(absl::IsNotFound(Describe(abandoned).status()));
}

TEST_F(LeaseServiceTest, ANewLeaderFinishesAnInterruptedRevoke) {
  const uint64_t lease = Grant();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Set(absl::StrCat("key", i), lease).ok());
  PlantRow(LeaseRowKey(lease), std::nullopt);
  PlantRow(ParticipantFor("key0", lease), kClosedParticipant);
  ChangeLeaders();
  simulator_.RunFor(Milliseconds(500));
  EXPECT_THAT(Keys(), IsEmpty());
  EXPECT_THAT(LeaseRows(), IsEmpty());
}

TEST_F(LeaseServiceTest, InterruptedAttachesAreSettledOnceAndThenAllIsQuiet) {
  const uint64_t alive = Grant(), ended = 77;
  for (const uint64_t lease : {alive, ended}) PlantRow(ParticipantFor("key", lease), cluster_.self().cluster_id);
  simulator_.RunFor(Seconds(65));
  EXPECT_THAT(LeaseRows(), ::testing::UnorderedElementsAre(LeaseRowKey(alive), ParticipantFor("key", alive),
                                                           ShardRecordKey(alive, router_.map().ShardOf("key"))));
  const uint64_t reads = SumOf(&ShardState::reads);
  simulator_.RunFor(absl::Minutes(3));
  EXPECT_EQ(SumOf(&ShardState::reads), reads);
}

TEST_F(LeaseServiceTest, AnInterruptedAttachIsSettledThoughLeadersChangeTwiceAMinute) {
  PlantRow(ParticipantFor("key", /*lease=*/77), cluster_.self().cluster_id);
  for (int changes = 0; changes < 4; ++changes) {
    ChangeLeaders();
    simulator_.RunFor(Seconds(30));
  }
  EXPECT_THAT(LeaseRows(), IsEmpty());
}

TEST_F(LeaseServiceTest, RecoveryEndsLeasesEvenIfTheirHomeHasLostThem) {
  const uint64_t kept = 77, lost = 78;
  const std::string own_key = LeaseRowKey(kept) + "own";  // with the row's tag, and so in its bucket
  Plant({.key = LeaseRowKey(kept),
         .value = EncodeLeaseTerms({3'600'000, "", "former", own_key}),
         .kind = SystemKind::kLease,
         .stamped = true});
  Plant({.key = own_key, .value = "", .lease = kept});
  for (const uint64_t lease : {kept, lost}) {
    const std::string key = absl::StrCat("key", lease);
    PlantRow(ParticipantFor(key, lease), "former");
    Plant({.key = key, .value = "", .lease = lease});
  }
  EXPECT_TRUE(absl::IsNotFound(KeepAlive(kept)));
  EXPECT_TRUE(absl::IsNotFound(Set("new", kept)));
  EXPECT_THAT(ListAll(), IsEmpty());
  ChangeLeaders();
  simulator_.RunFor(Milliseconds(500));
  EXPECT_THAT(Keys(), IsEmpty());
  simulator_.RunFor(ReaperSchedule::kGracePeriod);
  EXPECT_THAT(LeaseRows(), IsEmpty());
}

Instant At(int seconds) { return Instant() + Seconds(seconds); }

TEST(ReaperScheduleTest, WhenFullItReloadsTheShardOfTheLastJob) {
  ReaperSchedule schedule(/*max_jobs_per_kind=*/2);
  schedule.Lead(1, At(0));
  schedule.Finish(schedule.Start(At(0)).value());
  for (const int due : {30, 10, 20}) schedule.Add({ReaperJob::kExpire, 1, static_cast<uint64_t>(due)}, At(due), At(0));
  EXPECT_EQ(schedule.leases(), 2);
  EXPECT_EQ(schedule.Start(At(29)).value().job.lease, 10);
  EXPECT_EQ(schedule.Start(At(29)).value().job.lease, 20);
  EXPECT_EQ(schedule.NextDue(), At(30));
  EXPECT_EQ(schedule.Start(At(30)).value().job, (ReaperJob{ReaperJob::kLoad, 1}));
}

TEST(ReaperScheduleTest, StuckCleanUpsDelayNoExpiryAndBackOff) {
  ReaperSchedule schedule;
  schedule.Lead(1, At(0));
  for (uint64_t lease = 1; lease <= 100; ++lease) schedule.Add({ReaperJob::kCleanUp, 1, lease}, At(0), At(0));
  std::vector<ReaperSchedule::StartedJob> running;
  while (const auto started = schedule.Start(At(1))) running.push_back(*started);
  EXPECT_LT(running.size(), kMaxScans);
  schedule.Add({ReaperJob::kExpire, 1, 7}, At(10), At(1));
  EXPECT_EQ(schedule.Start(At(10)).value().job.kind, ReaperJob::kExpire);

  ReaperSchedule::StartedJob load = running.front();
  std::vector<int64_t> pauses;
  for (Instant now = At(10); pauses.size() < 7; load = schedule.Start(now).value()) {
    schedule.Retry(load, now);
    pauses.push_back(absl::ToInt64Milliseconds(schedule.NextDue() - now));
    now = schedule.NextDue();
  }
  EXPECT_THAT(pauses, ElementsAre(125, 250, 500, 1000, 2000, 4000, 4000));
  schedule.Resign(1);
  schedule.Retry(running.back(), At(30));
  EXPECT_EQ(schedule.NextDue(), Instant::Never());
}

}  // namespace
}  // namespace troupe::leases
