// rebalance, drain, decommission, upgrade, and what status says about them.
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <sstream>

#include "absl/strings/str_cat.h"
#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/shell/session.h"

namespace troupe {
namespace {

using cluster::v1::Placement;
using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

template <typename Message>
Message Parse(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// n1 is active and leads the map group, unless `rest` says otherwise. n2 has the given state and fields.
Placement WithN2(int epoch, const std::string& state_and_fields, const std::string& rest = "map_leader: 'n1'") {
  return Parse<Placement>(absl::StrCat(
      "epoch: ", epoch, " nodes { name: 'n1' node_id: 'id-n1' alive: true state: NODE_PLACEMENT_STATE_ACTIVE }",
      " nodes { name: 'n2' node_id: 'id-n2' alive: true state: NODE_PLACEMENT_STATE_", state_and_fields, " } ", rest));
}

class PlacementCommandsTest : public testing::Test {
 protected:
  // Returns stdout, stderr and the exit code, separated by |.
  std::string Run(std::string_view commands) {
    out_.str("");
    err_.str("");
    const ExitCode code = Session({api_, actors_, placement_}, console_, Settings()).ExecuteText(commands);
    return absl::StrCat(out_.str(), "|", err_.str(), "|", static_cast<int>(code));
  }

  void UseRebalancingStatus() {
    api_.status = {.healthy = true,
                   .under_replicated_shards = 1,
                   .moves_active = 2,
                   .moves_planned = 14,
                   .replication_factor = 3,
                   .cluster_version = 6,
                   .supported_cluster_version = 6};
  }

  std::ostringstream out_, err_;
  Console console_{.out = out_, .err = err_};
  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
};

TEST_F(PlacementCommandsTest, StatusShowsTheBalance) {
  UseRebalancingStatus();
  api_.status.rebalancing_paused = true;
  EXPECT_THAT(Run("status"),
              AllOf(HasSubstr("\nPlacement  not balanced, rebalancing paused, 2 moves running, 14 planned, "
                              "1 shard under-replicated, replication factor 3\n"),
                    Not(HasSubstr("Upgrade")), EndsWith("||0")));
  EXPECT_THAT(Run("status -o json"),
              EndsWith(R"("balanced":false,"under_replicated_shards":1,"moves_active":2,"moves_planned":14,)"
                       R"("rebalancing_paused":true,"replication_factor":3,"cluster_version":6,)"
                       R"("supported_cluster_version":6,"can_finalize_upgrade":false})"
                       "\n||0"));
}

TEST_F(PlacementCommandsTest, StatusSuggestsFinalizingOnlyWhenEveryNodeIsUpgraded) {
  UseRebalancingStatus();
  api_.status.cluster_version = 5;
  placement_.upgrade = Parse<cluster::v1::Upgrade>(
      "cluster_version: 5 newest_version: 6 nodes { supported_version: 6 } nodes { supported_version: 5 }");
  EXPECT_THAT(Run("status"), HasSubstr("Upgrade    from cluster version 5 to 6, in progress"));
  placement_.upgrade.mutable_nodes(1)->set_supported_version(6);
  EXPECT_THAT(Run("status"), HasSubstr("ready to finalize: troupe upgrade finalize\n"));
  EXPECT_THAT(Run("status -o json"), HasSubstr(R"("can_finalize_upgrade":true)"));
}

TEST_F(PlacementCommandsTest, StatusWaitsForBalance) {
  UseRebalancingStatus();
  EXPECT_THAT(Run("status --wait=balanced --timeout=1ms"), EndsWith("|6"));
  // A dead node whose replicas were replaced leaves the cluster balanced but degraded.
  api_.next_status = {.balanced = true, .replication_factor = 3, .cluster_version = 6, .supported_cluster_version = 6};
  EXPECT_THAT(Run("status --wait=balanced"), AllOf(HasSubstr("Placement  balanced, replication factor 3\n"),
                                                   HasSubstr("|waiting: not balanced, 2 moves"), EndsWith("|0")));
}

TEST_F(PlacementCommandsTest, RebalanceShowsNodesAndMoves) {
  placement_.placements = {Parse<Placement>(R"(
      epoch: 7 replication_factor: 3 leader_moves: 4 map_nodes: [ 'n1', 'n2' ] map_leader: 'n2' warnings: 'a\033[2J'
      nodes { name: 'n1' zone: 'a' storage: true alive: true state: NODE_PLACEMENT_STATE_ACTIVE
              replicas: 64 planned_replicas: 48 leaders: 20 }
      nodes { name: 'n2' state: NODE_PLACEMENT_STATE_DRAINING }
      nodes { name: 'n3' state: NODE_PLACEMENT_STATE_REMOVED }
      moves { shard: 65535 to: 'n4' reason: MOVE_REASON_REPAIR active: true }
      moves { shard: 3 from: 'n1' to: 'n4' reason: MOVE_REASON_ZONE_SPREAD })")};
  EXPECT_EQ(Run("rebalance"),
            "Placement  not balanced, 1 move running, 1 planned, replication factor 3\n"
            "Leaders    4 to move\n"
            "Map group  n1 n2, led by n2\n"
            "Warning    a\\x1b[2J\n\n"
            "NODE  ZONE  STATE     REPLICAS  PLANNED  LEADERS  DATA  SPARE\n"
            "n1    a     active          64       48       20     -      -\n"
            "n2    -     draining         0        0        0     -      -  down, no storage\n\n"
            "SHARD  FROM  TO  REASON       STATE    SIZE\n"
            "  map  -     n4  repair       running     -\n"
            "    3  n1    n4  zone-spread  planned     -\n||0");
  EXPECT_THAT(Run("rebalance -o plain"), HasSubstr("\nNode\tn1\ta\tactive\t64\t48\t20\n"));
  EXPECT_THAT(Run("rebalance -o json"), AllOf(HasSubstr(R"({"epoch":"7",)"), HasSubstr(R"("balanced":false)"),
                                              HasSubstr(R"("planned_replicas":48)"), Not(HasSubstr("\033"))));
}

TEST_F(PlacementCommandsTest, RebalanceShowsSizesAndWhatWaitsForSpace) {
  placement_.placements = {Parse<Placement>(R"(
      replication_factor: 3 map_nodes: 'n1' map_leader: 'n1' unpaced_catch_up: true
      space_waits { work: MOVE description: 'a new replica waits' }
      nodes { name: 'n1' storage: true alive: true state: NODE_PLACEMENT_STATE_ACTIVE
              data_bytes: 90000000 spare_bytes: -2000000 }
      nodes { name: 'n2' storage: true alive: true state: NODE_PLACEMENT_STATE_ACTIVE
              spare_bytes: 70000000 reserved_bytes: 50000000 }
      moves { shard: 3 from: 'n1' to: 'n2' reason: MOVE_REASON_DISK_SPACE active: true size_bytes: 40000000 })")};
  EXPECT_THAT(Run("rebalance"),
              EndsWith("Waiting    a new replica waits\n"
                       "Pacing     off, so a replica may never catch up under heavy writes\n"
                       "Map group  n1, led by n1\n\n"
                       "NODE  ZONE  STATE   REPLICAS  PLANNED  LEADERS     DATA    SPARE\n"
                       "n1    -     active         0        0        0  90.0 MB  -2.0 MB\n"
                       "n2    -     active         0        0        0        -  70.0 MB  50.0 MB reserved\n\n"
                       "SHARD  FROM  TO  REASON      STATE       SIZE\n"
                       "    3  n1    n2  disk-space  running  40.0 MB\n||0"));
  EXPECT_THAT(Run("rebalance -o plain"),
              AllOf(HasSubstr("\nWaiting\ta new replica waits\n"),
                    EndsWith("\nNode\tn2\t-\tactive\t0\t0\t0\nMove\t3\tn1\tn2\tdisk-space\trunning\n||0")));
  for (int i = 0; i < 6; ++i) placement_.placements[0]->add_space_waits()->set_description(absl::StrCat("wait ", i));
  EXPECT_THAT(Run("rebalance"), HasSubstr("wait 3\nWaiting    and 2 more;"));
  EXPECT_THAT(Run("rebalance -o plain"), HasSubstr("wait 5\nPacing"));
}

TEST_F(PlacementCommandsTest, StatusNamesTheHistoryOfWatches) {
  EXPECT_THAT(Run("status"), Not(HasSubstr("History")));
  api_.status.history_bytes = 120'000'000;
  EXPECT_THAT(Run("status"), HasSubstr("\nHistory    120.0 MB of past changes for watches"));
  EXPECT_THAT(Run("status -o json"), HasSubstr(R"("history_bytes":"120000000")"));
}

TEST_F(PlacementCommandsTest, WaitingCommandsSayWhenWorkWaitsForSpace) {
  const Placement waiting = WithN2(2, "DECOMMISSIONING replicas: 5",
                                   "space_waits { node: 'n3' description: 'n3 lacks 2.0 MB' } space_waits {}");
  placement_.placements = {waiting};
  UseRebalancingStatus();
  api_.next_status = {.balanced = true, .cluster_version = 6, .supported_cluster_version = 6};
  EXPECT_THAT(Run("status --wait=balanced"), HasSubstr("replication factor 3; n3 lacks 2.0 MB (and 1 more)\n"));
  placement_.placements = {waiting, waiting, waiting, WithN2(3, "REMOVED")};
  EXPECT_THAT(Run("decommission n2 --timeout=1ms"), HasSubstr("work waits for disk space on n3"));
}

TEST_F(PlacementCommandsTest, RebalanceTurnsPacingOffAndOn) {
  EXPECT_THAT(Run("rebalance --pacing=off"), HasSubstr("OK  pacing is off"));
  EXPECT_EQ(Run("rebalance --pacing=on -o json"), "{\"ok\":true,\"pacing\":true}\n||0");
  EXPECT_THAT(placement_.changes, ElementsAre("configure pace_catch_up: false", "configure pace_catch_up: true"));
}

TEST_F(PlacementCommandsTest, ThePresentNumberOfShardsWithdrawsTheSplit) {
  placement_.placements = {Parse<Placement>("shards: 3 wanted_shards: 6 split { shard: 2 state: COPYING }")};
  EXPECT_THAT(Run("rebalance --shards=3"), HasSubstr("the split of shard 2 is being withdrawn"));
  EXPECT_THAT(Run("rebalance --shards=3 -o json"), HasSubstr(R"("withdrawing_shard":2)"));
  EXPECT_THAT(Run("rebalance --shards=4"), Not(HasSubstr("withdrawn")));
}

TEST_F(PlacementCommandsTest, OnlyTheTableAbridgesTheMoves) {
  for (uint32_t shard = 100; shard < 125; ++shard) placement_.placements[0]->add_moves()->set_shard(shard);
  EXPECT_THAT(Run("rebalance"), AllOf(HasSubstr("109"), Not(HasSubstr("110")), HasSubstr("|and 15 more")));
  EXPECT_THAT(Run("rebalance -o plain"), AllOf(HasSubstr("Move\t124"), EndsWith("||0")));
}

TEST_F(PlacementCommandsTest, RebalanceSendsOnlyTheGivenSettings) {
  EXPECT_THAT(Run("rebalance pause; rebalance resume"), EndsWith("OK  rebalancing is resumed\n||0"));
  EXPECT_EQ(Run("rebalance --replicas=5 -o json"), "{\"ok\":true,\"replication_factor\":5}\n||0");
  EXPECT_THAT(placement_.changes,
              ElementsAre("configure paused: true", "configure paused: false", "configure replication_factor: 5"));
}

TEST_F(PlacementCommandsTest, AFixedNumberOfShardsSaysHowToTurnAutomaticSplitsBackOn) {
  const std::string note =
      "|note: a fixed number turns automatic splits off; to turn them on: troupe rebalance --shards=auto\n|0";
  EXPECT_THAT(Run("rebalance --shards=6"), EndsWith(note));
  EXPECT_EQ(Run("rebalance --shards=6 -o json"), "{\"ok\":true,\"wanted_shards\":6}\n" + note);
  EXPECT_EQ(Run("rebalance --shards=AUTO"), "OK  shards split by themselves as the cluster grows\n||0");
  EXPECT_THAT(Run("help rebalance"), HasSubstr("--shards=auto turns them on"));
}

TEST_F(PlacementCommandsTest, UsageErrorsChangeNothing) {
  for (const char* command :
       {"rebalance stop", "rebalance --replicas=2", "rebalance pause --replicas=4294967299", "rebalance --shards=many",
        "rebalance --shards=4 --watch", "rebalance --shards=4 --replicas=3", "rebalance pause --shards=4",
        "rebalance pause --watch", "rebalance --pacing=no", "rebalance --pacing=off --watch",
        "rebalance --pacing=off --replicas=3", "upgrade finalise", "drain", "decommission n1 n2"}) {
    EXPECT_THAT(Run(command), EndsWith("|2")) << command;
  }
  EXPECT_THAT(placement_.changes, ElementsAre());
}

TEST_F(PlacementCommandsTest, AFailedChangeSaysWhetherItMayTakeEffect) {
  placement_.failure = absl::FailedPreconditionError("too few nodes");
  EXPECT_EQ(Run("decommission n2"), "|error: too few nodes\n|5");
  placement_.failure = absl::DeadlineExceededError("no quorum");
  EXPECT_EQ(Run("drain n2"),
            "|error: no quorum\n  the change may still take effect; the command is safe to repeat\n|4");
}

TEST_F(PlacementCommandsTest, UndoCancelAndNoWaitReturnAtOnce) {
  placement_.on_get_placement = [] { ADD_FAILURE() << "the command waits"; };
  EXPECT_EQ(Run("drain n2 --no-wait; drain n2 --undo; decommission n2 --no-wait -o json; decommission n2 --cancel"),
            "OK  n2 is draining\nOK  n2 may lead shards again\n"
            "{\"ok\":true,\"node\":\"n2\",\"state\":\"decommissioning\"}\nOK  n2 stays in the cluster\n||0");
  EXPECT_THAT(placement_.changes, ElementsAre(R"(drain name: "n2")", R"(drain name: "n2" undo: true)",
                                              R"(decommission name: "n2")", R"(decommission name: "n2" cancel: true)"));
}

TEST_F(PlacementCommandsTest, DrainWaitsForTheShardsAndTheMapGroup) {
  placement_.placements = {WithN2(1, "DRAINING leaders: 21", "map_leader: 'n2'"),
                           WithN2(1, "DRAINING", "map_leader: 'n2'"), WithN2(1, "DRAINING"),
                           absl::InternalError("end")};
  EXPECT_THAT(Run("drain n2"),
              AllOf(HasSubstr("OK  n2 is drained and leads no shard\n|n2 still leads 21 shards and the map group\n"),
                    EndsWith("|0")));
  EXPECT_EQ(placement_.placements.size(), 1u);
}

TEST_F(PlacementCommandsTest, DrainIsNotDoneWhileAShardOfTheNodeHasNoKnownLeader) {
  placement_.placements = {WithN2(1, "DRAINING")};
  api_.map.shards = {{.copies = {"n1", "n2"}}, {.copies = {"n1"}}};
  EXPECT_THAT(Run("drain n2 --timeout=1ms"),
              AllOf(HasSubstr("error: n2 holds 1 shard without a known leader"), EndsWith("|6")));
  api_.map.shards[0].serving = true;
  EXPECT_THAT(Run("drain n2"), EndsWith("|0"));
}

TEST_F(PlacementCommandsTest, DrainSaysWhyLeadersCannotMove) {
  placement_.placements = {WithN2(1, "DRAINING leaders: 1")};
  api_.map.shards = {{.leader = "n2", .copies = {"n2"}}};
  EXPECT_THAT(Run("drain n2"), AllOf(HasSubstr("error: n2 still leads 1 shard: no other node has a replica"),
                                     HasSubstr("--undo"), EndsWith("|6")));
  api_.map.shards[0].copies = {"n2", "n3"};
  EXPECT_THAT(Run("drain n2 --timeout=1ms"), HasSubstr("the other replicas are on nodes that are down"));
  api_.map.shards[0].copies = {"n1", "n2"};
  EXPECT_THAT(Run("drain n2 --timeout=1ms"), AllOf(HasSubstr("with no progress for"), EndsWith("|6")));
}

TEST_F(PlacementCommandsTest, DecommissionIgnoresStaleMapsAndTransientErrors) {
  placement_.placements = {WithN2(1, "ACTIVE replicas: 48"), WithN2(2, "DECOMMISSIONING replicas: 48"),
                           NoNodeAnsweredError("no node answers"), WithN2(1, "ACTIVE replicas: 48"),
                           WithN2(9, "REMOVED")};
  EXPECT_THAT(Run("decommission n2"), AllOf(HasSubstr("OK  n2 is decommissioned and has left the cluster\n"
                                                      "|decommissioning n2: 48 shards left to move\n"),
                                            EndsWith("|0")));
}

TEST_F(PlacementCommandsTest, DecommissionFollowsTheNodeIdAndNoticesACancellation) {
  Placement moving = WithN2(2, "DECOMMISSIONING replicas: 1");
  *moving.add_nodes() = moving.nodes(1);
  moving.mutable_nodes(1)->set_node_id("an earlier n2");
  moving.mutable_nodes(1)->set_state(cluster::v1::NODE_PLACEMENT_STATE_REMOVED);
  placement_.placements = {moving, WithN2(3, "ACTIVE")};
  EXPECT_THAT(Run("decommission n2"), EndsWith("error: the decommission was cancelled; n2 is active\n|5"));
}

TEST_F(PlacementCommandsTest, AStalledDecommissionOutlastsTheTimeoutAndExplainsItselfOnce) {
  const Placement stuck = WithN2(2, "DECOMMISSIONING replicas: 5", "nodes { name: 'n3' replicas: 9 }");
  placement_.placements = {stuck, stuck, stuck, WithN2(3, "REMOVED")};
  const std::string output = Run("decommission n2 --timeout=1ms");
  EXPECT_THAT(output, AllOf(HasSubstr("the map group has no leader"), HasSubstr("n3 is down"),
                            HasSubstr("no other node can take its replicas"), EndsWith("|0")));
  EXPECT_EQ(output.find("no progress for"), output.rfind("no progress for"));
}

TEST_F(PlacementCommandsTest, AWaitThatEndsEarlySaysThatTheDecommissionContinues) {
  const std::string note =
      "The decommission continues. Run the command again to watch it, or with --cancel to stop it.";
  placement_.placements = {NoNodeAnsweredError("no node answers")};
  EXPECT_THAT(Run("decommission n2 --timeout=1ms"), EndsWith("error: no node answers\n" + note + "\n|3"));

  placement_.placements = {WithN2(2, "DECOMMISSIONING replicas: 5")};
  placement_.on_get_placement = [&] {
    EXPECT_STREQ(console_.interrupt_note.load(), note.c_str());
    console_.interrupted = true;
  };
  EXPECT_THAT(Run("decommission n2"), EndsWith("error: interrupted\n" + note + "\n|130"));
  EXPECT_EQ(console_.interrupt_note.load(), nullptr);
}

TEST_F(PlacementCommandsTest, UpgradeShowsTheNodesAndFinalizes) {
  placement_.upgrade = Parse<cluster::v1::Upgrade>(
      "cluster_version: 5 newest_version: 6 nodes { name: 'n1' supported_version: 6 directory_format: 5 }"
      "nodes { name: 'n2' }");
  EXPECT_EQ(Run("upgrade"),
            "Version    cluster version 5\n"
            "Upgrade    in progress; to finalize it, every node must be running and support version 6\n\n"
            "NODE  SUPPORTS  FORMAT\n"
            "n1           6       5\n"
            "n2           -       -  down or not upgraded\n||0");
  EXPECT_THAT(placement_.changes, ElementsAre());
  EXPECT_EQ(Run("upgrade finalize"),
            "OK  the cluster version is 6; a rollback to an older release is no longer possible\n||0");
  EXPECT_THAT(Run("upgrade"), HasSubstr("nothing to finalize"));
  EXPECT_THAT(Run("upgrade -o json"), HasSubstr(R"({"cluster_version":6,"newest_version":6,"nodes":[{"name":"n1")"));
}

}  // namespace
}  // namespace troupe
