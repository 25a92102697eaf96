#include "bench/load/load_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace troupe {
namespace {

using testing::HasSubstr;

std::string LoadErrorOf(const std::vector<std::string>& args) {
  const absl::Status status = bench::ParseLoadConfig(args).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << args.front();
  return std::string(status.message());
}

TEST(LoadConfigTest, ProfilesSetTheNumberOfActors) {
  EXPECT_EQ(bench::ParseLoadConfig({})->actors, 1000);
  EXPECT_EQ(bench::ParseLoadConfig({"--profile=medium"})->actors, 10'000);
  EXPECT_EQ(bench::ParseLoadConfig({"--profile=large"})->actors, 100'000);
  EXPECT_EQ(bench::ParseLoadConfig({"--profile", "massive"})->actors, 1'000'000);
}

TEST(LoadConfigTest, TakesAnyNumberOfActorsAndAMemoryBudget) {
  const auto config = bench::ParseLoadConfig({"--actors=7", "--memory", "256MiB"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->actors, 7);
  EXPECT_EQ(config->profile, "custom");
  EXPECT_EQ(config->memory, "256MiB");
  for (const std::string flag : {"--actors=0", "--actors=-1", "--actors=1k", "--actors=10000001"}) {
    EXPECT_EQ(LoadErrorOf({flag}), flag + ": must be a whole number from 1 to 10000000");
  }
  for (const std::string flag : {"--memory=", "--memory=512", "--memory=256MB", "--memory=much"}) {
    EXPECT_EQ(LoadErrorOf({flag}), flag + ": must be a size of at least 256MiB with a unit, such as 1GiB");
  }
}

TEST(LoadConfigTest, NonDurableActorsNeedTemporaryNodes) {
  EXPECT_TRUE(bench::ParseLoadConfig({})->durable);
  EXPECT_FALSE(bench::ParseLoadConfig({"--durable=false"})->durable);
  EXPECT_EQ(LoadErrorOf({"--durable=maybe"}), "--durable=maybe: must be true or false");
  EXPECT_THAT(LoadErrorOf({"--durable=false", "--endpoint=127.0.0.1:7101"}), HasSubstr("temporary nodes"));
}

TEST(LoadConfigTest, ADurationHasAUnitOrIsSeconds) {
  EXPECT_EQ(bench::ParseLoadConfig({"--duration=2m"})->plan.duration, absl::Minutes(2));
  EXPECT_EQ(bench::ParseLoadConfig({"--duration=1.5"})->plan.duration, absl::Milliseconds(1500));
}

TEST(LoadConfigTest, AnOpenLoopHasAllWorkersByDefault) {
  EXPECT_EQ(bench::ParseLoadConfig({})->plan.workers, 64);
  EXPECT_EQ(bench::ParseLoadConfig({"--rate=10"})->plan.workers, 1000);
  EXPECT_EQ(bench::ParseLoadConfig({"--workers=64", "--rate=10"})->plan.workers, 64);
}

TEST(LoadConfigTest, SaysWhatAValueMustBe) {
  for (const std::string flag : {"--profile=huge", "--mode=", "--nodes=0", "--nodes=17", "--endpoint=host",
                                 "--duration=0", "--duration=inf", "--duration=soon", "--workers=0", "--workers=1001",
                                 "--sendpct=-1", "--sendpct=101", "--rate=0", "--rate=nan", "--html="}) {
    EXPECT_THAT(LoadErrorOf({flag}), testing::StartsWith(flag + ": must be "));
  }
  EXPECT_EQ(LoadErrorOf({"--worker=1"}), "no such flag: \"--worker\"; nearest: --workers");
  EXPECT_EQ(LoadErrorOf({"--rate"}), "--rate needs a value");
  EXPECT_EQ(LoadErrorOf({"--json=a.json"}), "--json takes no value");
  EXPECT_THAT(LoadErrorOf({"small"}), HasSubstr("load takes only flags"));
}

TEST(LoadConfigTest, RejectsFlagsThatContradictEachOther) {
  EXPECT_THAT(LoadErrorOf({"--nodes=3", "--endpoint=n1:7101"}), HasSubstr("give only one"));
  EXPECT_THAT(LoadErrorOf({"--nodes=1", "--mode=forward"}), HasSubstr("needs --nodes=2 or more"));
  EXPECT_THAT(LoadErrorOf({"--actors=5", "--profile=small"}), HasSubstr("give only one"));
  EXPECT_THAT(LoadErrorOf({"--memory=1GiB", "--endpoint=n1:7101"}), HasSubstr("applies to temporary nodes"));
  EXPECT_EQ(LoadErrorOf({"--token-file=t"}), "--token-file: needs --endpoint");
}

}  // namespace
}  // namespace troupe
