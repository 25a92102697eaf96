// Output that the commands on placement and upgrades share.
#ifndef TROUPE_APPS_CLI_COMMANDS_PLACEMENT_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_PLACEMENT_OUTPUT_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/output/console.h"
#include "clients/cpp/kv_api.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// As in "not balanced, 2 moves running, 14 planned, replication factor 3".
std::string BalanceText(const KvApi::ClusterStatus& status);
std::string BalanceText(const cluster::v1::Placement& placement);
// A semicolon and the first work that waits for disk space, to append to a line of progress. Empty if none waits.
std::string SpaceWaitClause(const cluster::v1::Placement& placement);

// "active", "draining" and so on; "unknown" if the server is newer than this program.
std::string PlacementStateText(cluster::v1::NodePlacementState state);
// The shard's number, or "map" for the map group.
std::string MovedShardText(const cluster::v1::ReplicaMove& move);

// Whether the cluster version can rise, because every node supports the newest one.
bool CanFinalize(const cluster::v1::Upgrade& upgrade);

// Prints a label and its text, aligned for people or with a tab for programs.
void PrintLabeled(Printer& print, std::string_view label, std::string_view text);
// Adds a row to the table, or in plain format prints it behind `label`, which tells the rows of several tables apart.
void AddLabeledRow(Printer& print, Table& table, std::string_view label, std::vector<std::string> row,
                   Table::Tone tone = Table::Tone::kPlain);
// Prints one line of JSON with all fields of the message, under their names in the .proto file.
ExitCode PrintProtoJson(Printer& print, const google::protobuf::Message& message);
// Reports the failure of a change to the cluster map, and returns its exit code.
ExitCode ChangeFailed(Printer& print, const absl::Status& status);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_PLACEMENT_OUTPUT_H_
