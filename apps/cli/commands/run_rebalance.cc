// rebalance: prints the placement and its plan, or changes the settings of rebalancing and the number of shards.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr int kMaxMovesInTable = 10;

std::string MoveReasonText(cluster::v1::MoveReason reason) {
  const std::string& name = cluster::v1::MoveReason_Name(reason);
  if (name.empty()) return "unknown";
  return absl::StrReplaceAll(absl::AsciiStrToLower(absl::StripPrefix(name, "MOVE_REASON_")), {{"_", "-"}});
}

void PrintPlacementSummary(Printer& print, const cluster::v1::Placement& placement) {
  PrintLabeled(print, "Placement", BalanceText(placement));
  if (placement.shards() > 0) {
    PrintLabeled(
        print, "Shards",
        absl::StrCat(placement.shards(), placement.auto_split() ? ", split automatically" : ", split only on request"));
  }
  if (placement.has_split()) PrintLabeled(print, "Split", Harmless(placement.split().description()));
  if (!placement.split().remedy().empty()) PrintLabeled(print, "  remedy", Harmless(placement.split().remedy()));
  if (placement.leader_moves() > 0) {
    PrintLabeled(print, "Leaders", absl::StrCat(Grouped(placement.leader_moves()), " to move"));
  }
  const std::string leader = placement.map_leader().empty() ? "no leader" : "led by " + placement.map_leader();
  PrintLabeled(print, "Map group", Harmless(absl::StrCat(absl::StrJoin(placement.map_nodes(), " "), ", ", leader)));
  if (placement.mass_failure()) {
    PrintLabeled(print, "Warning",
                 "too many nodes are down to replace them automatically; restart or decommission them");
  }
  for (const std::string& warning : placement.warnings()) PrintLabeled(print, "Warning", Harmless(warning));
}

void PrintNodePlacements(Printer& print, const cluster::v1::Placement& placement) {
  if (print.format() == Format::kTable) print.Line("");
  Table table({{"NODE"}, {"ZONE"}, {"STATE"}, {"REPLICAS", true}, {"PLANNED", true}, {"LEADERS", true}});
  for (const cluster::v1::NodePlacement& node : placement.nodes()) {
    if (node.state() == cluster::v1::NODE_PLACEMENT_STATE_REMOVED) continue;
    std::vector<std::string> row = {node.name(),
                                    node.zone(),
                                    PlacementStateText(node.state()),
                                    absl::StrCat(node.replicas()),
                                    absl::StrCat(node.planned_replicas()),
                                    absl::StrCat(node.leaders())};
    std::vector<std::string> remarks;
    if (!node.alive()) remarks.emplace_back("down");
    if (!node.storage()) remarks.emplace_back("no storage");
    if (!remarks.empty()) row.push_back(absl::StrJoin(remarks, ", "));
    AddLabeledRow(print, table, "Node", std::move(row), node.alive() ? Table::Tone::kPlain : Table::Tone::kAlarm);
  }
  table.Print(print);
}

void PrintMoves(Printer& print, const cluster::v1::Placement& placement) {
  const int all = placement.moves_size();
  const int shown = print.format() == Format::kTable ? std::min(all, kMaxMovesInTable) : all;
  if (all > 0 && print.format() == Format::kTable) print.Line("");
  Table table({{"SHARD", true}, {"FROM"}, {"TO"}, {"REASON"}, {"STATE"}});
  for (int i = 0; i < shown; ++i) {
    const cluster::v1::ReplicaMove& move = placement.moves(i);
    AddLabeledRow(print, table, "Move",
                  {MovedShardText(move), move.from(), move.to(), MoveReasonText(move.reason()),
                   move.active() ? "running" : "planned"});
  }
  table.Print(print);
  if (shown < all) print.Note(absl::StrCat("and ", Grouped(all - shown), " more; -o plain or -o json lists all"));
}

ExitCode ShowPlacement(CommandCall call) {
  const auto placement = call.placement.GetPlacement(call.invocation.settings.timeout);
  if (!placement.ok()) return call.print.Failed(placement.status(), Effect::kReads);
  if (call.print.format() == Format::kJson) return PrintProtoJson(call.print, *placement);
  PrintPlacementSummary(call.print, *placement);
  PrintNodePlacements(call.print, *placement);
  PrintMoves(call.print, *placement);
  return ExitCode::kDone;
}

ExitCode ChangePlacementSettings(CommandCall call, const cluster::v1::ConfigurePlacementRequest& request) {
  const absl::Status status = call.placement.ConfigurePlacement(request, call.invocation.settings.timeout);
  if (!status.ok()) return ChangeFailed(call.print, status);
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true);
    if (request.has_paused()) json.Bool("paused", request.paused());
    if (request.has_replication_factor()) json.Number("replication_factor", request.replication_factor());
    if (request.has_shards()) json.Number("wanted_shards", request.shards());
    if (request.has_auto_split()) json.Bool("auto_split", true);
    call.print.Line(json.ToString());
    return ExitCode::kDone;
  }
  if (request.has_paused()) {
    call.print.Ok(request.paused() ? "rebalancing is paused; repairs and decommissions continue"
                                   : "rebalancing is resumed");
  }
  if (request.has_replication_factor()) {
    call.print.Ok(absl::StrCat("the replication factor is ", request.replication_factor(),
                               "; to wait for the moves: status --wait=balanced"));
  }
  if (request.has_auto_split()) call.print.Ok("shards split by themselves as the cluster grows");
  if (request.has_shards()) {
    call.print.Ok(absl::StrCat("the number of shards is set to ", request.shards(),
                               "; to wait for any splits: status --wait=balanced"));
  }
  return ExitCode::kDone;
}

