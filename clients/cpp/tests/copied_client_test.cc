// A client that was copied, forked, or is used inside its own callback, against scripted nodes.
#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "clients/cpp/tests/coordination_fixtures.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using testing::HasSubstr;
using SessionAnswer = kv::v1::SessionResponse::Answer;

class CopiedClientTest : public SingleNodeTest {
 protected:
  static absl::Status Refusal() { return AsRefusal(absl::AlreadyExistsError("in use")); }
  static grpc::Status GrpcRefusal() { return {grpc::ALREADY_EXISTS, "in use", EncodeStatus(Refusal())}; }
  static grpc::Status AnswerError(const absl::Status& error, SessionAnswer& answer) {
    answer.set_error(EncodeStatus(error));
    return grpc::Status::OK;
  }
  static void ExpectNewId(const kv::v1::RequestId& before, const kv::v1::RequestId& after) {
    EXPECT_NE(before.client(), after.client());
    EXPECT_NE(before.nonce(), after.nonce());
  }
};

TEST_F(CopiedClientTest, ARefusedWriteAndAllLaterOnesTakeANewClientId) {
  node_.session.Set([](size_t number, const auto&, SessionAnswer& answer) {
    return number == 0 ? AnswerError(Refusal(), answer) : Parse("set { version: 7 }", answer);
  });
  EXPECT_EQ(client_.Set("k", "v", {}, kPatient).Wait().value().version, 7);
  ASSERT_TRUE(client_.Set("k", "v", {}, kPatient).Wait().ok());
  const auto calls = node_.session.Requests();
  ASSERT_EQ(calls.size(), 3);
  ExpectNewId(calls[0].set().request_id(), calls[1].set().request_id());
  EXPECT_EQ(calls[2].set().request_id().client(), calls[1].set().request_id().client());
  EXPECT_NE(calls[2].set().request_id().nonce(), calls[1].set().request_id().nonce());
}

TEST_F(CopiedClientTest, ARefusalAfterAnAttemptInDoubtLeavesTheOutcomeUnknown) {
  node_.session.Set([](size_t number, const auto&, SessionAnswer& answer) {
    return AnswerError(number == 0 ? absl::UnknownError("lost") : Refusal(), answer);
  });
  EXPECT_TRUE(OutcomeUnknown(client_.Increment("k", 1, kPatient).Wait().status()));
  const auto calls = node_.session.Requests();
  ASSERT_EQ(calls.size(), 2);
  EXPECT_EQ(IdOf(calls[0].increment()), IdOf(calls[1].increment()));
}

TEST_F(CopiedClientTest, OnlyTheRefusedWritesOfABatchAreSentAgain) {
  node_.session.Set([](size_t number, const auto&, SessionAnswer& answer) {
    return Parse(number == 0 ? "batch_write { outcomes { version: 1 } outcomes { code: 6 } outcomes { version: 3 } }"
                             : "batch_write { outcomes { version: 2 } }",
                 answer);
  });
  const auto ends = client_.WriteEach({{"a", "1"}, {"b", "2"}, {"c", "3"}}, kPatient).Wait().value();
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(ends.at(i).value().version, i + 1);
  const auto calls = node_.session.Requests();
  ASSERT_EQ(calls.size(), 2);
  ASSERT_EQ(calls[1].batch_write().writes_size(), 1);
  EXPECT_EQ(calls[1].batch_write().writes(0).key(), "b");
  ExpectNewId(calls[0].batch_write().request_id(), calls[1].batch_write().request_id());
}

TEST_F(CopiedClientTest, AWriteOfABatchThatAnEarlierAttemptHasAppliedIsNotSentUnderANewId) {
  node_.session.Set([](size_t number, const auto&, SessionAnswer& answer) {
    return Parse(number == 0 ? "batch_write { outcomes { version: 1 } outcomes { code: 14 } }"
                             : "batch_write { outcomes { code: 6 } outcomes { version: 2 } }",
                 answer);
  });
  const auto ends = client_.WriteEach({{"a", "1"}, {"b", "2"}}, kPatient).Wait().value();
  EXPECT_TRUE(OutcomeUnknown(ends.at(0).status()));
  EXPECT_TRUE(ends.at(1).ok());
  EXPECT_EQ(node_.session.Requests().size(), 2);
}

TEST_F(CopiedClientTest, ARefusedGrantIsSentAgain) {
  node_.grant.Set([](size_t number, const auto&, auto& response) {
    return number == 0 ? GrpcRefusal() : Parse("lease: 9 ttl_ms: 600000", response);
  });
  EXPECT_EQ(client_.leases().Grant(absl::Minutes(10), kPatient).value().id, 9);
  const auto grants = node_.grant.Requests();
  ASSERT_EQ(grants.size(), 2);
  ExpectNewId(grants[0].request_id(), grants[1].request_id());
}

