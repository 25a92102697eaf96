// The main function of a module's test program (module_tests.bzl). Started under the name NAME_test, the program runs
// only the cases of NAME_test.cc. Under any other name, it runs all.
#include <filesystem>
#include <iostream>
#include <map>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace {

// Restores the user's filter once the cases are selected. GoogleTest prints the filter, and ours names hundreds.
class FilterRestorer : public testing::EmptyTestEventListener {
  void OnTestProgramStart(const testing::UnitTest&) override { GTEST_FLAG_SET(filter, filter_); }

  const std::string filter_ = GTEST_FLAG_GET(filter);
};

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  const std::string program = std::filesystem::path(argv[0]).filename();

  std::map<std::string, std::string> sources;  // by case
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      const auto [entry, is_new] =
          sources.emplace(std::string(suite.name()) + "." + test.name(), std::filesystem::path(test.file()).stem());
      if (!is_new) {
        // A filter could not tell them apart, so neither would run.
        std::cerr << entry->first << " is defined in " << entry->second << ".cc and in " << test.file() << "\n";
        return 1;
      }
    }
  }

  if (program.ends_with("_test")) {
    // The user's filter stays, and its negative part grows. A case from a header belongs to no source, and always runs.
    std::string filter = GTEST_FLAG_GET(filter);
    if (filter.find('-') == std::string::npos) filter += '-';
    bool has_cases = false;
    for (const auto& [name, source] : sources) {
      has_cases |= source == program;
      if (source.ends_with("_test") && source != program) filter += ":" + name;
    }
    if (!has_cases) {
      std::cerr << "no case of this program comes from " << program << ".cc\n";
      return 1;
    }
    testing::UnitTest::GetInstance()->listeners().Append(new FilterRestorer);
    GTEST_FLAG_SET(filter, filter);
  }
  return RUN_ALL_TESTS();
}
