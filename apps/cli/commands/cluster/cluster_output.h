// Output that status and the listings of members, shards and actors share.
#ifndef TROUPE_APPS_CLI_COMMANDS_CLUSTER_CLUSTER_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_CLUSTER_CLUSTER_OUTPUT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/command_call.h"
#include "support/text.h"

namespace troupe {

inline std::string OrDash(const std::string& text) { return text.empty() ? "-" : Harmless(text); }

inline std::string SizeOrDash(uint64_t bytes) { return bytes == 0 ? "-" : SizeText(bytes); }

// Adds a row for people, or prints the same cells with tabs between them for programs.
inline void AddRow(CommandCall call, Table& table, std::vector<std::string> row,
                   Table::Tone tone = Table::Tone::kPlain) {
  if (call.print.format() == Format::kTable) {
    table.Add(std::move(row), tone);
  } else {
    call.print.Line(absl::StrJoin(row, "\t"));
  }
}

inline std::string Tolerance(uint64_t nodes_may_fail, uint64_t copies, std::string_view of) {
  return absl::StrCat(Counted(nodes_may_fail, "node", "nodes"), " may fail: ", Counted(copies, "replica", "replicas"),
                      " of ", Absl(of));
}

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_CLUSTER_CLUSTER_OUTPUT_H_
