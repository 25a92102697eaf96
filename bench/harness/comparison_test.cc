#include "bench/harness/comparison.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(ComparisonTest, IsToTheBestPeerWithTheNumberOfThreadsThatIsBestForIt) {
  Comparison nanos{.ours = {40, 50, 90}};
  nanos.peers["erlang"] = {{1, {700, 800, 900}}, {2, {400, 500, 3000}}};
  nanos.peers["caf"] = {{1, {600, 1, 600}}};
  nanos.peers["pekko"] = {{2, {501}}};
  EXPECT_EQ(nanos.PeersBest("erlang").median, 500);
  EXPECT_EQ(nanos.PeersBest("caf").median, 600);
  EXPECT_EQ(nanos.BestPeer(), "erlang");
  EXPECT_EQ(nanos.Ratio(), 10);
  Comparison rate{.less_is_better = false, .ours = {12}};
  rate.peers["erlang"] = {{1, {2}}, {2, {3}}};
  rate.peers["caf"] = {{1, {1}}};
  EXPECT_EQ(rate.BestPeer(), "erlang");
  EXPECT_EQ(rate.Ratio(), 4);
}

TEST(ComparisonTest, ANumberOfThreadsThatIsTwiceAsBadIsNotWorthMoreRuns) {
  Comparison nanos;
  EXPECT_TRUE(nanos.MayBeBest("actix", 1));
  nanos.peers["actix"] = {{1, {60}}};
  EXPECT_TRUE(nanos.MayBeBest("actix", 1));
  EXPECT_TRUE(nanos.MayBeBest("actix", 2));
  nanos.peers["actix"][2] = {119};
  EXPECT_TRUE(nanos.MayBeBest("actix", 2));
  nanos.peers["actix"][2] = {120};
  EXPECT_FALSE(nanos.MayBeBest("actix", 2));
  Comparison rate{.less_is_better = false};
  rate.peers["pekko"] = {{1, {45}}, {2, {5}}};
  EXPECT_TRUE(rate.MayBeBest("pekko", 1));
  EXPECT_FALSE(rate.MayBeBest("pekko", 2));
}

TEST(ComparisonTest, WithoutPeersThereIsNoRatio) {
  const Comparison alone{.must = 50, .must_ratio = 7, .ours = {51}};
  EXPECT_EQ(alone.Ratio(), 0);
  EXPECT_EQ(alone.BestPeer(), "");
  EXPECT_EQ(alone.PeersBest("caf").median, 0);
  EXPECT_FALSE(alone.holds());
}

TEST(ComparisonTest, AFigureHoldsByItselfOrByItsRatio) {
  Comparison nanos{.must = 50, .must_ratio = 7, .ours = {60}};
  nanos.peers["caf"] = {{1, {419}}};
  EXPECT_FALSE(nanos.holds());
  nanos.peers["caf"] = {{1, {420}}};
  EXPECT_TRUE(nanos.holds());
  nanos.ours = {50};
  nanos.peers.clear();
  EXPECT_TRUE(nanos.holds());
  // The figure for memory has no required ratio that could make up for it.
  Comparison bytes{.must = 300, .ours = {301}};
  bytes.peers["caf"] = {{1, {3000}}};
  EXPECT_FALSE(bytes.holds());
  const Comparison rate{.less_is_better = false, .must = 5, .ours = {5}};
  EXPECT_TRUE(rate.holds());
}

TEST(ComparisonTest, MoreWorkersMayNotMakeAFigureMuchWorse) {
  Comparison nanos{.must = 50, .most_of_one_worker = 1.15, .ours = {46}, .one_worker = {40}};
  EXPECT_DOUBLE_EQ(nanos.OfOneWorker(), 1.15);
  EXPECT_TRUE(nanos.holds());
  nanos.ours = {47};
  EXPECT_FALSE(nanos.holds());
  nanos.one_worker.clear();
  EXPECT_TRUE(nanos.holds());
  Comparison rate{.less_is_better = false, .must = 5, .most_of_one_worker = 1.25, .ours = {8}, .one_worker = {10}};
  EXPECT_TRUE(rate.holds());
  rate.ours = {7};
  EXPECT_FALSE(rate.holds());
}

}  // namespace
}  // namespace troupe
