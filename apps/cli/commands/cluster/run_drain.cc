// drain and decommission: take a node out of service, and wait until the cluster has moved its work.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/cluster/placement_wait.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

using cluster::v1::NodePlacement;

constexpr char kDrainContinues[] =
    "The node stays marked as draining. Run the command again to wait for it, or with --undo to revert it.";
constexpr char kDecommissionContinues[] =
    "The decommission continues. Run the command again to watch it, or with --cancel to stop it.";

// Without progress for this long, a command looks for the cause.
constexpr absl::Duration kDrainStall = absl::Seconds(1);
constexpr absl::Duration kDecommissionStall = absl::Seconds(15);

ExitCode PrintNodeResult(CommandCall call, std::string_view state, std::string_view text) {
  const std::string& name = call.invocation.arguments[0].text;
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", true).Text("node", name).Text("state", state).ToString());
  } else {
    call.print.Ok(absl::StrCat(Harmless(name), " ", Absl(text)));
  }
  return ExitCode::kDone;
}

// As in "3 shards and the map group".
std::string GroupsText(uint64_t shards, bool map_group) {
  if (shards == 0 && map_group) return "the map group";
  return absl::StrCat(Counted(shards, "shard", "shards"), map_group ? " and the map group" : "");
}

// Causes that can hold up any move, as indented lines. `name` itself need not be alive.
std::string ClusterObstacles(const cluster::v1::Placement& placement, const std::string& name) {
  std::string lines;
  if (placement.map_leader().empty()) lines += "\n  the map group has no leader; it needs a majority of its nodes";
  std::vector<std::string> down;
  for (const NodePlacement& node : placement.nodes()) {
    const bool matters = node.name() != name && node.state() != cluster::v1::NODE_PLACEMENT_STATE_REMOVED &&
                         node.replicas() + node.planned_replicas() > 0;
    if (matters && !node.alive()) down.push_back(Harmless(node.name()));
  }
  if (!down.empty()) {
    absl::StrAppend(&lines, "\n  ", absl::StrJoin(down, ", "), down.size() == 1 ? " is" : " are",
                    " down; a move needs a quorum of its shard and a live target");
  }
  return lines;
}

// Why nothing that `name` still leads can get another leader; empty if some of it can.
std::string WhyLeadersStay(CommandCall call, const cluster::v1::Placement& placement, const std::string& name) {
  // A running move may be adding the replica that can take over.
  if (!placement.moves().empty() && placement.moves(0).active()) return "";
  const auto map = call.api.GetShardMap(call.invocation.settings.timeout);
  if (!map.ok()) return "";
  std::set<std::string> candidates;
  for (const NodePlacement& node : placement.nodes()) {
    if (node.alive() && node.state() == cluster::v1::NODE_PLACEMENT_STATE_ACTIVE) candidates.insert(node.name());
  }
  std::vector<std::vector<std::string>> led;
  // While the cluster is too small to replicate its map, a shard's second replica is a standby, which cannot lead.
  const bool has_sole_voters = placement.map_nodes_size() == 1;
  for (const KvApi::ShardView& shard : map->shards) {
    if (shard.leader == name) led.push_back(has_sole_voters ? std::vector{name} : shard.copies);
  }
  if (placement.map_leader() == name) led.emplace_back(placement.map_nodes().begin(), placement.map_nodes().end());
  bool sole = true;
  for (const std::vector<std::string>& replicas : led) {
    for (const std::string& node : replicas) {
      if (node != name && candidates.contains(node)) return "";
    }
    sole &= replicas.size() <= 1;
  }
  if (led.empty()) return "";
  if (!sole) return "the other replicas are on nodes that are down, draining or being decommissioned";
  return "no other node has a replica that votes; add nodes and use a replication factor of at least 3, or "
         "decommission the node";
}

// Placement counts only the leaders that answer, so `name` may still lead one of these.
uint64_t UnavailableShardsOn(CommandCall call, const std::string& name) {
  const auto map = call.api.GetShardMap(call.invocation.settings.timeout);
  if (!map.ok()) return 0;
  return std::count_if(map->shards.begin(), map->shards.end(), [&](const KvApi::ShardView& shard) {
    return !shard.serving && std::find(shard.copies.begin(), shard.copies.end(), name) != shard.copies.end();
  });
}

