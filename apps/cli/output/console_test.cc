#include "apps/cli/output/console.h"

#include <gtest/gtest.h>

#include <map>
#include <sstream>

namespace troupe {
namespace {

TEST(ColorTest, FollowsTheEnvironmentThenTheTerminal) {
  using Variables = std::map<std::string, std::string>;
  const auto by_default = [](const Variables& variables, bool is_terminal) {
    return ColorByDefault(
        [&](const char* name) {
          const auto found = variables.find(name);
          return found == variables.end() ? nullptr : found->second.c_str();
        },
        is_terminal);
  };
  EXPECT_TRUE(by_default({{"TERM", "xterm"}}, true));
  EXPECT_FALSE(by_default({{"TERM", "xterm"}}, false));
  EXPECT_FALSE(by_default({{"TERM", "dumb"}}, true));
  EXPECT_FALSE(by_default({{"NO_COLOR", "1"}, {"FORCE_COLOR", "1"}}, true));
  EXPECT_TRUE(by_default({{"NO_COLOR", ""}}, true));
  EXPECT_TRUE(by_default({{"FORCE_COLOR", "1"}}, false));
}

TEST(TableTest, KeysOfAnyScriptLineUp) {
  std::ostringstream out, err;
  Console console{.out = out, .err = err};
  const Settings settings;
  Printer print(console, settings, "");
  Table table({{"KEY"}, {"VALUE"}});
  for (const char* key : {"abcd", "✅", "ที่นี่", "日本", "e\u0301"}) table.Add({key, "v"});
  table.Print(print);
  EXPECT_EQ(out.str(),
            "KEY   VALUE\n"
            "abcd  v\n"
            "✅    v\n"
            "ที่นี่    v\n"
            "日本  v\n"
            "e\u0301     v\n");
}

}  // namespace
}  // namespace troupe
