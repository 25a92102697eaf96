// rebalance: prints the placement and its plan, or changes the settings of rebalancing and the number of shards.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "apps/cli/commands/cluster/cluster_output.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr int kMaxMovesInTable = 10;
constexpr int kMaxSpaceWaitsInTable = 5;

std::string MoveReasonText(cluster::v1::MoveReason reason) {
  const std::string& name = cluster::v1::MoveReason_Name(reason);
  if (name.empty()) return "unknown";
  return absl::StrReplaceAll(absl::AsciiStrToLower(absl::StripPrefix(name, "MOVE_REASON_")), {{"_", "-"}});
}

void PrintSpaceWaits(Printer& print, const cluster::v1::Placement& placement) {
  int waits = 0;
  const int limit = print.format() == Format::kTable ? kMaxSpaceWaitsInTable : placement.space_waits_size();
  for (const cluster::v1::SpaceWait& wait : placement.space_waits()) {
    // The line about the split has said this already.
    const bool reported = wait.work() == cluster::v1::SpaceWait::SPLIT &&
                          placement.split().state() == cluster::v1::ShardSplit::WAITING_FOR_DISK;
    if (!reported && ++waits <= limit) PrintLabeled(print, "Waiting", Harmless(wait.description()));
  }
  if (waits > limit) {
    PrintLabeled(print, "Waiting",
                 absl::StrCat("and ", Grouped(waits - limit), " more; -o plain or -o json lists all"));
  }
}

std::string SpareText(const cluster::v1::NodePlacement& node) {
  if (!node.has_spare_bytes()) return "-";
  const auto bytes = static_cast<uint64_t>(node.spare_bytes());
  return node.spare_bytes() < 0 ? "-" + SizeText(0 - bytes) : SizeText(bytes);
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
  PrintSpaceWaits(print, placement);
  if (placement.unpaced_catch_up()) {
    PrintLabeled(print, "Pacing", "off, so a replica may never catch up under heavy writes");
  }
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
  Table table({{"NODE"},
               {"ZONE"},
               {"STATE"},
               {"REPLICAS", true},
               {"PLANNED", true},
               {"LEADERS", true},
               {"DATA", true},
               {"SPARE", true}});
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
    // Scripts expect the remarks in the seventh column of the plain format, so only the table has sizes.
    if (print.format() == Format::kTable) {
      row.insert(row.end(), {SizeOrDash(node.data_bytes()), SpareText(node)});
      if (node.reserved_bytes() > 0) remarks.push_back(SizeText(node.reserved_bytes()) + " reserved");
    }
    if (!remarks.empty()) row.push_back(absl::StrJoin(remarks, ", "));
    AddLabeledRow(print, table, "Node", std::move(row), node.alive() ? Table::Tone::kPlain : Table::Tone::kAlarm);
  }
  table.Print(print);
}

