// upgrade: prints the cluster version and what each node supports, or finalizes an upgrade.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "clients/cpp/auth_api.h"
#include "kvstore/auth/policy.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string UpgradeAdvice(const cluster::v1::Upgrade& upgrade) {
  if (upgrade.cluster_version() >= upgrade.newest_version()) return "nothing to finalize";
  if (CanFinalize(upgrade)) return "ready to finalize, which rules out a rollback: troupe upgrade finalize";
  return absl::StrCat("in progress; to finalize it, every node must be running and support version ",
                      upgrade.newest_version());
}

// The actors of `role` that it may call, but will no longer be allowed to inspect.
std::vector<std::string> GrantsLosingInspect(const auth::v1::Permissions& role) {
  const Permissions kept{.admin = role.admin(), .inspect = {role.inspect().begin(), role.inspect().end()}};
  std::vector<std::string> lost;
  for (const std::string& grant : role.call()) {
    if (!(IsGrantOfName(grant) ? kept.CanInspect(grant) : kept.CanInspectAll(PrefixOfGrant(grant))))
      lost.push_back(grant);
  }
  return lost;
}

// For each role that finalizing takes --inspect from, a line with the command that lets it keep that permission.
std::vector<std::string> RolesLosingInspect(CommandCall call, const cluster::v1::Upgrade& upgrade) {
  if (call.auth == nullptr || upgrade.cluster_version() >= kExactGrantsVersion) return {};
  const auto roles = call.auth->ListRoles(call.invocation.settings.timeout);
  if (!roles.ok()) {
    return {absl::StrCat("those with --call will lose --inspect, but cannot be listed: ",
                         Harmless(std::string(roles.status().message())))};
  }
  std::vector<std::string> lines;
  for (const auth::v1::Role& role : roles->roles()) {
    const std::vector<std::string> lost = GrantsLosingInspect(role.permissions());
    if (lost.empty()) continue;
    const std::string name = Escaped(role.name());
    std::string line = absl::StrCat(name, " will lose --inspect; to keep it: troupe auth role grant ", name);
    for (const std::string& grant : lost) absl::StrAppend(&line, " --inspect=", AsWord(grant));
    lines.push_back(std::move(line));
  }
  return lines;
}

ExitCode ShowUpgrade(CommandCall call) {
  const auto upgrade = call.placement.GetUpgrade(call.invocation.settings.timeout);
  if (!upgrade.ok()) return call.print.Failed(upgrade.status(), Effect::kReads);
  const std::vector<std::string> roles = RolesLosingInspect(call, *upgrade);
  if (call.print.format() == Format::kJson) {
    for (const std::string& role : roles) call.print.Note("note: roles: " + role);
    return PrintProtoJson(call.print, *upgrade);
  }
  PrintLabeled(call.print, "Version", absl::StrCat("cluster version ", upgrade->cluster_version()));
  PrintLabeled(call.print, "Upgrade", UpgradeAdvice(*upgrade));
  for (const std::string& role : roles) PrintLabeled(call.print, "Roles", role);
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
  const bool affects_roles = upgrade.ok() && !RolesLosingInspect(call, *upgrade).empty();
  return absl::StrCat("This permanently raises the cluster version", versions,
                      ". No node can be rolled back to an older release afterwards.",
                      affects_roles ? " The roles that `troupe upgrade` lists lose the permission --inspect." : "");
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
