#include "apps/cli/shell/man_page.h"

#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "apps/cli/commands/commands.h"
#include "apps/cli/shell/help.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

// Escapes text so that it is printed, and can be copied, as it is.
std::string Roff(std::string_view text) {
  std::string result;
  for (const absl::string_view line : absl::StrSplit(absl::StripTrailingAsciiWhitespace(Absl(text)), '\n')) {
    const std::string escaped = absl::StrReplaceAll(
        line, {{"\\", "\\e"}, {"-", "\\-"}, {"'", "\\(aq"}, {"`", "\\(ga"}, {"~", "\\(ti"}, {"^", "\\(ha"}});
    absl::StrAppend(&result, escaped.starts_with('.') ? "\\&" : "", escaped, "\n");
  }
  return result;
}

std::string RoffItem(std::string_view term, std::string_view text) {
  std::string bold = Roff(term);
  bold.pop_back();
  return absl::StrCat(".TP\n\\fB", bold, "\\fR\n", Roff(text));
}

std::string RoffVerbatim(std::string_view text) { return absl::StrCat(".EX\n", Roff(text), ".EE\n"); }

std::string RoffFlags(const std::vector<Flag>& flags) {
  std::string text;
  for (const Flag& flag : flags) {
    if (flag.hidden) continue;
    text += RoffItem(absl::StrCat(Absl(flag.short_name), flag.short_name.empty() ? "" : ", ", Absl(flag.name),
                                  flag.value.empty() ? "" : "=", Absl(flag.value)),
                     flag.summary);
  }
  return text;
}

std::string RoffCommand(const Command& command) {
  std::string summary(command.summary);
  summary[0] = absl::ascii_toupper(summary[0]);
  absl::StrAppend(&summary, ".", command.alias.empty() ? "" : absl::StrCat(" Alias: ", Absl(command.alias), "."));
  std::string text = RoffItem(UsageOf(command), summary);
  const std::string details = HelpDetails(command);
  // Details with columns are laid out by hand.
  const bool laid_out = details.find("  ") != std::string_view::npos;
  if (!details.empty()) text += ".IP\n" + (laid_out ? RoffVerbatim(details) : Roff(details));
  if (!command.flags.empty()) text += ".RS\n" + RoffFlags(command.flags) + ".RE\n";
  return text + ".IP\n" + RoffVerbatim(command.examples);
}

}  // namespace

std::string ManPage() {
  // The date is empty, so that a package's build is reproducible.
  std::string page =
      absl::StrCat(".TH TROUPE 1 \"\" \"Troupe ", kProductVersion, "\" \"User Commands\"\n.nr HY 0\n.nh\n.ad l\n");
  page += ".SH NAME\ntroupe \\- command-line client for a Troupe cluster\n.SH SYNOPSIS\n";
  for (const auto& [usage, meaning] : UsageRows()) page += RoffItem(usage, meaning);
  page += ".SH DESCRIPTION\n" +
          Roff(
              "troupe reads and writes keys, calls actors and operates a cluster through any of its nodes.\n"
              "Flags may stand before or after the command, as --flag=value or --flag value.");
  page += ".SH OPTIONS\n" + RoffFlags(StartFlags()) + RoffFlags(CommonFlags()) + ".SH COMMANDS\n";
  std::string_view group;
  for (const Command& command : Commands(NodeControl::kNone)) {
    if (std::exchange(group, command.group) != command.group) absl::StrAppend(&page, ".SS ", Absl(group), "\n");
    page += RoffCommand(command);
  }
  for (const auto& [heading, topic] : {std::pair{"VALUES", "values"},
                                       {"OUTPUT", "output"},
                                       {"COLUMNS", "columns"},
                                       {"PROMPT", "prompt"},
                                       {"\"EXIT STATUS\"", "exit-codes"}}) {
    absl::StrAppend(&page, ".SH ", heading, "\n", RoffVerbatim(*HelpTopic(topic, NodeControl::kNone)));
  }
  page += ".SH ENVIRONMENT\n";
  for (const auto& [names, meaning] : EnvironmentRows()) page += RoffItem(names, meaning);
  return page + ".SH FILES\n" +
         RoffItem("$XDG_STATE_HOME/troupe/history", "the shell's history; by default in ~/.local/state") +
         ".SH \"SEE ALSO\"\n.BR troupe\\-node (1)\n";
}

}  // namespace troupe