TEST_F(CopiedClientTest, AWaiterKeepsItsPlaceWhenACopyAcknowledgesItsId) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 1) return GrpcRefusal();
    return Parse(number == 0 ? "entry { token: 5 } ahead: 1" : "entry { token: 5 } acquired: true joined_earlier: true",
                 response);
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 5);
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 3);
  ExpectNewId(requests[1].request_id(), requests[2].request_id());
}

TEST_F(CopiedClientTest, APlaceThatAnUnansweredRequestMayHaveTakenIsReported) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 0) return grpc::Status(grpc::UNKNOWN, "lost");
    return number < 3 ? GrpcRefusal() : Parse("entry { token: 5 } acquired: true joined_earlier: true", response);
  });
  EXPECT_THAT(MessageOf(client_.locks().Lock("l", 9, {.timeout = kPatient}).status()),
              HasSubstr("may still be in the queue"));
}

TEST_F(CopiedClientTest, AWaitInACallbackFailsAndNamesTheCallback) {
  std::promise<void> attached;
  node_.session.Set([&](size_t number, const auto&, SessionAnswer& answer) {
    if (number == 0) attached.get_future().wait();  // or the callback could run on the test's thread
    return Parse("set { version: 1 }", answer);
  });
  std::promise<absl::Status> inner;
  client_.Set("a", "v", {}, kPatient).Then([&](const auto&) {
    inner.set_value(client_.Set("b", "v", {}, kPatient).Wait().status());
  });
  attached.set_value();
  std::future<absl::Status> waited = inner.get_future();
  ASSERT_EQ(waited.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  const absl::Status status = waited.get();
  EXPECT_THAT(MessageOf(status), HasSubstr("callback"));
  EXPECT_TRUE(OutcomeUnknown(status)) << "the write goes on";
  EXPECT_TRUE(client_.Set("c", "v", {}, kPatient).Wait().ok());
}

// Returns whether `child` has returned true in a forked process, in time.
bool SucceedsInChild(const std::function<bool()>& child) {
  const pid_t pid = fork();
  if (pid == 0) {
    alarm(60);
    _exit(child() ? 0 : 1);
  }
  int status = 0;
  return waitpid(pid, &status, 0) == pid && status == 0;
}

bool NamesFork(const absl::Status& status) {
  if (absl::StrContains(status.message(), "forked")) return true;
  std::cerr << "the child got: " << status << "\n";
  return false;
}

TEST_F(CopiedClientTest, EveryCallInTheChildOfAForkFailsAtOnceAndLeavesTheParentAlone) {
  node_.session.Set(Answers("set { version: 1 }"));
  auto client = std::make_unique<Client>(std::vector{node_.endpoint()});
  ASSERT_TRUE(client->Set("k", "v", {}, kPatient).Wait().ok());
  auto keeper = std::make_unique<LeaseKeeper>(client->leases(),
                                              LeaseApi::Lease{9, absl::Hours(1), TimeSinceBoot() + absl::Hours(1)});
  EXPECT_TRUE(SucceedsInChild([&] {
    const std::vector<absl::Status> results = {
        client->Set("k", "v").Wait().status(),
        client->Commit(Txn().Then(Txn::Put("k", "v"))).Wait().status(),
        client->leases().Grant(absl::Minutes(1)).status(),
        client->Watch("k", {}, kPatient).status(),
        keeper->status(),
        Client({node_.endpoint()}).Get("k").Wait().status(),
        ActorClient({node_.endpoint()}).Lookup("a").Wait().status(),
        MessagingClient({node_.endpoint()}).topic("t").Append({"m"}).status(),
    };
    keeper.reset();
    client.reset();
    return std::ranges::all_of(results, NamesFork);
  }));
  EXPECT_TRUE(client->Set("k", "v", {}, kPatient).Wait().ok());
  EXPECT_EQ(node_.session.Requests().size(), 2);
}

std::string UnusedEndpoint() {
  const int probe = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof(address);
  EXPECT_EQ(bind(probe, reinterpret_cast<sockaddr*>(&address), size), 0);
  EXPECT_EQ(getsockname(probe, reinterpret_cast<sockaddr*>(&address), &size), 0);
  close(probe);
  return absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
}

// As a program does that calls daemon() after it has read its settings.
bool UnusedClientWorksInChild() {
  const std::string endpoint = UnusedEndpoint();
  Client client({endpoint});
  return SucceedsInChild([&] {
    FakeCoordinationNode node(/*peer=*/"", endpoint);
    node.session.Set(Answers("set { version: 7 }"));
    return client.Set("k", "v", {}, kPatient).Wait().value().version == 7;
  });
}

TEST(ForkedClientTest, AClientThatHasMadeNoCallWorksInTheChild) {
  // This style starts a new process, in which no other test has started gRPC.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(_exit(UnusedClientWorksInChild() ? 0 : 1), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace troupe
