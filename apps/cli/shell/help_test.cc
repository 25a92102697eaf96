#include "apps/cli/shell/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "apps/cli/shell/arguments.h"
#include "apps/cli/shell/man_page.h"

namespace troupe {
namespace {

std::vector<std::string> LinesOf(const std::string& text) { return absl::StrSplit(text, '\n'); }

TEST(HelpTest, OverviewListsEveryCommandWithItsSummary) {
  for (const NodeControl control : {NodeControl::kNone, NodeControl::kGiven}) {
    const std::vector<std::string> lines = LinesOf(HelpOverview(control));
    for (const Command& command : Commands(control)) {
      const std::string name(command.name), summary(command.summary);
      EXPECT_NE(summary, "") << name;
      EXPECT_THAT(lines, testing::Contains(testing::AllOf(testing::StartsWith("  " + name + " "),
                                                          testing::EndsWith("  " + summary))));
      EXPECT_EQ(std::count(lines.begin(), lines.end(), command.group), 1) << command.group;
    }
  }
}

TEST(HelpTest, OverviewListsEveryGlobalFlagWithItsSummary) {
  const std::vector<std::string> lines = LinesOf(HelpOverview(NodeControl::kGiven));
  for (const std::vector<Flag>* flags : {&StartFlags(), &CommonFlags()}) {
    for (const Flag& flag : *flags) {
      EXPECT_THAT(lines, testing::Contains(testing::AllOf(testing::HasSubstr(std::string(flag.name)),
                                                          testing::HasSubstr(std::string(flag.short_name)),
                                                          testing::EndsWith(std::string(flag.summary)))));
    }
  }
}

TEST(HelpTest, ManPageListsEveryCommandAndFlagAndEscapesRoff) {
  const std::string page = ManPage();
  const auto term = [](std::string_view name) { return absl::StrReplaceAll(std::string(name), {{"-", "\\-"}}); };
  for (const Command& command : Commands(NodeControl::kNone)) {
    EXPECT_THAT(page, testing::HasSubstr(".TP\n\\fB" + term(command.name)));
    for (const Flag& flag : command.flags) EXPECT_THAT(page, testing::HasSubstr(".TP\n\\fB" + term(flag.name)));
  }
  EXPECT_THAT(page, testing::HasSubstr("\\fB\\-\\-tls\\-ca=FILE\\fR"));
  EXPECT_THAT(page, testing::HasSubstr(R"(\en \et \er)"));
  EXPECT_THAT(page, testing::HasSubstr(R"(\(aq{"n":5}\(aq)"));
  EXPECT_THAT(page, testing::Not(testing::HasSubstr("node\\-control")));
}

TEST(HelpTest, EveryExampleParsesAndEverySubcommandHasOne) {
  Settings settings;
  settings.node_control = "program";
  for (const Command& command : Commands(settings.control())) {
    std::set<const Subcommand*> shown;
    for (const std::string& line : LinesOf(std::string(command.examples))) {
      // A redirection at the end is for the user's shell.
      const size_t unquoted = line.rfind('\'') + 1;
      const std::string words = line.substr(0, std::min(line.find(" >", unquoted), line.find(" <", unquoted)));
      const auto invocation =
          ParseArguments(Tokenize(words, Semicolon::kIsText).value().at(0), settings, Source::kShell);
      ASSERT_TRUE(invocation.ok()) << line << ": " << invocation.status();
      shown.insert(invocation->subcommand);
    }
    for (const Subcommand& each : command.subcommands) {
      EXPECT_TRUE(shown.contains(&each)) << command.name << " " << each.name;
    }
  }
}

TEST(HelpTest, ASubcommandShowsOnlyItsOwnExamples) {
  EXPECT_THAT(*HelpTopic("actor", NodeControl::kNone, {{"delete"}}),
              testing::HasSubstr("\nExamples\n  actor delete counter:a\n\n"));
}

TEST(HelpTest, LinesFitIn100Columns) {
  std::string all = HelpOverview(NodeControl::kGiven);
  for (const std::string& topic : HelpTopics(NodeControl::kGiven)) all += *HelpTopic(topic, NodeControl::kGiven);
  for (const std::string& line : LinesOf(all)) EXPECT_LE(line.size(), 100u) << line;
}

}  // namespace
}  // namespace troupe
