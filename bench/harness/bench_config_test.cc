#include "bench/harness/bench_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace troupe {
namespace {

using testing::HasSubstr;

std::string ErrorOf(const std::vector<std::string>& args) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig(args);
  EXPECT_EQ(config.status().code(), absl::StatusCode::kInvalidArgument);
  return std::string(config.status().message());
}

TEST(BenchConfigTest, HasDefaultsForAllButTheBenchmark) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"kv"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_FALSE(config->json);
  EXPECT_EQ(config->seconds, absl::Seconds(2));
  EXPECT_EQ(config->runs, 5);
  EXPECT_EQ(config->endpoint, "");
}

TEST(BenchConfigTest, TakesValuesWithAndWithoutEqualsSign) {
  absl::StatusOr<BenchConfig> config =
      ParseBenchConfig({"--json", "kv", "--seconds=0.5", "--runs", "3", "--endpoint=[::1]:7101"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_TRUE(config->json);
  EXPECT_EQ(config->seconds, absl::Milliseconds(500));
  EXPECT_EQ(config->runs, 3);
  EXPECT_EQ(config->endpoint, "[::1]:7101");
}

TEST(BenchConfigTest, TakesCredentialsOnlyForARunningNode) {
  const auto config =
      ParseBenchConfig({"kv", "--endpoint=n1:7101", "--tls-ca=a", "--tls-cert=b", "--tls-key", "c", "--token-file=d"});
  ASSERT_TRUE(config.ok()) << config.status();
  const Credentials& files = config->credentials;
  EXPECT_EQ(files.tls_ca + files.tls_cert + files.tls_key + files.token_file, "abcd");
  EXPECT_EQ(ErrorOf({"production", "--tls-ca=a"}), "--tls-ca: belongs to kv with --endpoint");
  EXPECT_EQ(ErrorOf({"kv", "--endpoint=n1:7101", "--token-file="}), "--token-file=: must be the path of a file");
}

TEST(BenchConfigTest, NamesWhatItDoesNotKnow) {
  EXPECT_EQ(ErrorOf({}), "which benchmark? there is: kv raft actors remote scale production virtual etcd load");
  EXPECT_EQ(ErrorOf({"disk"}),
            "no such benchmark: \"disk\"; there is: kv raft actors remote scale production virtual etcd load");
  EXPECT_EQ(ErrorOf({"kv", "--second=1"}), "no such flag: \"--second\"; nearest: --seconds");
  EXPECT_EQ(ErrorOf({"kv", "--down=3"}), "--down: belongs to --nodes=3");
  EXPECT_THAT(ErrorOf({"kv", "--round-trip=40"}), HasSubstr("--round-trip: belongs to --nodes=3"));
  EXPECT_EQ(ErrorOf({"kv", "kv"}), "one benchmark at a time: \"kv\"");
  EXPECT_EQ(ErrorOf({"raft", "--endpoint=[::1]:7101"}),
            "--endpoint: belongs to kv; raft measures the core in this process");
}

TEST(BenchConfigTest, QuickAndPeersBelongToActors) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"actors", "--quick", "--peers=.troupe/peers"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_TRUE(config->quick);
  EXPECT_EQ(config->peers, ".troupe/peers");
  EXPECT_EQ(ErrorOf({"kv", "--quick"}), "--quick: belongs to actors, remote, scale, production, virtual and etcd");
  EXPECT_EQ(ErrorOf({"raft", "--peers=x"}), "--peers: belongs to actors, remote and virtual");
  EXPECT_THAT(ErrorOf({"actors", "--peers=it's"}), HasSubstr("must be a directory without a quote"));
}

TEST(BenchConfigTest, RemoteTakesQuickOnlyAndPeers) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"remote", "--quick", "--only=tell", "--peers=x"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->suite, BenchSuite::kRemote);
  EXPECT_EQ(ErrorOf({"remote", "--endpoint=[::1]:7101"}), "--endpoint: belongs to kv; remote starts its own nodes");
  EXPECT_THAT(ErrorOf({"remote", "--watched"}), HasSubstr("--watched: belongs to actors"));
}

TEST(BenchConfigTest, ScaleRunsOnceByDefault) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"scale", "--quick", "--only=swim"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->suite, BenchSuite::kScale);
  EXPECT_EQ(config->runs, 1);
  EXPECT_EQ(ParseBenchConfig({"--runs=5", "scale"})->runs, 5);
  EXPECT_EQ(ErrorOf({"scale", "--peers=x"}), "--peers: belongs to actors, remote and virtual");
}

TEST(BenchConfigTest, EtcdBelongsToTheClusterBenchmark) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"kv", "--nodes=3", "--etcd", "/opt/my etcd"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->etcd, "/opt/my etcd");
  EXPECT_EQ(ErrorOf({"kv", "--etcd=x"}), "--etcd: belongs to etcd, and to --nodes=3");
  EXPECT_EQ(ParseBenchConfig({"etcd", "--etcd=x", "--only=put"})->suite, BenchSuite::kEtcd);
  EXPECT_THAT(ErrorOf({"kv", "--nodes=3", "--etcd=x", "--down=5"}), HasSubstr("compare with no other store"));
  EXPECT_THAT(ErrorOf({"kv", "--nodes=3", "--etcd="}), HasSubstr("must be the path of an etcd"));
}

