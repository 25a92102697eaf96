#ifndef TROUPE_APPS_CLI_COMMANDS_TRACE_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_TRACE_OUTPUT_H_

#include <string>

#include "apps/cli/output/console.h"
#include "troupe/tracing/v1/tracing.pb.h"

namespace troupe {

// Prints the spans as a tree. Siblings keep their order, and a span whose parent is missing becomes a root.
void PrintTrace(Printer& print, const std::string& id, const tracing::v1::GetTraceResponse& trace);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_TRACE_OUTPUT_H_
