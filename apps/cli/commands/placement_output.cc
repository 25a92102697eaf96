#include "apps/cli/commands/placement_output.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "proto/json_mapping.h"
#include "support/text.h"

namespace troupe {

std::string BalanceText(const KvApi::ClusterStatus& status) {
  std::string text = status.balanced ? "balanced" : "not balanced";
  if (status.rebalancing_paused) text += ", rebalancing paused";
  if (!status.split.empty())
    absl::StrAppend(&text, ", splitting: ", status.shards, " of ", status.wanted_shards, " shards");
  if (status.moves_active + status.moves_planned > 0) {
    absl::StrAppend(&text, ", ", Counted(status.moves_active, "move", "moves"), " running, ",
                    Grouped(status.moves_planned), " planned");
  }
  if (status.under_replicated_shards > 0) {
    absl::StrAppend(&text, ", ", Counted(status.under_replicated_shards, "shard", "shards"), " under-replicated");
  }
  return absl::StrCat(text, ", replication factor ", status.replication_factor);
}

std::string BalanceText(const cluster::v1::Placement& placement) {
  KvApi::ClusterStatus status;
  status.balanced = placement.balanced();
  status.rebalancing_paused = placement.paused();
  status.shards = placement.shards();
  status.wanted_shards = placement.wanted_shards();
  status.split = placement.split().description();
  for (const cluster::v1::ReplicaMove& move : placement.moves()) {
    ++(move.active() ? status.moves_active : status.moves_planned);
  }
  status.under_replicated_shards = static_cast<uint32_t>(placement.under_replicated_shards_size());
  status.replication_factor = placement.replication_factor();
  return BalanceText(status);
}

std::string SpaceWaitClause(const cluster::v1::Placement& placement) {
  if (placement.space_waits().empty()) return "";
  const int others = placement.space_waits_size() - 1;
  return absl::StrCat("; ", placement.space_waits(0).description(),
                      others == 0 ? "" : absl::StrCat(" (and ", Grouped(others), " more)"));
}

std::string PlacementStateText(cluster::v1::NodePlacementState state) {
  const std::string& name = cluster::v1::NodePlacementState_Name(state);
  return name.empty() ? "unknown" : absl::AsciiStrToLower(absl::StripPrefix(name, "NODE_PLACEMENT_STATE_"));
}

std::string MovedShardText(const cluster::v1::ReplicaMove& move) {
  constexpr uint32_t kMapGroup = 65535;
  return move.shard() == kMapGroup ? "map" : absl::StrCat(move.shard());
}

bool CanFinalize(const cluster::v1::Upgrade& upgrade) {
  return upgrade.cluster_version() < upgrade.newest_version() &&
         std::all_of(upgrade.nodes().begin(), upgrade.nodes().end(),
                     [&](const auto& node) { return node.supported_version() >= upgrade.newest_version(); });
}

void PrintLabeled(Printer& print, std::string_view label, std::string_view text) {
  print.Line(print.format() == Format::kTable
                 ? absl::StrCat(print.Heading(absl::StrFormat("%-9s", Absl(label))), "  ", Absl(text))
                 : absl::StrCat(Absl(label), "\t", Absl(text)));
}

void AddLabeledRow(Printer& print, Table& table, std::string_view label, std::vector<std::string> row,
                   Table::Tone tone) {
  for (std::string& cell : row) cell = cell.empty() ? "-" : Harmless(cell);
  if (print.format() == Format::kTable) {
    table.Add(std::move(row), tone);
  } else {
    PrintLabeled(print, label, absl::StrJoin(row, "\t"));
  }
}

ExitCode PrintProtoJson(Printer& print, const google::protobuf::Message& message) {
  const absl::StatusOr<std::string> json = MessageAsJson(message);
  if (!json.ok()) return print.Error(std::string(json.status().message()), ExitCode::kRefused);
  print.Line(HarmlessJson(*json));
  return ExitCode::kDone;
}

ExitCode ChangeFailed(Printer& print, const absl::Status& status) {
  // Effect::kWrites would advise reading a key.
  const ExitCode code = print.Failed(status, Effect::kReads);
  if (OutcomeUnknown(status)) print.Note("  the change may still take effect; the command is safe to repeat");
  return code;
}

}  // namespace troupe
