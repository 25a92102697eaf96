// PlacementClient, and the calls of Client that depend on the cluster version, against scripted nodes.
#include "clients/cpp/placement_client.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "absl/strings/str_cat.h"
#include "clients/cpp/client.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"
#include "troupe/cluster/v1/placement.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

namespace pb = cluster::v1;
using grpc::ServerContext;
using testing::HasSubstr;

constexpr absl::Duration kTimeout = absl::Seconds(30);

// Version 0 stands for release 0.2, which has no PlacementService.
class ScriptedNode {
 public:
  explicit ScriptedNode(uint32_t initial_version) : version(initial_version) {
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(&cluster_).RegisterService(&kv_);
    if (initial_version != 0) builder.RegisterService(&placement_);
    server_ = builder.BuildAndStart();
  }
  ~ScriptedNode() {
    thaw_.set_value();
    Stop();
  }

  void Stop() { server_->Shutdown(std::chrono::system_clock::now()); }
  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }
  // What GetPlacement returns, to tell the nodes apart.
  uint64_t epoch() const { return static_cast<uint64_t>(port_); }

  std::atomic<uint32_t> version;
  std::atomic<bool> frozen = false;
  std::atomic<bool> foreign = false;  // whether it belongs to another cluster
  std::atomic<const ScriptedNode*> peer = nullptr;
  std::atomic<int> status_calls = 0;
  std::atomic<int> increments = 0;

 private:
  grpc::Status Answer() const {
    if (frozen) thawed_.wait();
    return grpc::Status::OK;
  }

  struct Cluster final : pb::ClusterService::Service {
    explicit Cluster(ScriptedNode& owner) : node(owner) {}
    grpc::Status GetStatus(ServerContext*, const pb::GetStatusRequest*, pb::GetStatusResponse* status) override {
      ++node.status_calls;
      status->set_cluster_version(node.version);
      return node.Answer();
    }
    ScriptedNode& node;
  };

  struct Placement final : pb::PlacementService::Service {
    explicit Placement(ScriptedNode& owner) : node(owner) {}
    grpc::Status GetPlacement(ServerContext*, const pb::GetPlacementRequest*, pb::Placement* placement) override {
      placement->set_epoch(node.epoch());
      return node.Answer();
    }
    grpc::Status DecommissionNode(ServerContext*, const pb::DecommissionNodeRequest* request,
                                  pb::DecommissionNodeResponse* response) override {
      response->set_node_id("id of " + request->name());
      return node.Answer();
    }
    grpc::Status DrainNode(ServerContext*, const pb::DrainNodeRequest* request, pb::DrainNodeResponse*) override {
      return {grpc::StatusCode::NOT_FOUND, "no node " + request->name()};
    }
    ScriptedNode& node;
  };

  // Answers an increment with its TTL as the value.
  struct Kv final : kv::v1::KvService::Service {
    explicit Kv(ScriptedNode& owner) : node(owner) {}
    grpc::Status Session(ServerContext*,
                         grpc::ServerReaderWriter<kv::v1::SessionResponse, kv::v1::SessionRequest>* stream) override {
      for (kv::v1::SessionRequest request; stream->Read(&request);) {
        kv::v1::SessionResponse response;
        response.mutable_routes()->mutable_sender()->set_node_id(node.foreign ? "foreign" : node.endpoint());
        if (const ScriptedNode* other = node.peer) {
          response.mutable_routes()->add_nodes(other->endpoint());
          response.mutable_routes()->add_identities()->set_node_id(other->endpoint());
        }
        for (const auto& call : request.calls()) {
          ++node.increments;
          auto& answer = *response.add_answers();
          answer.set_id(call.id());
          answer.mutable_increment()->set_value(static_cast<int64_t>(call.increment().ttl_ms()));
        }
        stream->Write(response);
      }
      return grpc::Status::OK;
    }
    ScriptedNode& node;
  };

  std::promise<void> thaw_;
  const std::shared_future<void> thawed_ = thaw_.get_future();
  Cluster cluster_{*this};
  Placement placement_{*this};
  Kv kv_{*this};
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

TEST(PlacementClientTest, SkipsNodesThatAreDownOrTooOld) {
  ScriptedNode down(6), old(0), current(6);
  down.Stop();
  PlacementClient client({down.endpoint(), old.endpoint(), current.endpoint()}, {.ordered_endpoints = true});
  EXPECT_EQ(client.GetPlacement(kTimeout).value().epoch(), current.epoch());
}

