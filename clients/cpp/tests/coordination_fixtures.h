// Fixtures and scripts for the tests that run a Client against FakeCoordinationNode.
#ifndef TROUPE_CLIENTS_CPP_TESTS_COORDINATION_FIXTURES_H_
#define TROUPE_CLIENTS_CPP_TESTS_COORDINATION_FIXTURES_H_

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "clients/cpp/boot_clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/tests/fake_coordination_node.h"

namespace troupe {

inline constexpr absl::Duration kPatient = absl::Seconds(30);

inline grpc::Status Parse(const std::string& text, google::protobuf::Message& message) {
  EXPECT_TRUE(google::protobuf::TextFormat::MergeFromString(text, &message)) << text;
  return grpc::Status::OK;
}

// Scripts that always do the same.
inline auto Answers(std::string text) {
  return [text](size_t, const auto&, auto& response) { return Parse(text, response); };
}
inline auto Fails(grpc::StatusCode code) {
  return [code](size_t, const auto&, auto&) { return grpc::Status(code, "scripted"); };
}
inline auto Hangs(FakeCoordinationNode& node) {
  return [&node](size_t, const auto&, auto&) { return node.Hang(); };
}

std::string IdOf(const auto& request) { return request.request_id().ShortDebugString(); }
inline std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

// A lease whose renewal is due, and which has `left` to live.
inline LeaseApi::Lease DueLease(absl::Duration left) { return {9, left * 3 / 2, TimeSinceBoot() + left}; }

// The client has `first_` as its only endpoint, and can learn of `second_`.
class CoordinationTest : public testing::Test {
 protected:
  // The routes come in the background.
  void AwaitRoutes() { ASSERT_TRUE(client_.AwaitCalls(kPatient)); }

  FakeCoordinationNode second_;
  FakeCoordinationNode first_{second_.endpoint()};
  Client client_{{first_.endpoint()}};
};

// The same with a node that has no peer.
class SingleNodeTest : public testing::Test {
 protected:
  FakeCoordinationNode node_;
  Client client_{{node_.endpoint()}};
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_TESTS_COORDINATION_FIXTURES_H_
