// etcd keyspaces while their shard splits. Their writes have no request IDs, yet each must succeed exactly once.
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/etcd/admin/keyspace_admin.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "tests/sim/splits/split_load.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

namespace pb = etcdserverpb;

constexpr Duration kTimeout = absl::Seconds(20);
constexpr char kKeyspace[] = "default";

// Expects one event in each revision.
class RevisionFollower final : public ClientSink {
 public:
  explicit RevisionFollower(ActorCluster& cluster) : cluster_(cluster) {}

  void Send(std::string_view bytes) override {
    pb::WatchResponse response;
    ASSERT_TRUE(response.ParseFromString(std::string(bytes)));
    for (const auto& event : response.events()) EXPECT_EQ(event.kv().mod_revision(), ++revision);
  }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { cluster_.After(absl::ZeroDuration(), std::move(then)); }
  void Finish(const absl::Status&) override {}

  int64_t revision = 1;

 private:
  ActorCluster& cluster_;
};

class SplitKeyspacesTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    cluster_.shards = 1;
    cluster_.max_log_bytes = 64 << 20;
    ASSERT_TRUE(cluster_.StartThree());
  }

  etcd::EtcdService& service() { return cluster_.node("n2")->etcd(); }

  ActorCluster cluster_{GetParam()};
  SplitLoad load_{cluster_};
};

INSTANTIATE_TEST_SUITE_P(Seeds, SplitKeyspacesTest, ::testing::ValuesIn(SeedsToRun(1)));

TEST_P(SplitKeyspacesTest, WritesLeasesListingsAndAWatchGoOn) {
  pb::LeaseGrantRequest grant;
  grant.set_ttl(2);
  Pending<pb::LeaseGrantResponse> granted;
  service().LeaseGrant(kKeyspace, grant, kTimeout, ActorCluster::Into(granted));
  pb::LeaseKeepAliveRequest renewal;
  renewal.set_id(cluster_.Await(granted).value().id());
  load_.AddClient<pb::LeaseKeepAliveResponse>(
      [&](TroupeNode& node, int, auto done) {
        node.etcd().LeaseKeepAlive(kKeyspace, renewal, kTimeout, std::move(done));
      },
      [](int, const auto& renewed) { EXPECT_EQ(renewed.ttl(), 2); });
  load_.AddClient<keyspace::v1::ListKeyspacesResponse>(
      [](TroupeNode& node, int, auto done) {
        etcd::KeyspaceAdmin(node.kv().router()).List({}, kTimeout, std::move(done));
      },
      [](int, const auto& listed) { EXPECT_EQ(listed.keyspaces_size(), 1); });
  int64_t revision = 1;
  for (int client = 0; client < 5; ++client) {
    pb::PutRequest put;
    put.set_key(absl::StrCat("k", client));
    put.set_prev_kv(client > 1);
    load_.AddClient<pb::PutResponse>(
        [put](TroupeNode& node, int, auto done) { node.etcd().Put(kKeyspace, put, kTimeout, std::move(done)); },
        [put, &revision](int number, const auto& response) {
          EXPECT_EQ(response.prev_kv().version(), put.prev_kv() ? number - 1 : 0);
          ++revision;
        });
  }
  const auto follower = std::make_shared<RevisionFollower>(cluster_);
  const auto stream = service().Watch(kKeyspace, /*require_leader=*/true, follower);
  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key("k");
  watch.mutable_create_request()->set_range_end("l");
  watch.mutable_create_request()->set_start_revision(2);
  stream->Receive(watch);
  load_.SplitTo(4);
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(follower->revision, revision);
}

TEST_P(SplitKeyspacesTest, AChildFinishesAndAnswersAStagedDeletion) {
  constexpr int kKeys = 1500;
  for (const char* node : {"n1", "n2", "n3"})
    cluster_.node(node)->etcd().host().set_options({.limits = {.commit_bytes = 2000}});
  pb::PutRequest put;
  Pending<pb::PutResponse> written;
  for (int i = 0; i < kKeys; ++i) {
    put.set_key(absl::StrCat("k", i));
    service().Put(kKeyspace, put, kTimeout, ActorCluster::Into(written));
    if (i % 100 == 99) cluster_.Await(written).value();
  }
  pb::DeleteRangeRequest all;
  all.set_key("k");
  all.set_range_end("l");
  cluster_.SetRoundTrip(absl::Milliseconds(10));
  Pending<pb::DeleteRangeResponse> deletion;
  service().DeleteRange(kKeyspace, all, kTimeout, ActorCluster::Into(deletion));
  cluster_.RequestShards(2);
  ASSERT_TRUE(cluster_.Eventually([&] { return cluster_.splits() == 1; }));
  ASSERT_FALSE(deletion->has_value()) << (*deletion)->status();
  const pb::DeleteRangeResponse response = cluster_.Await(deletion).value();
  EXPECT_EQ(response.deleted(), kKeys);
  EXPECT_EQ(response.header().revision(), kKeys + 2);
}

}  // namespace
}  // namespace troupe::sim
