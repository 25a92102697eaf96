#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/cluster/program.h"
#include "apps/cli/commands/command_call.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kNodeControlTimeout = absl::Seconds(15);

constexpr absl::Duration kMapTimeout = absl::Seconds(2);
// New leaders are there after about a second. If they are not after this, too few copies are left.
constexpr absl::Duration kPatienceForLeaders = absl::Seconds(10);
constexpr absl::Duration kNodePollInterval = absl::Milliseconds(50);

// The shards that a node leads; none, if no node can be asked.
struct Lead {
  std::set<uint32_t> shards;
  size_t of_all = 0;
};

Lead LeadOf(const std::string& node, KvApi& api) {
  Lead lead;
  const auto map = api.GetShardMap(kMapTimeout);
  if (!map.ok()) return lead;
  lead.of_all = map->shards.size();
  for (const KvApi::ShardView& shard : map->shards) {
    if (shard.serving && shard.leader == node) lead.shards.insert(shard.id);
  }
  return lead;
}

// Waits until the shards that `node` led have other leaders, and says how long that took.
void TellOfNewLeaders(const Lead& lead, const std::string& node, CommandCall call) {
  if (lead.of_all == 0) return;
  const std::string name = Harmless(node);
  if (lead.shards.empty()) return call.print.Note(absl::StrCat(name, " led none of the ", lead.of_all, " shards"));
  const std::string which = absl::StrCat(Counted(lead.shards.size(), "shard", "shards"), " that ", name, " led");
  const absl::Time killed = absl::Now();
  while (absl::Now() < killed + kPatienceForLeaders) {
    const auto map = call.api.GetShardMap(kMapTimeout);
    const auto led = [&](const KvApi::ShardView& shard) {
      return !lead.shards.contains(shard.id) || (shard.serving && shard.leader != node);
    };
    if (map.ok() && std::all_of(map->shards.begin(), map->shards.end(), led)) {
      const double seconds = absl::ToDoubleSeconds(absl::Now() - killed);
      return call.print.Note(absl::StrFormat("%s: other nodes lead after %.1f s", which, seconds));
    }
    absl::SleepFor(kNodePollInterval);
  }
  call.print.Note(absl::StrCat(which, ": still without a leader, see: status"));
}

// Returns the program's error output as the rest of a line that begins with "error: ".
std::string_view Reason(std::string_view err) {
  constexpr std::string_view kError = "error: ";
  if (err.substr(0, kError.size()) == kError) err.remove_prefix(kError.size());
  while (!err.empty() && err.back() == '\n') err.remove_suffix(1);
  return err;
}

}  // namespace

// The commands kill and start. The program of --node-control does the work, for at most 15 s, and its output is passed
// on. Ctrl-C does not end the program. After a kill, tells when other nodes lead the shards of the killed one.
static ExitCode RunNodeControl(CommandCall call) {
  const std::string verb(call.invocation.command->name);
  const std::string& node = call.invocation.arguments[0].text;
  const std::string& program = call.invocation.settings.node_control;
  const Lead led = verb == "kill" ? LeadOf(node, call.api) : Lead();
  const absl::StatusOr<ProgramResult> result = RunProgram({program, verb, node}, kNodeControlTimeout);
  if (!result.ok()) {
    const bool late = absl::IsDeadlineExceeded(result.status());
    const absl::string_view why = result.status().message();
    return call.print.Error(Escaped({why.data(), why.size()}), late ? ExitCode::kUnavailable : ExitCode::kUsage);
  }
  // Ctrl-C does not reach the program. It has done its work, so what it says is shown.
  call.print.console().interrupted = false;
  call.print.Bytes(result->out);
  const std::string_view words = Reason(result->err);
  if (result->exit_code == 0) {
    if (!words.empty()) call.print.Note(words);
    TellOfNewLeaders(led, node, call);
    return ExitCode::kDone;
  }
  const std::string silent =
      absl::StrCat(Escaped(program), " ", verb, " ", Escaped(node), " ended with ", result->exit_code);
  return call.print.Error(words.empty() ? silent : words, ExitCode::kRefused);
}

Command DefineKill() {
  return {.name = "kill",
          .run = RunNodeControl,
          .arguments = {kNodeArgument},
          .summary = "kill a node without a graceful shutdown",
          .details = "Acknowledged writes survive. Use start to restart the node.",
          .examples = "kill n2",
          .traceable = false};
}

Command DefineStart() {
  return {.name = "start",
          .run = RunNodeControl,
          .arguments = {kNodeArgument},
          .summary = "restart a killed node",
          .details = "Returns when the node is serving.",
          .examples = "start n2",
          .traceable = false};
}

}  // namespace troupe