ExitCode AwaitDrain(CommandCall call, const std::string& name) {
  PlacementWait wait(call, kDrainContinues);
  while (true) {
    const auto placement = wait.Next();
    if (!placement.ok()) return wait.Fail(placement.status());
    uint64_t leaders = 0;
    for (const NodePlacement& node : placement->nodes()) leaders += node.name() == name ? node.leaders() : 0;
    const bool leads_map = placement->map_leader() == name;
    std::string left = absl::StrCat(Harmless(name), " still leads ", GroupsText(leaders, leads_map));
    if (leaders == 0 && !leads_map) {
      const uint64_t unavailable = UnavailableShardsOn(call, name);
      if (unavailable == 0) return PrintNodeResult(call, "draining", "is drained and leads no shard");
      left =
          absl::StrCat(Harmless(name), " holds ", Counted(unavailable, "shard", "shards"), " without a known leader");
    }
    wait.Report(left);
    const bool late = wait.time_without_progress() >= call.invocation.settings.patience;
    if (!late && wait.time_without_progress() < kDrainStall) continue;
    if (const std::string why = WhyLeadersStay(call, *placement, name); !why.empty()) {
      return wait.GiveUp(absl::StrCat(left, ": ", why));
    }
    if (!late) continue;
    return wait.GiveUp(absl::StrCat(left, ", with no progress for ", DurationText(wait.time_without_progress()),
                                    ClusterObstacles(*placement, name),
                                    "\n  a replica must be in sync to take over; see: troupe shards"));
  }
}

// Why the decommission of `node` may be stuck, as indented lines.
std::string DecommissionObstacles(const cluster::v1::Placement& placement, const NodePlacement& node) {
  std::string lines = ClusterObstacles(placement, node.name());
  // Running moves come first.
  const auto move = std::find_if(placement.moves().begin(), placement.moves().end(),
                                 [&](const auto& each) { return each.from() == node.name(); });
  if (move == placement.moves().end()) {
    if (node.replicas() > 0) lines += "\n  no other node can take its replicas now; add or restart a node";
  } else if (move->active()) {
    absl::StrAppend(&lines, "\n  the move of shard ", MovedShardText(*move),
                    " is still running; a large shard can take minutes, and the target needs disk space");
  } else {
    lines += "\n  its moves have not started; repairs and running moves go first";
  }
  // This leaves out the sizes, because they keep changing and each change would be printed.
  if (!placement.space_waits().empty()) {
    absl::StrAppend(&lines, "\n  work waits for disk space on ", Harmless(placement.space_waits(0).node()));
  }
  return lines + "\n  see: troupe status, troupe rebalance";
}

std::string DecommissionProgress(const cluster::v1::Placement& placement, const NodePlacement& node) {
  const auto& map_nodes = placement.map_nodes();
  const bool in_map_group = std::find(map_nodes.begin(), map_nodes.end(), node.name()) != map_nodes.end();
  return absl::StrCat("decommissioning ", Harmless(node.name()), ": ",
                      node.replicas() == 0 && !in_map_group
                          ? "removing it from the cluster"
                          : GroupsText(node.replicas(), in_map_group) + " left to move");
}

