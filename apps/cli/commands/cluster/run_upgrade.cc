// upgrade: prints the cluster version and what each node supports, or finalizes an upgrade.
#include <string>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string UpgradeAdvice(const cluster::v1::Upgrade& upgrade) {
  if (upgrade.cluster_version() >= upgrade.newest_version()) return "nothing to finalize";
  if (CanFinalize(upgrade)) return "ready to finalize, which rules out a rollback: troupe upgrade finalize";
  return absl::StrCat("in progress; to finalize it, every node must be running and support version ",
                      upgrade.newest_version());
}

ExitCode ShowUpgrade(CommandCall call) {
  const auto upgrade = call.placement.GetUpgrade(call.invocation.settings.timeout);
  if (!upgrade.ok()) return call.print.Failed(upgrade.status(), Effect::kReads);
  if (call.print.format() == Format::kJson) return PrintProtoJson(call.print, *upgrade);
  PrintLabeled(call.print, "Version", absl::StrCat("cluster version ", upgrade->cluster_version()));
  PrintLabeled(call.print, "Upgrade", UpgradeAdvice(*upgrade));
  if (call.print.format() == Format::kTable) call.print.Line("");
  Table table({{"NODE"}, {"SUPPORTS", true}, {"FORMAT", true}});
  const auto number = [](uint32_t value) { return value == 0 ? "" : absl::StrCat(value); };
  for (const cluster::v1::Upgrade::Node& node : upgrade->nodes()) {
    std::vector<std::string> row = {node.name(), number(node.supported_version()), number(node.directory_format())};
    const bool behind = node.supported_version() < upgrade->newest_version();
    if (behind) row.emplace_back(node.supported_version() == 0 ? "down or not upgraded" : "not upgraded");
    AddLabeledRow(call.print, table, "Node", std::move(row), behind ? Table::Tone::kWarning : Table::Tone::kPlain);
  }
  table.Print(call.print);
  return ExitCode::kDone;
}

std::string FinalizeConsequence(CommandCall call) {
  const auto upgrade = call.placement.GetUpgrade(call.invocation.settings.timeout);
  if (upgrade.ok() && upgrade->cluster_version() >= upgrade->newest_version()) return "";
  const std::string versions =
      upgrade.ok() ? absl::StrCat(" from ", upgrade->cluster_version(), " to ", upgrade->newest_version()) : "";
  return absl::StrCat("This permanently raises the cluster version", versions,
                      ". No node can be rolled back to an older release afterwards.");
}

ExitCode FinalizeUpgrade(CommandCall call) {
  const auto upgrade = call.placement.FinalizeUpgrade(call.invocation.settings.timeout);
  if (!upgrade.ok()) return ChangeFailed(call.print, upgrade.status());
  if (call.print.format() == Format::kJson) return PrintProtoJson(call.print, *upgrade);
  call.print.Ok(absl::StrCat("the cluster version is ", upgrade->cluster_version(),
                             "; a rollback to an older release is no longer possible"));
  return ExitCode::kDone;
}

}  // namespace

Command DefineUpgrade() {
  return {.name = "upgrade",
          .run = ShowUpgrade,
          .usage = "[finalize]",
          .subcommands = {{.name = "finalize",
                           .run = FinalizeUpgrade,
                           .summary = "raise the cluster version, which rules out a rollback",
                           .consequence = FinalizeConsequence}},
          .summary = "show the cluster version, or finalize a rolling upgrade",
          .details =
              "SUPPORTS is the newest cluster version that a node can run, and FORMAT is that of its data\n"
              "directory. Once every node runs the new release, finalize raises the cluster version and enables\n"
              "the new features. A rollback is impossible afterwards. The command is safe to repeat.",
          .examples = "upgrade\nupgrade finalize"};
}

}  // namespace troupe
