#include "apps/cli/output/console.h"

#include <gtest/gtest.h>

#include <map>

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

}  // namespace
}  // namespace troupe
