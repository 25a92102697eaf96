// The operator's changes through PlacementService, and what the status says meanwhile.
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

namespace v1 = cluster::v1;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

MATCHER_P2(FailsWith, code, text, "") { return arg.code() == code && arg.message().find(text) != std::string::npos; }

class PlacementServiceTest : public ::testing::Test {
 protected:
  PlacementServiceTest() {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    EXPECT_TRUE(cluster_.AwaitMembers({"n1"}, "n1 alive, n2 alive, n3 alive", absl::Seconds(10)));
    EXPECT_TRUE(AwaitBalance());
  }

  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Call(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    std::optional<absl::StatusOr<Response>> answer;
    (service.*method)(request, absl::Seconds(5), [&](absl::StatusOr<Response> response) { answer = response; });
    cluster_.simulator().RunUntil([&] { return answer.has_value(); }, absl::Seconds(6));
    return answer.value_or(absl::InternalError("no answer by the deadline"));
  }

  PlacementService& On(const std::string& node) { return cluster_.node(node)->placement_service(); }
  v1::Placement Report(const std::string& asked = "n1") {
    return Call(On(asked), &PlacementService::GetPlacement, {}).value();
  }
  v1::GetStatusResponse Status() {
    return Call(cluster_.node("n1")->cluster_service(), &ClusterService::GetStatus, {}).value();
  }
  v1::NodePlacement Node(const std::string& name, const std::string& asked = "n1") {
    const v1::Placement report = Report(asked);
    for (const v1::NodePlacement& node : report.nodes()) {
      if (node.name() == name) return node;
    }
    return {};
  }

  absl::Status Drain(const std::string& name, bool undo = false, const std::string& asked = "n1") {
    v1::DrainNodeRequest request;
    request.set_name(name);
    request.set_undo(undo);
    return Call(On(asked), &PlacementService::DrainNode, request).status();
  }
  absl::StatusOr<v1::DecommissionNodeResponse> Decommission(const std::string& name, bool cancel = false) {
    v1::DecommissionNodeRequest request;
    request.set_name(name);
    request.set_cancel(cancel);
    return Call(On("n1"), &PlacementService::DecommissionNode, request);
  }
  absl::Status Configure(std::optional<bool> paused, std::optional<uint32_t> replicas = std::nullopt) {
    v1::ConfigurePlacementRequest request;
    if (paused.has_value()) request.set_paused(*paused);
    if (replicas.has_value()) request.set_replication_factor(*replicas);
    return Call(On("n1"), &PlacementService::ConfigurePlacement, request).status();
  }

  template <typename Condition>
  bool Await(Condition condition) {
    const Instant deadline = cluster_.simulator().Now() + absl::Seconds(60);
    while (!condition()) {
      if (cluster_.simulator().Now() > deadline) return false;
      cluster_.simulator().RunFor(absl::Milliseconds(5));
    }
    return true;
  }
  bool AwaitBalance() {
    return Await([&] { return Status().balanced(); });
  }
  void AddFourthNode() {
    cluster_.Start("n4");
    ASSERT_TRUE(Await([&] { return cluster_.Members("n1") == "n1 alive, n2 alive, n3 alive, n4 alive"; }));
  }

  SimCluster cluster_{1};
};

TEST_F(PlacementServiceTest, DrainMovesLeadersAndUndoBringsThemBack) {
  ASSERT_GE(Node("n2").leaders(), 2U);
  ASSERT_EQ(Drain("n2", /*undo=*/false, "n3"), absl::OkStatus());
  EXPECT_EQ(cluster_.node("n3")->map().Find(Node("n2", "n3").node_id())->state, ClusterMap::NodeState::kDraining);
  ASSERT_TRUE(Await([&] { return Node("n2").state() == v1::NODE_PLACEMENT_STATE_DRAINING && Status().balanced(); }));
  EXPECT_EQ(Node("n2").leaders(), 0U);
  EXPECT_EQ(Node("n2").replicas(), 8U);
  EXPECT_EQ(cluster_.node("n3")->health().events().CountOf(NodeEvent::Kind::kPlacement), 1U);

  const uint64_t epoch = Report().epoch();
  ASSERT_EQ(Drain("n2"), absl::OkStatus());
  EXPECT_EQ(Report().epoch(), epoch) << "a repeated change writes nothing";

  ASSERT_EQ(Drain("n2", /*undo=*/true), absl::OkStatus());
  ASSERT_TRUE(AwaitBalance());
  EXPECT_GE(Node("n2").leaders(), 2U);
}

TEST_F(PlacementServiceTest, RefusalsChangeNothing) {
  const uint64_t epoch = Report().epoch();
  EXPECT_THAT(Drain("n9"), FailsWith(absl::StatusCode::kNotFound, "no node n9"));
  EXPECT_THAT(Decommission("n9", /*cancel=*/true).status(), FailsWith(absl::StatusCode::kNotFound, "no node n9"));
  EXPECT_THAT(Decommission("n3").status(), FailsWith(absl::StatusCode::kFailedPrecondition, "add a node first"));
  EXPECT_THAT(Configure(/*paused=*/true, 2), FailsWith(absl::StatusCode::kInvalidArgument, "1, 3 or 5"));
  EXPECT_EQ(Report().epoch(), epoch);
}