TEST(BenchConfigTest, TakesAnotherNodeOnlyWhereNodesAreStarted) {
  EXPECT_EQ(ParseBenchConfig({"kv"})->troupe_node, "troupe-node");
  EXPECT_EQ(ParseBenchConfig({"production", "--troupe-node=/bin/true"})->troupe_node, "/bin/true");
  for (const std::string flag : {"--troupe-node=", "--troupe-node=/bin", "--troupe-node=/no/such/node"}) {
    EXPECT_EQ(ErrorOf({"kv", flag}), flag + ": must be the path of a troupe-node program");
  }
  EXPECT_THAT(ErrorOf({"actors", "--troupe-node=/bin/true"}), HasSubstr("--troupe-node: belongs to kv"));
  EXPECT_THAT(ErrorOf({"kv", "--endpoint=n1:7101", "--troupe-node=/bin/true"}), HasSubstr("without --endpoint"));
}

TEST(BenchConfigTest, ShardsKeysAndABaselineBelongToTheClusterBenchmark) {
  const auto config = ParseBenchConfig({"kv", "--nodes=3", "--shards=12", "--keys=500", "--baseline-node=/bin/true"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->shards, 12);
  EXPECT_EQ(config->keys, 500);
  EXPECT_EQ(config->baseline_node, "/bin/true");
  EXPECT_EQ(ErrorOf({"kv", "--shards=12"}), "--shards: belongs to --nodes=3");
  EXPECT_THAT(ErrorOf({"kv", "--nodes=3", "--shards=0"}), HasSubstr("from 1 to 1024"));
  EXPECT_EQ(ErrorOf({"kv", "--nodes=3", "--baseline-node=/bin/true", "--etcd=x"}),
            "--baseline-node: cannot be combined with --etcd");
}

TEST(BenchConfigTest, ScaleTakesKeysAndABaseline) {
  EXPECT_TRUE(ParseBenchConfig({"scale", "--keys=500", "--baseline-node=/bin/true"}).ok());
  EXPECT_EQ(ErrorOf({"production", "--keys=500"}), "--keys: belongs to --nodes=3, and to scale");
  EXPECT_EQ(ErrorOf({"scale", "--shards=12"}), "--shards: belongs to --nodes=3");
}

TEST(BenchConfigTest, AQuickClusterBenchmarkRunsOnce) {
  const absl::StatusOr<BenchConfig> config = ParseBenchConfig({"kv", "--nodes=3", "--quick"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->runs, 1);
}

TEST(BenchConfigTest, OnlyChoosesFiguresByWholePartsOfTheirNames) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig({"actors", "--only=ping_pong,actors.ask.us.w1"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_TRUE(config->Wants("actors.ping_pong.ns"));
  EXPECT_TRUE(config->Wants("actors.ask.us"));
  EXPECT_FALSE(config->Wants("actors.ping_pong_across.ns"));
  EXPECT_FALSE(config->Wants("actors.ask_outside.us"));
  EXPECT_TRUE(BenchConfig().Wants("actors.ring.ns"));
  EXPECT_EQ(ErrorOf({"kv", "--only=x"}), "--only: belongs to actors, remote, scale, production, virtual and etcd");
  EXPECT_THAT(ErrorOf({"actors", "--only=,"}), HasSubstr("must be names of figures"));
}

TEST(BenchConfigTest, SaysWhatAValueMustBe) {
  for (const char* seconds : {"--seconds=0", "--seconds=nan", "--seconds=-1", "--seconds=2s", "--seconds="}) {
    EXPECT_THAT(ErrorOf({"kv", seconds}), HasSubstr("must be a number from 0.05 to 3600"));
  }
  for (const char* runs : {"--runs=0", "--runs=1.5", "--runs=1001", "--runs=99999999999"}) {
    EXPECT_THAT(ErrorOf({"kv", runs}), HasSubstr("must be a whole number from 1 to 1000"));
  }
  for (const char* endpoint : {"--endpoint=", "--endpoint=host", "--endpoint=:1", "--endpoint=host:70000"}) {
    EXPECT_THAT(ErrorOf({"kv", endpoint}), HasSubstr("must be HOST:PORT"));
  }
  EXPECT_EQ(ErrorOf({"kv", "--runs"}), "--runs needs a value");
  EXPECT_EQ(ErrorOf({"kv", "--json=yes"}), "--json takes no value");
}

TEST(BenchConfigTest, VirtualTakesQuickOnlyAndPeers) {
  const absl::StatusOr<BenchConfig> config = ParseBenchConfig({"virtual", "--quick", "--only=ask", "--peers=x"});
  ASSERT_TRUE(config.ok()) << config.status();
  EXPECT_EQ(config->suite, BenchSuite::kVirtual);
  EXPECT_EQ(config->runs, 1);
  EXPECT_THAT(ErrorOf({"--json", "load"}), HasSubstr("load must come before its flags"));
}

}  // namespace
}  // namespace troupe
