// ActorClient against scripted nodes. tests/process/actors/actor_calls_test.py uses real ones.
#include "clients/cpp/actor_client.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <functional>
#include <future>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/virtual_actor_client.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/actor/v1/virtual.grpc.pb.h"

namespace troupe {
namespace {

using actor::v1::Accepted;
using actor::v1::Call;
using actor::v1::CallError;
using actor::v1::LookupRequest;
using actor::v1::MessageType;
using testing::EndsWith;
using testing::HasSubstr;

// Echoes each ask, unless `script` fails it.
class FakeNode final : public actor::v1::ActorService::Service {
 public:
  explicit FakeNode(std::function<absl::Status()> script = absl::OkStatus) : script_(std::move(script)) {
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }

  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }
  int calls() const { return calls_; }
  Call ask(size_t index) {
    const MutexLock lock(mutex_);
    return asks_.at(index);
  }
  // The time that the last ask had left when it arrived.
  absl::Duration time_left() {
    const MutexLock lock(mutex_);
    return time_left_;
  }

  grpc::Status Ask(grpc::ServerContext* context, const Call* call, actor::v1::Reply* reply) override {
    {
      const MutexLock lock(mutex_);
      asks_.push_back(*call);
      time_left_ = absl::FromChrono(context->deadline()) - absl::Now();
    }
    reply->set_node(call->node());
    reply->set_message(call->message());
    call->has_json() ? reply->set_json(call->json()) : reply->set_protobuf(call->protobuf());
    return Run();
  }
  grpc::Status Tell(grpc::ServerContext*, const Call* call, Accepted* accepted) override {
    accepted->set_node(absl::StrCat(call->actor(), " ", call->message(), " ", call->json(), call->protobuf()));
    return Run();
  }
  grpc::Status Lookup(grpc::ServerContext*, const LookupRequest* request, actor::v1::LookupResponse* found) override {
    found->set_node(absl::StrCat(request->actor(), "@", request->node()));
    return Run();
  }

 private:
  grpc::Status Run() {
    ++calls_;
    const absl::Status status = script_();
    if (status.ok()) return grpc::Status::OK;
    return {static_cast<grpc::StatusCode>(status.code()), std::string(status.message()), EncodeStatus(status)};
  }

  const std::function<absl::Status()> script_;
  std::atomic<int> calls_ = 0;
  Mutex mutex_;
  std::vector<Call> asks_ TROUPE_GUARDED_BY(mutex_);
  absl::Duration time_left_ TROUPE_GUARDED_BY(mutex_);
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

// A node that holds its first call until the test ends.
class StalledNode {
 public:
  ~StalledNode() { release_.set_value(); }

  void AwaitCall() { ASSERT_EQ(arrived_.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready); }
  std::string endpoint() const { return node_.endpoint(); }