TEST_F(PlacementServiceTest, APauseHoldsThePlanAndMovesDoNotDegradeHealth) {
  ASSERT_EQ(Configure(/*paused=*/true), absl::OkStatus());
  AddFourthNode();
  EXPECT_FALSE(Status().balanced());
  cluster_.simulator().RunFor(absl::Seconds(5));
  const v1::GetStatusResponse paused = Status();
  EXPECT_TRUE(paused.rebalancing_paused());
  EXPECT_FALSE(paused.balanced());
  EXPECT_EQ(paused.moves_active(), 0U);
  EXPECT_EQ(paused.moves_planned(), 6U);
  EXPECT_EQ(Node("n4").planned_replicas(), 6U);

  ASSERT_EQ(Configure(/*paused=*/false), absl::OkStatus());
  int samples_during_moves = 0;
  ASSERT_TRUE(Await([&] {
    const v1::GetStatusResponse status = Status();
    samples_during_moves += status.moves_active() > 0;
    EXPECT_TRUE(status.health() == v1::HEALTH_OK && status.nodes_may_fail() == 1) << status.DebugString();
    return status.balanced() || HasFailure();
  }));
  EXPECT_GT(samples_during_moves, 0);
  EXPECT_EQ(Node("n4").replicas(), 6U);
  EXPECT_EQ(Node("n4").leaders(), 2U);
}

TEST_F(PlacementServiceTest, AChangeWaitsForANodeThatHasJustJoined) {
  AddFourthNode();
  ASSERT_EQ(cluster_.node("n1")->map().nodes.size(), 3U);
  EXPECT_EQ(Drain("n4"), absl::OkStatus());
  EXPECT_EQ(Node("n4").state(), v1::NODE_PLACEMENT_STATE_DRAINING);
}

TEST_F(PlacementServiceTest, ConcurrentChangesAllTakeEffect) {
  std::vector<absl::Status> answers;
  for (const char* node : {"n1", "n2", "n3"}) {
    v1::DrainNodeRequest request;
    request.set_name(node);
    On(node).DrainNode(request, absl::Seconds(5), [&](const auto& answer) { answers.push_back(answer.status()); });
  }
  ASSERT_TRUE(Await([&] { return answers.size() == 3; }));
  EXPECT_THAT(answers, ::testing::Each(absl::OkStatus()));
  cluster_.simulator().RunFor(absl::Seconds(1));
  for (const char* node : {"n1", "n2", "n3"}) EXPECT_EQ(Node(node).state(), v1::NODE_PLACEMENT_STATE_DRAINING) << node;
}

TEST_F(PlacementServiceTest, DecommissionRepairsTheShardsOfADeadNode) {
  AddFourthNode();
  ASSERT_TRUE(AwaitBalance());
  cluster_.Kill("n2");
  ASSERT_TRUE(Await([&] { return !Node("n2").alive() && Status().under_replicated_shards() == 6; }));
  EXPECT_EQ(Status().nodes_may_fail(), 0U);
  EXPECT_THAT(Status().problems(),
              Contains(::testing::Property(&v1::Problem::remedy, HasSubstr("troupe decommission"))));

  const absl::StatusOr<v1::DecommissionNodeResponse> response = Decommission("n2");
  ASSERT_EQ(response.status(), absl::OkStatus());
  EXPECT_EQ(response->node_id(), Node("n2").node_id());
  ASSERT_TRUE(AwaitBalance());
  EXPECT_EQ(Node("n2").state(), v1::NODE_PLACEMENT_STATE_REMOVED);
  EXPECT_EQ(Node("n4").replicas(), 8U);
  EXPECT_EQ(Status().nodes_may_fail(), 1U);
  EXPECT_THAT(Decommission("n2", /*cancel=*/true).status(), FailsWith(absl::StatusCode::kFailedPrecondition, "left"));
}

TEST_F(PlacementServiceTest, OneReplicaIsHealthyIfThatIsTheReplicationFactor) {
  ASSERT_EQ(Configure(std::nullopt, 1), absl::OkStatus());
  ASSERT_TRUE(AwaitBalance());
  const v1::GetStatusResponse status = Status();
  EXPECT_EQ(status.health(), v1::HEALTH_OK);
  EXPECT_EQ(status.replication_factor(), 1U);
  EXPECT_EQ(status.copies_per_shard(), 1U);
  EXPECT_EQ(status.nodes_may_fail(), 0U);
  EXPECT_THAT(Report().warnings(), IsEmpty());
}

TEST_F(PlacementServiceTest, WithoutAQuorumOnlyTheReportWorks) {
  cluster_.Kill("n2");
  cluster_.Kill("n3");
  cluster_.simulator().RunFor(absl::Seconds(15));
  EXPECT_THAT(Drain("n1"), FailsWith(absl::StatusCode::kUnavailable, "cannot read the cluster map"));
  const v1::Placement report = Report();
  EXPECT_TRUE(report.mass_failure());
  EXPECT_EQ(report.map_leader(), "");
  EXPECT_EQ(report.under_replicated_shards_size(), 8);
  EXPECT_THAT(Status().problems(),
              Contains(::testing::Property(&v1::Problem::summary, HasSubstr("the map group has no leader"))));
}

TEST_F(PlacementServiceTest, FinalizingANewClusterChangesNothing) {
  const uint64_t epoch = Report().epoch();
  const v1::Upgrade upgrade = Call(On("n2"), &PlacementService::FinalizeUpgrade, {}).value();
  EXPECT_EQ(upgrade.cluster_version(), kNewestClusterVersion);
  ASSERT_EQ(upgrade.nodes_size(), 3);
  EXPECT_EQ(upgrade.nodes(2).directory_format(), kNewestClusterVersion);
  EXPECT_EQ(Report().epoch(), epoch);
}

}  // namespace
}  // namespace troupe::sim
