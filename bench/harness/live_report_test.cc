#include "bench/harness/live_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

namespace troupe {
namespace {

using testing::EndsWith;
using testing::HasSubstr;

TEST(LiveReportTest, JsonIsWrittenAsEachResultIsAdded) {
  std::ostringstream out;
  LiveReport report({.machine = "m"}, /*json=*/true, out);
  report.Describe("; compared with etcd 3.7.0");
  report.Add(Ratio{"first", 2});
  EXPECT_EQ(out.str(), R"({"name":"machine","value":"m; compared with etcd 3.7.0","unit":""}
{"name":"first","value":2.000,"unit":"x"}
)");
  report.Add(Figure{"second", SpreadOf({3}), "s"});
  EXPECT_EQ(out.str(), ToJsonLines(report.report()));
}

TEST(LiveReportTest, FinishAddsTheTotalsAndRepeatsNothing) {
  std::ostringstream out;
  LiveReport report({.machine = "m"}, /*json=*/true, out);
  report.Add(CaseReport{"case", {RunFigures{.ops_per_s = 5}}});
  report.AddErrors(2);
  report.Finish(/*complete=*/true);
  EXPECT_EQ(out.str(), ToJsonLines(report.report()));
  EXPECT_THAT(out.str(), EndsWith("{\"name\":\"errors\",\"value\":2,\"unit\":\"1\"}\n"));
}

TEST(LiveReportTest, ATableIsWrittenAtTheEnd) {
  std::ostringstream out;
  LiveReport report({.machine = "m"}, /*json=*/false, out);
  report.Add(Ratio{"first", 2});
  EXPECT_EQ(out.str(), "");
  report.Finish(/*complete=*/true);
  EXPECT_THAT(out.str(), HasSubstr("first  2.00\n"));
}

TEST(LiveReportTest, AnIncompleteReportDoesNotLookComplete) {
  for (const bool json : {false, true}) {
    std::ostringstream out;
    LiveReport report({.machine = "m"}, json, out);
    report.Add(CaseReport{"measured", {RunFigures{.ops_per_s = 5}}});
    report.Finish(/*complete=*/false);
    EXPECT_THAT(out.str(), HasSubstr("measured"));
    EXPECT_EQ(out.str().find(json ? "errors" : "incomplete") == std::string::npos, json) << out.str();
  }
}

TEST(LiveReportTest, WithoutResultsNothingIsWritten) {
  for (const bool json : {false, true}) {
    std::ostringstream out;
    LiveReport({.machine = "m"}, json, out).Finish(/*complete=*/false);
    EXPECT_EQ(out.str(), "");
  }
}

}  // namespace
}  // namespace troupe