TEST(PlacementClientTest, ExplainsThatANodeIsTooOld) {
  ScriptedNode old(0);
  const absl::Status status = PlacementClient({old.endpoint()}).GetUpgrade(kTimeout).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kUnimplemented);
  EXPECT_THAT(std::string(status.message()), HasSubstr("release 0.2"));
}

TEST(PlacementClientTest, ReturnsARefusalUnchanged) {
  ScriptedNode node(6);
  pb::DrainNodeRequest request;
  request.set_name("n9");
  EXPECT_EQ(PlacementClient({node.endpoint()}).DrainNode(request, kTimeout), absl::NotFoundError("no node n9"));
}

TEST(PlacementClientTest, OutlivesItsOnlyEndpointAfterADecommission) {
  ScriptedNode leaving(6), staying(6);
  leaving.peer = &staying;
  PlacementClient client({leaving.endpoint()});
  pb::DecommissionNodeRequest request;
  request.set_name("n1");
  EXPECT_EQ(client.DecommissionNode(request, kTimeout).value().node_id(), "id of n1");
  leaving.Stop();
  EXPECT_EQ(client.GetPlacement(kTimeout).value().epoch(), staying.epoch());
}

TEST(PlacementClientTest, DoesNotMoveOnToAnotherClusterOrIfToldToUseOnlyItsEndpoints) {
  for (const bool foreign : {true, false}) {
    ScriptedNode leaving(6), other(6);
    leaving.peer = &other;
    other.foreign = foreign;
    PlacementClient client({leaving.endpoint()}, {.endpoints_only = !foreign});
    ASSERT_TRUE(client.DecommissionNode({}, kTimeout).ok());
    leaving.Stop();
    EXPECT_TRUE(NoNodeAnswered(client.GetPlacement(kTimeout).status())) << foreign;
  }
}

TEST(PlacementClientTest, AvoidsAFrozenNodeAfterATimeout) {
  ScriptedNode first(6), second(6);
  PlacementClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  ASSERT_EQ(client.GetPlacement(kTimeout).value().epoch(), first.epoch());
  first.frozen = true;
  EXPECT_EQ(client.GetPlacement(absl::Milliseconds(100)).status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(client.GetPlacement(kTimeout).value().epoch(), second.epoch());
}

TEST(IncrementWithTtlTest, SendsNothingUntilTheClusterVersionAllowsIt) {
  ScriptedNode node(0);
  Client client({node.endpoint()});
  for (const uint32_t version : {0, 5}) {
    node.version = version;
    const absl::Status status = client.IncrementWithTtl("k", 1, absl::Seconds(9), kTimeout).Wait().status();
    EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
    EXPECT_THAT(std::string(status.message()), HasSubstr("troupe upgrade finalize"));
  }
  EXPECT_EQ(node.increments, 0);
  node.version = 6;
  EXPECT_EQ(client.IncrementWithTtl("k", 1, absl::Seconds(9), kTimeout).Wait().value().value, 9000);
}

TEST(IncrementWithTtlTest, ChecksTheVersionOnceAndAwaitCallsCoversTheCheck) {
  ScriptedNode node(6);
  Client client({node.endpoint()});
  for (int i = 0; i < 20; ++i) (void)client.IncrementWithTtl("k", 1, absl::Seconds(9), kTimeout);
  ASSERT_TRUE(client.AwaitCalls(kTimeout));
  EXPECT_EQ(node.increments, 20);
  const int checks = node.status_calls;
  EXPECT_TRUE(client.IncrementWithTtl("k", 1, absl::Seconds(9), kTimeout).Wait().ok());
  EXPECT_EQ(node.status_calls, checks);
}

TEST(IncrementWithTtlTest, ACallThatWaitsForTheVersionTimesOutOrIsCancelled) {
  ScriptedNode node(6);
  node.frozen = true;
  auto client = std::make_unique<Client>(std::vector{node.endpoint()});
  const auto start = [&](absl::Duration timeout) {
    return client->IncrementWithTtl("k", 1, absl::Seconds(9), timeout);
  };
  const absl::Status late = start(absl::Milliseconds(100)).Wait().status();
  EXPECT_EQ(late.code(), absl::StatusCode::kUnavailable);
  EXPECT_FALSE(OutcomeUnknown(late));

  auto cancelled = start(kTimeout);
  client->CancelCalls();
  EXPECT_EQ(std::move(cancelled).Wait().status().code(), absl::StatusCode::kCancelled);

  auto abandoned = start(kTimeout);
  client.reset();
  EXPECT_EQ(std::move(abandoned).Wait().status().code(), absl::StatusCode::kCancelled);
  EXPECT_EQ(node.increments, 0);
}

}  // namespace
}  // namespace troupe