ExitCode AwaitRemoval(CommandCall call, const std::string& node_id) {
  const absl::Duration patience = call.invocation.settings.patience;
  const absl::Time committed = absl::Now();
  PlacementWait wait(call, kDecommissionContinues);
  bool started = false;
  std::string explained;
  while (true) {
    const auto placement = wait.Next();
    if (!placement.ok()) return wait.Fail(placement.status());
    const auto node = std::find_if(placement->nodes().begin(), placement->nodes().end(),
                                   [&](const NodePlacement& each) { return each.node_id() == node_id; });
    // The node that answers may not have received the new map yet.
    const bool may_be_stale = !started && absl::Now() - committed < patience;
    const bool unlisted = node == placement->nodes().end();
    if (unlisted && may_be_stale) continue;
    if (unlisted || node->state() == cluster::v1::NODE_PLACEMENT_STATE_REMOVED) {
      return PrintNodeResult(call, "removed", "is decommissioned and has left the cluster");
    }
    if (node->state() != cluster::v1::NODE_PLACEMENT_STATE_DECOMMISSIONING) {
      if (may_be_stale) continue;
      return call.print.Error(absl::StrCat("the decommission was cancelled; ", Harmless(node->name()), " is ",
                                           PlacementStateText(node->state())),
                              ExitCode::kRefused);
    }
    started = true;
    wait.Report(DecommissionProgress(*placement, *node));
    if (wait.time_without_progress() < std::min(patience, kDecommissionStall)) {
      explained.clear();
    } else if (std::string obstacles = DecommissionObstacles(*placement, *node); obstacles != explained) {
      call.print.Note(absl::StrCat("no progress for ", DurationText(wait.time_without_progress()), obstacles));
      explained = std::move(obstacles);
    }
  }
}

constexpr Flag kNoWaitFlag = {"--no-wait", "", "return once the change is committed"};

}  // namespace

static ExitCode RunDrain(CommandCall call) {
  cluster::v1::DrainNodeRequest request;
  request.set_name(call.invocation.arguments[0].text);
  request.set_undo(call.invocation.Has("--undo"));
  const absl::Status status = call.placement.DrainNode(request, call.invocation.settings.timeout);
  if (!status.ok()) return ChangeFailed(call.print, status);
  if (request.undo()) return PrintNodeResult(call, "active", "may lead shards again");
  if (call.invocation.Has("--no-wait")) return PrintNodeResult(call, "draining", "is draining");
  return AwaitDrain(call, request.name());
}

Command DefineDrain() {
  return {.name = "drain",
          .run = RunDrain,
          .arguments = {kNodeArgument},
          .flags = {{"--undo", "", "let the node lead shards again"}, kNoWaitFlag},
          .summary = "move all leaders off a node before maintenance",
          .details =
              "The node keeps its replicas, and stays drained across restarts until --undo. Waits until it leads\n"
              "nothing. Exits with 6 if no replica can take over, or after --timeout (default 30s) without\n"
              "progress.",
          .examples = "drain n2\ndrain n2 --undo"};
}

static ExitCode RunDecommission(CommandCall call) {
  cluster::v1::DecommissionNodeRequest request;
  request.set_name(call.invocation.arguments[0].text);
  request.set_cancel(call.invocation.Has("--cancel"));
  const auto response = call.placement.DecommissionNode(request, call.invocation.settings.timeout);
  if (!response.ok()) return ChangeFailed(call.print, response.status());
  if (request.cancel()) return PrintNodeResult(call, "active", "stays in the cluster");
  if (call.invocation.Has("--no-wait")) return PrintNodeResult(call, "decommissioning", "is being decommissioned");
  return AwaitRemoval(call, response->node_id());
}

static std::string DecommissionConsequence(CommandCall call) {
  if (call.invocation.Has("--cancel")) return "";
  return absl::StrCat("This moves all replicas off the node ", Escaped(call.invocation.arguments[0].text),
                      ", and then removes it from the cluster permanently.\n"
                      "The node cannot rejoin with its data directory.");
}

Command DefineDecommission() {
  return {.name = "decommission",
          .run = RunDecommission,
          .consequence = DecommissionConsequence,
          .arguments = {kNodeArgument},
          .flags = {{"--cancel", "", "stop an unfinished decommission and keep the node"}, kNoWaitFlag},
          .summary = "move all replicas off a node and remove it permanently",
          .details =
              "The node may be dead or alive, and a live one exits at the end. The command is refused if the\n"
              "other nodes cannot keep the replication factor.\n\n"
              "The command waits however long the moves take. After Ctrl-C the decommission continues, and the\n"
              "same command resumes the wait. If the command is sent to the leaving node, later commands need\n"
              "another --endpoint.",
          .examples = "decommission n4\ndecommission n4 --cancel"};
}

}  // namespace troupe
