// Tests the spellings of values, the limits on config files, and the warnings about settings.
#include <sys/stat.h>

#include <fstream>
#include <map>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/config/config_limits.h"
#include "server/config/config_warnings.h"
#include "server/config/setting_values.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::string Repeat(const std::string& text, int times) {
  std::string repeated;
  for (int i = 0; i < times; ++i) repeated += text;
  return repeated;
}

TEST(SettingValuesTest, SizesHaveDecimalOrBinaryUnits) {
  const std::map<std::string, uint64_t> sizes = {
      {"10GB", 10'000'000'000}, {"10G", 10'000'000'000}, {"10gb", 10'000'000'000},  {"10Gi", 10ULL << 30},
      {"10 GiB", 10ULL << 30},  {"10gib", 10ULL << 30},  {"1.5GiB", 1536ULL << 20}, {"8.2MB", 8'200'000},
      {"1.1Ki", 1126},          {"4096B", 4096},         {"010KiB", 10240},         {"16777215TiB", 16777215ULL << 40}};
  for (const auto& [text, bytes] : sizes) EXPECT_EQ(ParseSize(text), bytes) << text;
}

TEST(SettingValuesTest, AmbiguousOrOutOfRangeSizesAreRejected) {
  for (const char* text : {"1,5GiB", "1.2.3G", "1 0G", "1e3M", ".G", "5000iB", "1Gbit", "-1G", "999B", "16777216TiB"}) {
    EXPECT_EQ(ParseSize(text), std::nullopt) << text;
  }
}

TEST(SettingValuesTest, NormalizingKeepsTheMeaning) {
  EXPECT_EQ(NormalizeValue("stop-timeout", "1 min 30 S"), "1m30s");
  EXPECT_EQ(NormalizeValue("stop-timeout", "1500 ms"), "1500ms");
  EXPECT_EQ(NormalizeValue("stop-timeout", "1 5s"), "1 5s");
  EXPECT_EQ(NormalizeValue("listen", " Host:1\r"), "Host:1");
  EXPECT_EQ(NormalizeValue("data-dir", " Data "), " Data ");
  EXPECT_EQ(NormalizeValue("join", " "), " ");
}

TEST(ConfigLimitsTest, TheSizeLimitIsExact) {
  const std::string path = testing::TempDir() + "/large.toml";
  std::ofstream(path) << std::string(kMaxConfigBytes, '#');
  EXPECT_EQ(ReadConfigFile(path, kConfigReadTimeout).value_or("").size(), kMaxConfigBytes);
  std::ofstream(path, std::ios::app) << '#';
  EXPECT_TRUE(absl::IsInvalidArgument(ReadConfigFile(path, kConfigReadTimeout).status()));
}

TEST(ConfigLimitsTest, AFifoWithoutAWriterTimesOutInsteadOfReadingAsEmpty) {
  const std::string path = testing::TempDir() + "/fifo";
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  EXPECT_TRUE(absl::IsDeadlineExceeded(ReadConfigFile(path, absl::Milliseconds(10)).status()));
}

TEST(ConfigLimitsTest, TheDepthLimitIsExact) {
  EXPECT_EQ(FindTooDeepLine(Repeat("a.", kMaxConfigDepth - 1) + "a = 1.5"), std::nullopt);
  EXPECT_EQ(FindTooDeepLine(Repeat("a.", kMaxConfigDepth) + "a = 1.5"), 1);
  EXPECT_EQ(FindTooDeepLine("a = " + Repeat("[\n", 99)), kMaxConfigDepth + 1);
  EXPECT_EQ(FindTooDeepLine("a = [" + Repeat("[1.5],", 99) + "]"), std::nullopt);
}

TEST(ConfigLimitsTest, StringsAndCommentsNeitherAddDepthNorHideIt) {
  for (std::string line : {R"(a = "\"@")", R"(a = "@\\")", R"(a = '@\')", R"(a = """"@"""")", "a = '''@''''",
                           "a = '' # it's @", "a = '#@'"}) {
    line.replace(line.find('@'), 1, Repeat(".[{", 99));
    EXPECT_EQ(FindTooDeepLine(line), std::nullopt) << line;
    EXPECT_EQ(FindTooDeepLine(line + "\n" + Repeat("'=' . ", 99)), 2) << line;
  }
}

TEST(ConfigWarningsTest, OnlyNearMissesOfVariablesAreReported) {
  const char* environment[] = {"TROUPE_DATADIR=d",  "TROUPE_JOIN=a:1", "TROUPE_CONFIG=c", "TROUPE_ENDPOINT=a:1",
                               "TROUPE_TIMEOUT=1s", "TROUPE_PORT=1",   "JOINS=1",         nullptr};
  EXPECT_THAT(ConfigWarnings({}, environment), ElementsAre("TROUPE_DATADIR is ignored; nearest: TROUPE_DATA_DIR"));
}

TEST(ConfigWarningsTest, AnUnknownTlsVariableIsReportedButNotTheTokensOfTheCli) {
  const char* environment[] = {"TROUPE_TOKEN=secret", "TROUPE_TOKEN_FILE=f", "TROUPE_TLS_KEY=k",
                               "TROUPE_TLS_KEY_FILE=secret", nullptr};
  EXPECT_THAT(ConfigWarnings({}, environment), ElementsAre("TROUPE_TLS_KEY_FILE is ignored; see --help=security"));
}

TEST(ConfigWarningsTest, APathThatAShellWouldHaveChangedIsReported) {
  const char* environment[] = {nullptr};
  for (const char* path : {"~/data", "/srv/${NAME}", "data\r", "data ", "\"data\"", "C:\temp"}) {
    EXPECT_THAT(ConfigWarnings({.config = {.data_dir = path}}, environment),
                ElementsAre(HasSubstr("is used literally")))
        << path;
  }
  EXPECT_THAT(ConfigWarnings({.config = {.data_dir = "/srv/Zoë's data"}}, environment), IsEmpty());
}

}  // namespace
}  // namespace troupe
