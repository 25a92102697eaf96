// PlacementClient and Client::IncrementWithTtl, against scripted nodes.
#include "clients/cpp/placement_client.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "absl/strings/str_cat.h"
#include "clients/cpp/client.h"
#include "troupe/cluster/v1/placement.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

namespace pb = cluster::v1;
using grpc::ServerContext;

constexpr absl::Duration kTimeout = absl::Seconds(30);

class ScriptedNode {
 public:
  ScriptedNode() {
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(&kv_).RegisterService(&placement_);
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

  std::atomic<bool> frozen = false;
  std::atomic<bool> foreign = false;  // whether it belongs to another cluster
  std::atomic<const ScriptedNode*> peer = nullptr;
  std::atomic<int> increments = 0;

 private:
  grpc::Status Answer() const {
    if (frozen) thawed_.wait();
    return grpc::Status::OK;
  }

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
  Placement placement_{*this};
  Kv kv_{*this};
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

TEST(PlacementClientTest, SkipsNodesThatAreDown) {
  ScriptedNode down, current;
  down.Stop();
  PlacementClient client({down.endpoint(), current.endpoint()}, {.ordered_endpoints = true});
  EXPECT_EQ(client.GetPlacement(kTimeout).value().epoch(), current.epoch());
}

TEST(PlacementClientTest, ReturnsARefusalUnchanged) {
  ScriptedNode node;
  pb::DrainNodeRequest request;
  request.set_name("n9");
  EXPECT_EQ(PlacementClient({node.endpoint()}).DrainNode(request, kTimeout), absl::NotFoundError("no node n9"));
}

TEST(PlacementClientTest, OutlivesItsOnlyEndpointAfterADecommission) {
  ScriptedNode leaving, staying;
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
    ScriptedNode leaving, other;
    leaving.peer = &other;
    other.foreign = foreign;
    PlacementClient client({leaving.endpoint()}, {.endpoints_only = !foreign});
    ASSERT_TRUE(client.DecommissionNode({}, kTimeout).ok());
    leaving.Stop();
    EXPECT_TRUE(NoNodeAnswered(client.GetPlacement(kTimeout).status())) << foreign;
  }
}

TEST(PlacementClientTest, AvoidsAFrozenNodeAfterATimeout) {
  ScriptedNode first, second;
  PlacementClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  ASSERT_EQ(client.GetPlacement(kTimeout).value().epoch(), first.epoch());
  first.frozen = true;
  EXPECT_EQ(client.GetPlacement(absl::Milliseconds(100)).status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(client.GetPlacement(kTimeout).value().epoch(), second.epoch());
}

TEST(IncrementWithTtlTest, SendsTheTtlUnlessItIsNegative) {
  ScriptedNode node;
  Client client({node.endpoint()});
  EXPECT_EQ(client.IncrementWithTtl("k", 1, -absl::Seconds(9), kTimeout).Wait().status().code(),
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(node.increments, 0);
  EXPECT_EQ(client.IncrementWithTtl("k", 1, absl::Seconds(9), kTimeout).Wait().value().value, 9000);
}

}  // namespace
}  // namespace troupe