void PrintMoves(Printer& print, const cluster::v1::Placement& placement) {
  const int all = placement.moves_size();
  const int shown = print.format() == Format::kTable ? std::min(all, kMaxMovesInTable) : all;
  if (all > 0 && print.format() == Format::kTable) print.Line("");
  Table table({{"SHARD", true}, {"FROM"}, {"TO"}, {"REASON"}, {"STATE"}, {"SIZE", true}});
  for (int i = 0; i < shown; ++i) {
    const cluster::v1::ReplicaMove& move = placement.moves(i);
    std::vector<std::string> row = {MovedShardText(move), move.from(), move.to(), MoveReasonText(move.reason()),
                                    move.active() ? "running" : "planned"};
    if (print.format() == Format::kTable) row.push_back(SizeOrDash(move.size_bytes()));
    AddLabeledRow(print, table, "Move", std::move(row));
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

// The shard whose split the request withdraws, if it succeeds. Afterwards, the split may be gone already.
std::optional<uint32_t> SplitToWithdraw(CommandCall call, const cluster::v1::ConfigurePlacementRequest& request) {
  if (!request.has_shards()) return std::nullopt;
  const auto placement = call.placement.GetPlacement(call.invocation.settings.timeout);
  if (!placement.ok() || placement->shards() != request.shards() || !placement->has_split()) return std::nullopt;
  if (placement->split().state() == cluster::v1::ShardSplit::PLANNED) return std::nullopt;
  return placement->split().shard();
}

ExitCode ChangePlacementSettings(CommandCall call, const cluster::v1::ConfigurePlacementRequest& request) {
  const std::optional<uint32_t> withdrawn = SplitToWithdraw(call, request);
  const absl::Status status = call.placement.ConfigurePlacement(request, call.invocation.settings.timeout);
  if (!status.ok()) return ChangeFailed(call.print, status);
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true);
    if (request.has_paused()) json.Bool("paused", request.paused());
    if (request.has_replication_factor()) json.Number("replication_factor", request.replication_factor());
    if (request.has_shards()) json.Number("wanted_shards", request.shards());
    if (request.has_auto_split()) json.Bool("auto_split", true);
    if (request.has_pace_catch_up()) json.Bool("pacing", request.pace_catch_up());
    if (withdrawn.has_value()) json.Number("withdrawing_shard", *withdrawn);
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
  if (withdrawn.has_value()) {
    call.print.Note(absl::StrCat("note: the split of shard ", *withdrawn,
                                 " is being withdrawn; if the shard is sealed already, the split finishes instead"));
  }
  if (request.has_pace_catch_up()) {
    call.print.Ok(request.pace_catch_up() ? "pacing is on: large writes slow down while a replica catches up"
                                          : "pacing is off, so a replica may never catch up under heavy writes");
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
  // Each change can be refused by itself, so a command makes only one.
  if (replicas && shards) return absl::InvalidArgumentError("set --replicas and --shards in separate commands");
  const bool pacing = invocation.Has("--pacing");
  if (pacing && (replicas || shards)) return absl::InvalidArgumentError("set --pacing in a command of its own");
  if ((!replicas && !shards && !pacing) || !invocation.Has("--watch")) return absl::OkStatus();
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
  if (call.invocation.Has("--pacing")) {
    const std::string& text = call.invocation.flags.find("--pacing")->second.text;
    request.set_pace_catch_up(absl::EqualsIgnoreCase(text, "on"));
    if (!request.pace_catch_up() && !absl::EqualsIgnoreCase(text, "off")) {
      return call.print.Error(absl::StrCat("--pacing: ", Quoted(text, kMaxShownValueBytes), " is not on or off"),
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
          .usage = "[pause|resume] [--replicas=N] [--shards=N|auto] [--pacing=on|off] [--watch[=2s]]",
          .flags = {{"--replicas", "N", "set the replication factor to 1, 3 or 5", Argument::Kind::kNumber},
                    {"--shards", "N", "split into N shards and stop automatic splits; auto turns them on",
                     Argument::Kind::kText},
                    {"--pacing", "on|off", "whether large writes slow down while a replica catches up",
                     Argument::Kind::kText},
                    kWatchFlag},
          .subcommands = {{"pause", RunRebalance, "pause rebalancing", {}, {"--replicas"}},
                          {"resume", RunRebalance, "resume rebalancing", {}, {"--replicas"}}},
          .summary = "show placement, pause or resume rebalancing, or split shards",
          .details =
              "The cluster rebalances by itself. Without arguments, this command shows where the replicas are,\n"
              "and which moves are planned. PLANNED is the number of replicas that a node will have after all\n"
              "moves. DATA is the disk space of its replicas, and SPARE is what it can still write before it\n"
              "reaches its --disk-reserve. The plain format leaves out sizes. A line that begins with Waiting\n"
              "names work that waits for disk space.\n\n"
              "pause holds up moves and splits until resume. Repairs and decommissions continue during a pause.\n\n"
              "--shards=N splits shards until there are N, one at a time, while the cluster serves. It also\n"
              "turns automatic splits off, even if N is the present number, and --shards=auto turns them on.\n"
              "The shards are equal in size when N is the initial number times a power of two. Shards cannot be\n"
              "merged. If N is the present number, a running split is withdrawn, unless it has sealed its shard\n"
              "for the handover.\n\n"
              "Pacing slows a shard's large writes while one of its replicas catches up. With --pacing=off,\n"
              "writes keep their speed, but the replica may stay behind for as long as the load lasts.",
          .examples =
              "rebalance\n"
              "rebalance pause\n"
              "rebalance resume\n"
              "rebalance --replicas=5\n"
              "rebalance --shards=24\n"
              "rebalance --shards=auto\n"
              "rebalance --pacing=off"};
}

}  // namespace troupe