bool IsAutoShards(const std::string& value) { return absl::EqualsIgnoreCase(value, "auto"); }

// Pauses and the replication factor can be changed back, but splits cannot.
std::string RebalanceConsequence(CommandCall call) {
  if (!call.invocation.Has("--shards")) return "";
  const std::string text = call.invocation.ValuesOf("--shards").back();
  const auto placement = call.placement.GetPlacement(call.invocation.settings.timeout);
  if (IsAutoShards(text)) {
    if (placement.ok() && placement->auto_split()) return "";
    return "This lets shards split automatically, which may begin at once. Shards can never be merged again.";
  }
  uint64_t wanted = 0;
  if (!absl::SimpleAtoi(text, &wanted) || (placement.ok() && wanted <= placement->shards())) return "";
  return absl::StrCat("This splits the cluster's ",
                      placement.ok() ? Counted(placement->shards(), "shard", "shards") : "shards", " into ", wanted,
                      ". Shards can never be merged again.");
}

absl::Status CheckRebalance(Invocation& invocation) {
  const bool replicas = invocation.Has("--replicas");
  const bool shards = invocation.Has("--shards");
  // A node of release 0.5 would make one change and ignore the other.
  if (replicas && shards) return absl::InvalidArgumentError("set --replicas and --shards in separate commands");
  if ((!replicas && !shards) || !invocation.Has("--watch")) return absl::OkStatus();
  return absl::InvalidArgumentError("--watch cannot repeat a change");
}

}  // namespace

static ExitCode RunRebalance(CommandCall call) {
  cluster::v1::ConfigurePlacementRequest request;
  if (call.invocation.subcommand != nullptr) request.set_paused(call.invocation.subcommand->name == "pause");
  if (call.invocation.Has("--replicas")) {
    const uint64_t replicas = call.invocation.NumberOf("--replicas", 0);
    if (replicas != 1 && replicas != 3 && replicas != 5) {
      return call.print.Error(absl::StrCat("--replicas: ", replicas, " is not 1, 3 or 5"), ExitCode::kUsage);
    }
    request.set_replication_factor(static_cast<uint32_t>(replicas));
  }
  if (call.invocation.Has("--shards")) {
    const std::string& text = call.invocation.flags.find("--shards")->second.text;
    if (IsAutoShards(text)) {
      request.set_auto_split(true);
    } else if (uint64_t shards = 0; absl::SimpleAtoi(text, &shards)) {
      request.set_shards(static_cast<uint32_t>(std::min<uint64_t>(shards, UINT32_MAX)));
    } else {
      return call.print.Error(absl::StrCat("--shards: ", Quoted(text, kMaxShownValueBytes), " is not a number or auto"),
                              ExitCode::kUsage);
    }
  }
  if (request.ByteSizeLong() == 0) return ShowPlacement(call);
  const ExitCode code = ChangePlacementSettings(call, request);
  if (code == ExitCode::kDone && request.has_shards()) {
    call.print.Note("note: a fixed number turns automatic splits off; to turn them on: troupe rebalance --shards=auto");
  }
  return code;
}

Command DefineRebalance() {
  return {.name = "rebalance",
          .run = RunRebalance,
          .check = CheckRebalance,
          .consequence = RebalanceConsequence,
          .usage = "[pause|resume] [--replicas=N] [--shards=N|auto] [--watch[=2s]]",
          .flags = {{"--replicas", "N", "set the replication factor to 1, 3 or 5", Argument::Kind::kNumber},
                    {"--shards", "N", "split into N shards and stop automatic splits; auto turns them on",
                     Argument::Kind::kText},
                    kWatchFlag},
          .subcommands = {{"pause", RunRebalance, "pause rebalancing", {}, {"--replicas"}},
                          {"resume", RunRebalance, "resume rebalancing", {}, {"--replicas"}}},
          .summary = "show placement, pause or resume rebalancing, or split shards",
          .details =
              "The cluster rebalances by itself. Without arguments, this command shows where the replicas are,\n"
              "and which moves are planned. PLANNED is the number of replicas that a node will have after all\n"
              "moves.\n\n"
              "pause holds up moves and splits until resume. Repairs and decommissions continue during a pause.\n\n"
              "--shards=N splits shards until there are N, one at a time, while the cluster serves. It also\n"
              "turns automatic splits off, even if N is the present number, and --shards=auto turns them on.\n"
              "The shards are equal in size when N is the initial number times a power of two. Shards cannot be\n"
              "merged.",
          .examples =
              "rebalance\n"
              "rebalance pause\n"
              "rebalance resume\n"
              "rebalance --replicas=5\n"
              "rebalance --shards=24\n"
              "rebalance --shards=auto"};
}

}  // namespace troupe
