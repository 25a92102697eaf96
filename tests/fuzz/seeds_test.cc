// Keeps the fuzz targets working between runs of the gate. This needs no libFuzzer.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "absl/strings/escaping.h"
#include "tests/fuzz/cluster_run.h"
#include "tests/fuzz/targets.h"

namespace troupe::fuzz {
namespace {

using ::testing::IsSupersetOf;

std::set<std::string> KindsOn(Lane lane) {
  std::set<std::string> kinds;
  for (const SampleFrame& sample : SampleFrames(lane)) kinds.insert(sample.kind);
  return kinds;
}

TEST(FuzzSeedsTest, EveryTargetAcceptsItsSeeds) {
  for (const Target& target : AllTargets()) {
    const std::vector<std::string> seeds = target.seeds();
    EXPECT_FALSE(seeds.empty()) << target.name;
    EXPECT_FALSE(target.run("")) << target.name;
    for (const std::string& seed : seeds) EXPECT_TRUE(target.run(seed)) << target.name << " " << absl::CEscape(seed);
  }
}

TEST(FuzzSeedsTest, TheRecordedRunUsesEveryProtocol) {
  EXPECT_THAT(KindsOn(Lane::kControl), IsSupersetOf({"join_request", "join_answer", "ping", "ack", "gossip_only"}));
  EXPECT_THAT(KindsOn(Lane::kBulk), IsSupersetOf({"first request", "first chunk", "later request", "later chunk"}));
  const std::set<std::string> kinds = KindsOn(Lane::kActors);
  EXPECT_THAT(kinds, IsSupersetOf({"registry_digest", "registry_deltas", "error for gateway.Ask"}));
  for (const std::string message :
       {"kv.ReadKey", "kv.WriteKeys", "kv.ScanShard", "kv.ScanShards", "kv.GetShardState", "kv.MarkContent",
        "kv.GetContent", "kv.ReadBucketPart", "kv.GetStorageStats", "kv.GetOwnProblems", "kv.CheckFiles", "kv.TakeMap",
        "kv.DescribeNode", "kv.ReadEvents", "actor.ListActorsHere", "gateway.Lookup", "gateway.Ask", "gateway.Tell",
        "troupe.internal.v1.Deliver"}) {
    EXPECT_THAT(kinds, IsSupersetOf({message, "answer to " + message}));
  }
}

}  // namespace
}  // namespace troupe::fuzz
