// Prints what the command workflow has read.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "apps/cli/commands/workflows/workflow_run.h"
#include "apps/cli/commands/workflows/workflow_waits.h"
#include "apps/cli/output/console.h"
#include "support/text.h"

namespace troupe {

// An object that begins with the members "type" and "id" of the run TYPE:ID.
JsonObject RunJson(const std::string& actor);
// As in "NOT_FOUND: no such card". It is not escaped.
std::string RunErrorText(const WorkflowRun::Error& error);

void PrintRunDescription(Printer& print, const WorkflowRun& run, const std::vector<RunWait>& waits,
                         uint32_t dead_letters, absl::Time now);

// In the table format PrintRunItem adds a row to the table, and in the others it prints a line.
Table RunTable();
void PrintRunItem(Printer& print, Table& table, const WorkflowRun& run);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_OUTPUT_H_