 private:
  std::promise<void> arrived_, release_;
  FakeNode node_{[this] {
    arrived_.set_value();
    release_.get_future().wait();
    return absl::OkStatus();
  }};
};

// A port that refuses connections, or accepts them and stays silent like a frozen node.
class DeadPort {
 public:
  explicit DeadPort(bool accepts = false) : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    EXPECT_EQ(bind(socket_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    EXPECT_TRUE(!accepts || listen(socket_, 8) == 0);
    endpoint_ = absl::StrCat("127.0.0.1:", ntohs(address.sin_port));
  }
  ~DeadPort() { close(socket_); }

  const std::string& endpoint() const { return endpoint_; }

 private:
  const int socket_;
  std::string endpoint_;
};

std::string Summary(const absl::Status& status) {
  const CallError error = ActorApi::CallErrorOf(status);
  return absl::StrCat(absl::StatusCodeToString(status.code()), " ", CallError::Reason_Name(error.reason()), " ",
                      CallError::Delivery_Name(error.delivery()));
}

absl::Status AskOnce(ActorClient& client, absl::Duration timeout = absl::Seconds(30)) {
  return client.AskJson("a", "M", "{}", {.timeout = timeout}).Wait().status();
}

TEST(ActorClientTest, SendsTypedJsonAndBinaryMessages) {
  FakeNode node;
  ActorClient client({node.endpoint()});
  MessageType message;
  message.set_name("x");
  EXPECT_EQ(client.Ask<MessageType>("a", message).Wait().value().name(), "x");
  EXPECT_EQ(client.Ask<void>("a", message).Wait(), absl::OkStatus());
  EXPECT_EQ(client.Tell("a", message).Wait().value().node(), "a troupe.actor.v1.MessageType \n\1x");
  EXPECT_EQ(client.TellJson("a", "M", "{}").Wait().value().node(), "a M {}");
  EXPECT_EQ(client.AskBytes("a", "M", "\xff").Wait().value().protobuf(), "\xff");
  const actor::v1::Reply reply = client.AskJson("a", "M", "{\"n\":5}", {.node = "n2"}).Wait().value();
  EXPECT_EQ(reply.json(), "{\"n\":5}");
  EXPECT_EQ(reply.node(), "n2");
  EXPECT_EQ(client.Lookup("a", {.node = "n2"}).Wait().value().node(), "a@n2");
}

TEST(ActorClientTest, RejectsAReplyOfAnotherType) {
  FakeNode node;
  ActorClient client({node.endpoint()});
  const absl::Status status = client.Ask<Accepted>("a", MessageType()).Wait().status();
  EXPECT_EQ(Summary(status), "INVALID_ARGUMENT MALFORMED DELIVERED");
  EXPECT_THAT(std::string(status.message()), HasSubstr("MessageType, not troupe.actor.v1.Accepted"));
}

TEST(ActorClientTest, LimitsThePayload) {
  FakeNode node;
  ActorClient client({node.endpoint()});
  EXPECT_EQ(client.AskBytes("a", "M", std::string(1 << 20, 'x')).Wait().status(), absl::OkStatus());
  EXPECT_EQ(Summary(client.TellJson("a", "M", std::string((1 << 20) + 1, ' ')).Wait().status()),
            "OUT_OF_RANGE TOO_LARGE NOT_DELIVERED");
  EXPECT_EQ(node.calls(), 1);
}

TEST(ActorClientTest, SkipsEndpointsThatRefuseOrIgnoreTheConnection) {
  const DeadPort refusing, silent(/*accepts=*/true);
  FakeNode node;
  // The silent endpoint gets its share of the timeout, so more endpoints shorten the test.
  std::vector<std::string> endpoints(30, node.endpoint());
  endpoints[0] = refusing.endpoint();
  endpoints[1] = silent.endpoint();
  ActorClient client(endpoints, {.ordered_endpoints = true});
  EXPECT_EQ(AskOnce(client, absl::Seconds(15)), absl::OkStatus());
  EXPECT_EQ(node.calls(), 1);
}

TEST(ActorClientTest, ReportsThatNothingWasSentWithoutAConnection) {
  const DeadPort refusing, silent(/*accepts=*/true);
  ActorClient refused({refusing.endpoint()}), ignored({silent.endpoint()});
  const absl::Status status = AskOnce(refused);
  EXPECT_TRUE(NoNodeAnswered(status));
  EXPECT_EQ(status.message(), absl::StrCat("no node answers at ", refusing.endpoint(),
                                           " (connection refused); the message was not delivered"));
  EXPECT_EQ(Summary(AskOnce(ignored, absl::Milliseconds(50))), "UNAVAILABLE HOST_UNAVAILABLE NOT_DELIVERED");
}

TEST(ActorClientTest, FailsOverOnlyIfTheMessageWasNotDelivered) {
  const auto error = [](CallError::Reason reason, CallError::Delivery delivery) {
    return ActorApi::WithCallError(absl::UnavailableError("x"), reason, delivery);
  };
  const std::pair<absl::Status, std::string> cases[] = {
      {error(CallError::HOST_UNAVAILABLE, CallError::NOT_DELIVERED), ""},
      {error(CallError::OVERLOADED, CallError::NOT_DELIVERED), ""},
      {WithRetryHint(absl::ResourceExhaustedError("too many calls")), ""},
      {absl::UnimplementedError("there is no such method"), ""},
      {AsRefusal(absl::UnavailableError("in any words")), ""},
      {absl::UnavailableError("this node is stopping; nothing was done"), "UNKNOWN CONNECTION_LOST MAYBE_DELIVERED"},
      {error(CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED), "UNAVAILABLE HOST_UNAVAILABLE MAYBE_DELIVERED"},
      {error(CallError::OVERLOADED, CallError::DELIVERED), "UNAVAILABLE OVERLOADED DELIVERED"},
      {error(CallError::MAILBOX_FULL, CallError::NOT_DELIVERED), "UNAVAILABLE MAILBOX_FULL NOT_DELIVERED"},
      {error(CallError::APPLICATION, CallError::DELIVERED), "UNAVAILABLE APPLICATION DELIVERED"},
      {absl::UnavailableError("Socket closed"), "UNKNOWN CONNECTION_LOST MAYBE_DELIVERED"},
  };
  for (const auto& row : cases) {
    SCOPED_TRACE(row.first.ToString());
    FakeNode first([&] { return row.first; }), second;
    ActorClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
    const absl::Status status = AskOnce(client);
    EXPECT_EQ(status.ok() ? "" : Summary(status), row.second);
    EXPECT_EQ(first.calls(), 1);
    EXPECT_EQ(second.calls(), row.second.empty() ? 1 : 0);
  }
}

TEST(ActorClientTest, ALookupFailsOverAfterABrokenConnection) {
  FakeNode first([] { return absl::UnavailableError("Socket closed"); }), second;
  ActorClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  EXPECT_EQ(client.Lookup("a").Wait().status(), absl::OkStatus());
  EXPECT_EQ(first.calls(), 1);
}

TEST(ActorClientTest, ANodeWithoutTheMethodHasDeliveredNothing) {
  FakeNode old([] { return absl::UnimplementedError("there is no such method"); });
  const DeadPort refusing;
  ActorClient client({old.endpoint(), refusing.endpoint()}, {.ordered_endpoints = true});
  const absl::Status status = AskOnce(client);
  EXPECT_EQ(Summary(status), "UNIMPLEMENTED REASON_UNSPECIFIED NOT_DELIVERED");
  EXPECT_THAT(std::string(status.message()), HasSubstr("there is no such method"));
}

TEST(ActorClientTest, DoesNotRetryAfterATimeoutAndSendsTheNextCallElsewhere) {
  StalledNode stalled;
  FakeNode second;
  ActorClient client({stalled.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  const absl::Status status = AskOnce(client, absl::Seconds(2));
  EXPECT_EQ(Summary(status), "DEADLINE_EXCEEDED TIMEOUT MAYBE_DELIVERED");
  EXPECT_THAT(std::string(status.message()), EndsWith("; the message may have been delivered"));
  EXPECT_EQ(second.calls(), 0);
  EXPECT_EQ(AskOnce(client), absl::OkStatus());
}

TEST(ActorClientTest, ACancelledCallMayHaveBeenDelivered) {
  StalledNode stalled;
  ActorClient client({stalled.endpoint()});
  auto sent = client.AskJson("a", "M", "{}", {.timeout = absl::Minutes(1)});
  stalled.AwaitCall();
  client.CancelCalls();
  EXPECT_EQ(Summary(std::move(sent).Wait().status()), "CANCELLED REASON_UNSPECIFIED MAYBE_DELIVERED");
}

TEST(ActorClientTest, LimitsTheCallsInFlightAndCancelsThemWhenDestroyed) {
  const DeadPort silent(/*accepts=*/true);
  std::optional<ActorClient> client(std::in_place, std::vector<std::string>{silent.endpoint()});
  std::vector<Future<Accepted>> calls;
  calls.reserve(4096);
  for (int i = 0; i < 4096; ++i) calls.push_back(client->TellJson("a", "M", "{}", {.timeout = absl::Minutes(1)}));
  EXPECT_EQ(Summary(AskOnce(*client)), "RESOURCE_EXHAUSTED OVERLOADED NOT_DELIVERED");
  client.reset();
  for (Future<Accepted>& call : calls) {
    ASSERT_EQ(Summary(std::move(call).Wait().status()), "CANCELLED REASON_UNSPECIFIED NOT_DELIVERED");
  }
}

absl::Status NodeError(CallError::Reason reason, CallError::Delivery delivery) {
  return ActorApi::WithCallError(absl::UnavailableError(CallError::Reason_Name(reason)), reason, delivery);
}

absl::Status BrokenConnection() { return absl::UnavailableError("Socket closed"); }
absl::Status RetryRefused() { return NodeError(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED); }

absl::Status AskVirtual(ActorClient& client, absl::Duration timeout = absl::Seconds(30)) {
  return client.AskJson("t:1", "M", "{}", {.timeout = timeout}).Wait().status();
}

TEST(ActorClientTest, NumbersTheCallsToVirtualActorsOnly) {
  FakeNode node;
  ActorClient client({node.endpoint()}), other({node.endpoint()});
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  ASSERT_EQ(AskOnce(client), absl::OkStatus());
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  ASSERT_EQ(AskVirtual(other), absl::OkStatus());
  const actor::v1::CallId first = node.ask(0).request_id(), second = node.ask(2).request_id();
  EXPECT_EQ(first.client().size(), 16u);
  EXPECT_EQ(first.sequence(), 1u);
  EXPECT_FALSE(node.ask(1).has_request_id());
  EXPECT_EQ(second.client(), first.client());
  EXPECT_EQ(second.sequence(), 2u);
  EXPECT_EQ(second.first_unacked(), 2u);
  EXPECT_NE(node.ask(3).request_id().client(), first.client());
}

TEST(ActorClientTest, SendsTheIdempotencyKey) {
  FakeNode node;
  ActorClient client({node.endpoint()});
  ASSERT_EQ(client.AskJson("t:1", "M", "{}", {.idempotency_key = "k"}).Wait().status(), absl::OkStatus());
  EXPECT_EQ(node.ask(0).idempotency_key(), "k");
  EXPECT_EQ(node.calls(), 1);
}

TEST(ActorClientTest, GivesAVirtualCallAtMostAMinute) {
  FakeNode node;
  ActorClient client({node.endpoint()});
  ASSERT_EQ(AskVirtual(client, absl::Hours(1)), absl::OkStatus());
  EXPECT_LE(node.time_left(), absl::Seconds(61));  // gRPC rounds a timeout up
  ASSERT_EQ(AskOnce(client, absl::Hours(1)), absl::OkStatus());
  EXPECT_GT(node.time_left(), absl::Minutes(30));
}

TEST(ActorClientTest, RetriesUnderOneIdAndSetsRetryOnceTheOutcomeIsUnknown) {
  std::atomic<size_t> attempts = 0;
  const std::vector<absl::Status> script = {
      NodeError(CallError::HOST_UNAVAILABLE, CallError::NOT_DELIVERED), BrokenConnection(),
      NodeError(CallError::OVERLOADED, CallError::NOT_DELIVERED),
      NodeError(CallError::TIMEOUT, CallError::MAYBE_DELIVERED), absl::OkStatus()};
  FakeNode node([&] { return script.at(attempts++); });
  const DeadPort refusing;
  ActorClient client({node.endpoint(), refusing.endpoint()}, {.ordered_endpoints = true});
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  for (size_t i = 0; i < script.size(); ++i) {
    EXPECT_EQ(node.ask(i).retry(), i >= 2) << i;
    EXPECT_EQ(node.ask(i).request_id().DebugString(), node.ask(0).request_id().DebugString());
  }
}

TEST(ActorClientTest, ACallWhoseIdACopyHasUsedIsSentAgainUnlessAnAttemptIsInDoubt) {
  const absl::Status in_use = ActorApi::WithCallError(absl::AlreadyExistsError("in use"), CallError::REQUEST_ID_IN_USE,
                                                      CallError::NOT_DELIVERED);
  const std::vector<absl::Status> script = {in_use, absl::OkStatus(),
                                            NodeError(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED), in_use};
  std::atomic<size_t> next = 0;
  FakeNode node([&] { return script.at(next++); });
  ActorClient client({node.endpoint()});
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  EXPECT_NE(node.ask(1).request_id().client(), node.ask(0).request_id().client());
  EXPECT_NE(node.ask(1).request_id().nonce(), node.ask(0).request_id().nonce());
  EXPECT_FALSE(node.ask(1).retry());
  EXPECT_THAT(Summary(AskVirtual(client)), EndsWith("MAYBE_DELIVERED"));
  EXPECT_EQ(node.calls(), 4);
}

TEST(ActorClientTest, NeverRetriesAHandlersErrorOrALastingRejection) {
  for (const absl::Status& error : {NodeError(CallError::APPLICATION, CallError::DELIVERED),
                                    NodeError(CallError::APPLICATION, CallError::MAYBE_DELIVERED),
                                    NodeError(CallError::DUPLICATE, CallError::NOT_DELIVERED),
                                    NodeError(CallError::MAILBOX_FULL, CallError::NOT_DELIVERED)}) {
    FakeNode first([&] { return absl::Status(error); }), second;
    ActorClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
    EXPECT_EQ(Summary(AskVirtual(client)), Summary(error));
    EXPECT_EQ(first.calls() + second.calls(), 1);
  }
}

TEST(ActorClientTest, ARejectionAfterAnUnknownOutcomeDoesNotClaimNotDelivered) {
  const std::string unknown = "UNKNOWN CONNECTION_LOST MAYBE_DELIVERED";
  const std::pair<absl::Status, std::string> cases[] = {
      {NodeError(CallError::MAILBOX_FULL, CallError::NOT_DELIVERED), "; another attempt failed: MAILBOX_FULL"},
      {absl::PermissionDeniedError("no role"), "; another attempt failed: no role"},
      {RetryRefused(), ""}};
  for (const auto& row : cases) {
    FakeNode first(BrokenConnection), second([&] { return row.first; });
    ActorClient client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
    const absl::Status status = AskVirtual(client);
    EXPECT_EQ(Summary(status), unknown);
    EXPECT_EQ(status.message(), absl::StrCat("the call to ", first.endpoint(), " broke off (Socket closed)", row.second,
                                             "; the message may have been delivered"));
    EXPECT_EQ(first.calls() + second.calls(), 2);
  }
}

TEST(ActorClientTest, RetriesUntilTheDeadlineAndRemembersAnUnknownOutcome) {
  std::atomic<int> attempts = 0;
  FakeNode node([&] {
    return attempts++ == 0 ? BrokenConnection() : NodeError(CallError::HOST_UNAVAILABLE, CallError::NOT_DELIVERED);
  });
  ActorClient client({node.endpoint()});
  EXPECT_EQ(ActorApi::CallErrorOf(AskVirtual(client, absl::Seconds(2))).delivery(), CallError::MAYBE_DELIVERED);
  EXPECT_GE(node.calls(), 3);
  EXPECT_LE(node.calls(), 12);
}

TEST(ActorClientTest, AVirtualCallEndsAfterOneRoundWithoutAUsableNode) {
  const DeadPort refusing;
  FakeNode old([] { return absl::UnimplementedError("there is no such method"); });
  ActorClient refused({refusing.endpoint()}), too_old({old.endpoint()});
  EXPECT_TRUE(NoNodeAnswered(AskVirtual(refused)));
  EXPECT_EQ(Summary(AskVirtual(too_old)), "UNIMPLEMENTED REASON_UNSPECIFIED NOT_DELIVERED");
  EXPECT_EQ(old.calls(), 1);
}

TEST(ActorClientTest, HedgesAVirtualCallThatAFrozenNodeHolds) {
  StalledNode stalled;
  FakeNode second;
  ActorClient client({stalled.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  EXPECT_TRUE(second.ask(0).retry());
  ASSERT_EQ(AskVirtual(client), absl::OkStatus());
  EXPECT_FALSE(second.ask(1).retry());
}

TEST(ActorClientTest, ARefusedHedgeLeavesTheFirstAttemptRunning) {
  std::promise<void> refused;
  FakeNode slow([&] {
    refused.get_future().wait_for(std::chrono::seconds(30));
    return absl::OkStatus();
  });
  FakeNode second([&] {
    refused.set_value();
    return RetryRefused();
  });
  ActorClient client({slow.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  EXPECT_EQ(AskVirtual(client), absl::OkStatus());
  EXPECT_EQ(slow.calls(), 1);
  EXPECT_EQ(second.calls(), 1);
}

TEST(ActorClientTest, ACallThatIsCancelledBetweenRetriesMayHaveBeenDelivered) {
  std::promise<void> retried;
  std::atomic<int> attempts = 0;
  FakeNode node([&] {
    if (++attempts == 2) retried.set_value();
    return BrokenConnection();
  });
  std::optional<ActorClient> client(std::in_place, std::vector<std::string>{node.endpoint()});
  auto call = client->TellJson("t:1", "M", "{}", {.timeout = absl::Minutes(1)});
  ASSERT_EQ(retried.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
  client.reset();
  EXPECT_EQ(Summary(std::move(call).Wait().status()), "CANCELLED REASON_UNSPECIFIED MAYBE_DELIVERED");
}

TEST(VirtualActorClientTest, SkipsNodesWithoutTheService) {
  struct Describer final : actor::v1::VirtualActorService::Service {
    grpc::Status DescribeActor(grpc::ServerContext*, const actor::v1::DescribeActorRequest* request,
                               actor::v1::DescribeActorResponse* response) override {
      response->set_actor(request->actor());
      return grpc::Status::OK;
    }
  } describer;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port).RegisterService(&describer);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  const FakeNode old;
  VirtualActorClient client({old.endpoint(), absl::StrCat("127.0.0.1:", port)}, {.ordered_endpoints = true}),
      only_old({old.endpoint()});
  actor::v1::DescribeActorRequest request;
  request.set_actor("t:1");
  EXPECT_EQ(client.DescribeActor(request, absl::Seconds(30)).value().actor(), "t:1");
  EXPECT_EQ(only_old.ListTypes(absl::Seconds(30)).status().code(), absl::StatusCode::kUnimplemented);
}

}  // namespace
}  // namespace troupe
