#include "clients/cpp/internal/connections/node_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "absl/time/clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/tests/fake_coordination_node.h"

namespace troupe {
namespace {

using FakeIdentity = FakeCoordinationNode::Identity;

constexpr absl::Duration kCheckTimeout = absl::Seconds(30);

// The client has `endpoint_` as its only endpoint, which advertises the address of `advertised_`.
class NodeCheckTest : public testing::TestWithParam<FakeIdentity> {
 protected:
  static void Serve(FakeCoordinationNode& node) {
    node.session.Set([](size_t, const auto&, auto& answer) {
      answer.mutable_set();
      return grpc::Status::OK;
    });
    node.list.Set([](size_t, const auto&, auto&) { return grpc::Status::OK; });
    node.keep_alive.Set([](size_t, const auto&, auto& response) {
      response.set_ttl_ms(600'000);
      return grpc::Status::OK;
    });
  }

  // Leaves the client with nothing but what it has discovered.
  void DiscoverAndStopEndpoint(Client& client) {
    Serve(endpoint_);
    Serve(*advertised_);
    ASSERT_TRUE(client.Set("k", "v", {}, kCheckTimeout).Wait().ok());
    endpoint_.Stop();
  }

  // One call through each of the client's three kinds of connections.
  static void ExpectServed(Client& client, bool served) {
    const absl::Duration timeout = served ? kCheckTimeout : absl::Milliseconds(500);
    EXPECT_EQ(client.Set("k", "v", {}, timeout).Wait().ok(), served);
    EXPECT_EQ(client.List({}, timeout).ok(), served);
    EXPECT_EQ(client.leases().KeepAlive(9, timeout).ok(), served);
  }

  void ExpectNothingReachesAdvertised(Client& client) {
    ExpectServed(client, false);
    EXPECT_THAT(advertised_->session.Requests(0), testing::IsEmpty());
    EXPECT_THAT(advertised_->list.Requests(0), testing::IsEmpty());
    EXPECT_THAT(advertised_->keep_alive.Requests(0), testing::IsEmpty());
  }

  void ReplaceAdvertised(FakeIdentity identity) {
    const std::string address = advertised_->endpoint();
    advertised_.emplace("", address);
    advertised_->identity = identity;
    Serve(*advertised_);
  }

  std::optional<FakeCoordinationNode> advertised_{std::in_place};
  FakeCoordinationNode endpoint_{advertised_->endpoint()};
};

TEST_P(NodeCheckTest, AStrangerAtAnAdvertisedAddressGetsNoCalls) {
  advertised_->identity = GetParam();
  Client client({endpoint_.endpoint()});
  DiscoverAndStopEndpoint(client);
  ExpectNothingReachesAdvertised(client);
  EXPECT_THAT(std::string(client.List({}, kCheckTimeout).status().message()), testing::HasSubstr(kUnconfirmedNode));
}

TEST_P(NodeCheckTest, AStrangerThatTakesOverAnAddressGetsNoCalls) {
  Client client({endpoint_.endpoint()});
  DiscoverAndStopEndpoint(client);
  ExpectServed(client, true);
  ASSERT_TRUE(client.AwaitCalls(kCheckTimeout));
  ReplaceAdvertised(GetParam());
  ExpectNothingReachesAdvertised(client);
}

INSTANTIATE_TEST_SUITE_P(Strangers, NodeCheckTest,
                         testing::Values(FakeIdentity::kForeign, FakeIdentity::kClone, FakeIdentity::kNone));

TEST_F(NodeCheckTest, AddressesWithoutIdentitiesAreNotFollowed) {
  endpoint_.identity = FakeIdentity::kNone;
  Client client({endpoint_.endpoint()});
  DiscoverAndStopEndpoint(client);
  ExpectNothingReachesAdvertised(client);
}

TEST_F(NodeCheckTest, EndpointsOnlyFollowsNoAddress) {
  Client client({endpoint_.endpoint()}, {.endpoints_only = true});
  DiscoverAndStopEndpoint(client);
  ExpectNothingReachesAdvertised(client);
}

TEST_F(NodeCheckTest, TheNodesOfAnEndpointsFormerClusterAreForgotten) {
  Client client({endpoint_.endpoint()});
  Serve(endpoint_);
  ASSERT_TRUE(client.Set("k", "v", {}, kCheckTimeout).Wait().ok());
  endpoint_.identity = FakeIdentity::kForeign;
  DiscoverAndStopEndpoint(client);
  ExpectNothingReachesAdvertised(client);
}

TEST_F(NodeCheckTest, APinnedCallIsNotSentOnANewConnection) {
  Serve(*advertised_);
  const auto channel = grpc::CreateChannel(advertised_->endpoint(), grpc::InsecureChannelCredentials());
  kv::v1::KvService::Stub stub(channel);
  grpc::ClientContext check;
  kv::v1::Routes routes;
  ASSERT_TRUE(FetchRoutes(channel, &check, routes).ok());
  const auto is_refused = [&] {
    grpc::ClientContext context;
    context.set_wait_for_ready(true);
    context.set_deadline(absl::ToChronoTime(absl::Now() + kCheckTimeout));
    const auto refused = PinToConnection(context, check.auth_context());
    kv::v1::ListResponse response;
    (void)stub.List(&context, {}, &response);
    return refused->load();
  };
  EXPECT_FALSE(is_refused());
  EXPECT_THAT(advertised_->list.Requests(0), testing::SizeIs(1));
  ReplaceAdvertised(FakeIdentity::kExpected);
  // The first call may still fail on the old connection.
  (void)is_refused();
  EXPECT_TRUE(is_refused());
  EXPECT_THAT(advertised_->list.Requests(0), testing::IsEmpty());
}

}  // namespace
}  // namespace troupe
