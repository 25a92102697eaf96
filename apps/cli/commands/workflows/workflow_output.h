// Prints what the command workflow has read.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_

#include <optional>
#include <string>

#include "absl/time/time.h"
#include "apps/cli/output/console.h"
#include "support/text.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

// An object that begins with the members "type" and "id" of the run TYPE:ID.
JsonObject RunJson(const std::string& actor);
// As in "NOT_FOUND: the card has expired (CardDeclined)". It is not escaped.
std::string RunErrorText(const actor::v1::Run::Error& error);
// As in "running".
std::string RunStatusName(actor::v1::Run::Status status);
std::optional<actor::v1::Run::Status> RunStatusNamed(const std::string& name);
bool RunHasFinished(const actor::v1::Run& run);

// `found` answers a request with `attempts`.
void PrintRunDescription(Printer& print, const actor::v1::GetRunResponse& found, absl::Time now);

// In the table format PrintRunItem adds a row to the table, and in the others it prints a line.
Table RunTable();
void PrintRunItem(Printer& print, Table& table, const actor::v1::Run& run);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_
