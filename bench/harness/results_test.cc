#include "bench/harness/results.h"

#include <gtest/gtest.h>

#include <sstream>

namespace troupe {
namespace {

TEST(SeriesTest, IsToTheBestPeerWithTheNumberOfThreadsThatIsBestForIt) {
  Series nanos{.runs = {40, 50, 90}};
  nanos.peers["erlang"] = {{1, {700, 800, 900}}, {2, {400, 500, 3000}}};
  nanos.peers["caf"] = {{1, {600, 1, 600}}};
  nanos.peers["pekko"] = {{2, {501}}};
  EXPECT_EQ(nanos.PeersBest("erlang").median, 500);
  EXPECT_EQ(nanos.PeersBest("caf").median, 600);
  EXPECT_EQ(nanos.BestPeer(), "erlang");
  EXPECT_EQ(nanos.Ratio(), 10);
  Series rate{.less_is_better = false, .runs = {12}};
  rate.peers["erlang"] = {{1, {2}}, {2, {3}}};
  rate.peers["caf"] = {{1, {1}}};
  EXPECT_EQ(rate.BestPeer(), "erlang");
  EXPECT_EQ(rate.Ratio(), 4);
}

TEST(SeriesTest, ANumberOfThreadsThatIsTwiceAsBadIsNotWorthMoreRuns) {
  Series nanos;
  EXPECT_TRUE(nanos.MayBeBest("actix", 1));
  nanos.peers["actix"] = {{1, {60}}};
  EXPECT_TRUE(nanos.MayBeBest("actix", 1));
  EXPECT_TRUE(nanos.MayBeBest("actix", 2));
  nanos.peers["actix"][2] = {119};
  EXPECT_TRUE(nanos.MayBeBest("actix", 2));
  nanos.peers["actix"][2] = {120};
  EXPECT_FALSE(nanos.MayBeBest("actix", 2));
  Series rate{.less_is_better = false};
  rate.peers["pekko"] = {{1, {45}}, {2, {5}}};
  EXPECT_TRUE(rate.MayBeBest("pekko", 1));
  EXPECT_FALSE(rate.MayBeBest("pekko", 2));
}

TEST(SeriesTest, WithoutPeersThereIsNoRatio) {
  const Series alone{.runs = {51}};
  EXPECT_EQ(alone.Ratio(), 0);
  EXPECT_EQ(alone.BestPeer(), "");
  EXPECT_EQ(alone.PeersBest("caf").median, 0);
}

TEST(ResultsTest, FlushReportsMediansPeersAndTheRatioOfTheMediansOnce) {
  std::ostringstream out;
  LiveReport report({.machine = "m"}, /*json=*/true, out);
  Results results(report);
  results.set_prefix("p.");
  for (const double value : {1, 8, 9, 1}) results.Record("b", value, "s");
  for (const double value : {1, 4, 2, 0}) results.Record("a", value, "s");
  results.AddPeer("b", "caf", /*threads=*/1, 7);
  results.AddPeer("b", "caf", /*threads=*/2, 6);
  results.Compare("ratio", "b", "a");
  results.Compare("no_ratio", "b", "never_measured");
  results.Flush();
  results.Flush();
  EXPECT_EQ(out.str(), R"({"name":"machine","value":"m","unit":""}
{"name":"p.b","value":4.500,"unit":"s","min":1.000,"max":9.000}
{"name":"p.b.caf","value":6.000,"unit":"s","min":6.000,"max":6.000}
{"name":"p.a","value":1.500,"unit":"s","min":0.0000,"max":4.000}
{"name":"p.ratio","value":3.000,"unit":"x","min":1.000,"max":4.500}
)");
}

}  // namespace
}  // namespace troupe
