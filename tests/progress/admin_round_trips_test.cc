// The round trips of backups, restores and the calls of operators.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/operators/trace_service.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/auth/auth_service.h"
#include "server/access/access_control.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

using AdminRoundTripsTest = RoundTripFixture;

TEST_F(AdminRoundTripsTest, BackupAndVerification) {
  Fill("key", 200);
  const std::string known = absl::StrCat("known_version: ", kNewestClusterVersion);
  const auto snapshot = Send(entry().backup(), &BackupService::OpenSnapshot, known);
  EXPECT_EQ(trips_, 7);
  ASSERT_GT(snapshot.shards_size(), 0);
  const std::string view = absl::StrCat("moment: ", snapshot.shards(0).moment());
  EXPECT_EQ(Trips(entry().backup(), &BackupService::ReadShard, view), 1);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::HashShard, view), 1);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::ReadSystemRows, view), 1);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::HoldShard, known), 2);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::VerifyShard), 3);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::VerifyFiles, "node: 'n1'"), 1);
}

TEST_F(AdminRoundTripsTest, Restore) {
  std::string keys, rows;
  for (int i = 0; i < 200; ++i) {
    absl::StrAppend(&keys, "keys { key: 'k", i, "' version: 1 }");
    absl::StrAppend(&rows, "rows { kind: 2 key: 'h{counter:", i, "}' version: 1 }");
  }
  EXPECT_EQ(Trips(entry().backup(), &BackupService::RaiseRevisions), 2);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::RestoreKeys, keys), 2);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::RestoreActorRows, rows), 2);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::RestoreSystemRows, "rows { kind: 1 key: '{auth}row' version: 1 }"),
            2);
  EXPECT_EQ(Trips(entry().backup(), &BackupService::TrackActorRestore, "backup: 1"), 4);
}

TEST_F(AdminRoundTripsTest, Status) {
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::GetStatus), 2);
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::ListMembers), 0);
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::GetShardMap), 1);
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::DescribeNodes), 1);
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::ListEvents), 1);
  for (const char* node : {"n1", "n2", "n3"}) const TraceService reporter(cluster_.node(node)->cluster());
  TraceService traces(entry().cluster());
  cluster_.simulator().RunFor(absl::Seconds(5));
  EXPECT_EQ(Trips(traces, &TraceService::ListTraces), 1);
  EXPECT_EQ(Trips(traces, &TraceService::GetTrace, "trace_id: '0123456789abcdef0123456789abcdef'"), 1);
}

TEST_F(AdminRoundTripsTest, TheActorsOfAllNodes) {
  const auto list = [&](int page_size) {
    std::vector<std::pair<std::string, uint64_t>> actors;
    std::string token;
    do {
      const auto page =
          Send(entry().actor_service(), &ActorService::ListActors,
               absl::StrCat("name_prefix: 'shard/' page_size: ", page_size, " page_token: '", token, "'"));
      EXPECT_LE(trips_, 2);
      EXPECT_LE(page.actors_size(), page_size);
      for (const auto& actor : page.actors()) actors.emplace_back(actor.node(), actor.id());
      token = page.next_page_token();
    } while (!token.empty());
    return actors;
  };
  const auto all = list(1000);
  EXPECT_EQ(all.size(), 48U);
  for (const int page_size : {7, 16, 20, 40}) EXPECT_EQ(list(page_size), all);
}

TEST_F(AdminRoundTripsTest, Placement) {
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::GetPlacement), 1);
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::GetUpgrade), 1);
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::FinalizeUpgrade), 4)
      << "with nothing left to upgrade";
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::ConfigurePlacement, "paused: true"), 4);
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::DrainNode, "name: 'n3'"), 4);
  Start({"n4", "n5"});
  cluster_.simulator().RunFor(absl::Seconds(5));
  EXPECT_EQ(Trips(entry().placement_service(), &PlacementService::DecommissionNode, "name: 'n4'"), 4);
  cluster_.Kill("n5");
  cluster_.simulator().RunFor(absl::Seconds(30));
  EXPECT_EQ(Trips(entry().cluster_service(), &ClusterService::ForgetMember, "name: 'n5'"), 0);
}

TEST_F(AdminRoundTripsTest, UsersAndRoles) {
  AuthService& auth = entry().auth().service();
  EXPECT_EQ(Trips(auth, &AuthService::UpdateRole, "name: 'staff' create: true"), 4);
  EXPECT_EQ(Trips(auth, &AuthService::UpdateUser, "name: 'ada' create: true"), 4);
  EXPECT_EQ(Trips(auth, &AuthService::ListRoles), 2);
  const std::string id = Send(auth, &AuthService::CreateToken, "user: 'ada'").token().id();
  EXPECT_EQ(trips_, 4);
  EXPECT_EQ(Trips(auth, &AuthService::RevokeToken, "id: '" + id + "'"), 4);
  EXPECT_EQ(Trips(auth, &AuthService::DeleteUser, "name: 'ada'"), 4);
  EXPECT_EQ(Trips(auth, &AuthService::DeleteRole, "name: 'staff'"), 4);
}

class TlsRoundTripsTest : public RoundTripFixture {
 protected:
  TlsRoundTripsTest() { cluster_.tls = true; }
};

TEST_F(TlsRoundTripsTest, Authentication) {
  Send(entry().auth().service(), &AuthService::UpdateUser, "name: 'ada' create: true");
  const auto created = Send(entry().auth().service(), &AuthService::CreateToken, "user: 'ada'");
  cluster_.simulator().RunFor(absl::Seconds(5));
  AccessControl access(TlsMode::kRequired);
  access.SetPolicySource(entry().auth().policy());
  const auto who_am_i = [&] { return access.Admit({"WhoAmI", allow::kUser}, {.tls = true}, created.secret()).ok(); };
  EXPECT_EQ(RoundTripsUntil(who_am_i), 0);
}

}  // namespace
}  // namespace troupe::sim
