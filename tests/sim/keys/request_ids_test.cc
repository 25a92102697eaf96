// Writes that share a request ID: a retry takes effect once, and another write is refused.
#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "kvstore/keyspace/cluster_version.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {
namespace {

class RequestIdUpgradeTest : public testing::Test {
 protected:
  RequestIdUpgradeTest() { cluster_.founding_format = kFingerprintVersion - 1; }

  // The counter's new value, or the error's code.
  std::string Increment(uint64_t sequence, uint64_t nonce) {
    kv::v1::IncrementRequest request;
    request.set_key("n");
    request.set_by(1);
    request.mutable_request_id()->set_client(EncodeClientId({1, 1}));
    request.mutable_request_id()->set_sequence(sequence);
    request.mutable_request_id()->set_first_unacked(1);
    request.mutable_request_id()->set_nonce(nonce);
    Pending<kv::v1::IncrementResponse> pending;
    cluster_.AnyNode().kv().Increment(request, ActorCluster::kTimeout, ActorCluster::Into(pending));
    const auto response = cluster_.Await(pending);
    return response.ok() ? std::to_string(response->value()) : absl::StatusCodeToString(response.status().code());
  }

  bool Finalize() {
    Pending<cluster::v1::Upgrade> upgrade;
    cluster_.AnyNode().placement_service().FinalizeUpgrade({}, ActorCluster::kTimeout, ActorCluster::Into(upgrade));
    return cluster_.Await(upgrade).ok();
  }

  ActorCluster cluster_{1};
};

TEST_F(RequestIdUpgradeTest, ARetryTakesEffectOnceAcrossTheFinalizingAndARestart) {
  ASSERT_TRUE(cluster_.StartThree());
  EXPECT_EQ(Increment(/*sequence=*/1, /*nonce=*/11), "1");
  EXPECT_EQ(Increment(1, 99), "1") << "release 0.7 could not read a fingerprint, so none is stored yet";
  ASSERT_TRUE(cluster_.Eventually([&] { return Finalize(); }));
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(Increment(1, 11), "1");
  EXPECT_EQ(Increment(2, 22), "2");
  EXPECT_EQ(Increment(2, 99), "ALREADY_EXISTS");

  for (const char* node : {"n1", "n2", "n3"}) cluster_.Kill(node);
  for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
  ASSERT_TRUE(cluster_.Eventually([&] { return cluster_.ReadyNodes().size() == 3; }));
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_EQ(Increment(1, 11), "1");
  EXPECT_EQ(Increment(2, 22), "2");
  EXPECT_EQ(Increment(2, 99), "ALREADY_EXISTS");
  EXPECT_EQ(Increment(3, 33), "3");
}

}  // namespace
}  // namespace troupe::sim
