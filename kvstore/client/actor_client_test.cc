// ActorClient against scripted nodes. tests/process/actor_calls_test.py uses real ones.
#include "kvstore/client/actor_client.h"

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
#include "kvstore/client/kv_api.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/actor.grpc.pb.h"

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
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }

  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }
  int calls() const { return calls_; }

  grpc::Status Ask(grpc::ServerContext*, const Call* call, actor::v1::Reply* reply) override {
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
  ActorClient client(endpoints);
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
      {absl::UnavailableError("this node is stopping; nothing was done"), ""},
      {error(CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED), "UNAVAILABLE HOST_UNAVAILABLE MAYBE_DELIVERED"},
      {error(CallError::OVERLOADED, CallError::DELIVERED), "UNAVAILABLE OVERLOADED DELIVERED"},
      {error(CallError::MAILBOX_FULL, CallError::NOT_DELIVERED), "UNAVAILABLE MAILBOX_FULL NOT_DELIVERED"},
      {error(CallError::APPLICATION, CallError::DELIVERED), "UNAVAILABLE APPLICATION DELIVERED"},
      {absl::UnavailableError("Socket closed"), "UNKNOWN CONNECTION_LOST MAYBE_DELIVERED"},
  };
  for (const auto& row : cases) {
    SCOPED_TRACE(row.first.ToString());
    FakeNode first([&] { return row.first; }), second;
    ActorClient client({first.endpoint(), second.endpoint()});
    const absl::Status status = AskOnce(client);
    EXPECT_EQ(status.ok() ? "" : Summary(status), row.second);
    EXPECT_EQ(first.calls(), 1);
    EXPECT_EQ(second.calls(), row.second.empty() ? 1 : 0);
  }
}

TEST(ActorClientTest, ALookupFailsOverAfterABrokenConnection) {
  FakeNode first([] { return absl::UnavailableError("Socket closed"); }), second;
  ActorClient client({first.endpoint(), second.endpoint()});
  EXPECT_EQ(client.Lookup("a").Wait().status(), absl::OkStatus());
  EXPECT_EQ(first.calls(), 1);
}

TEST(ActorClientTest, SaysThatANodeWithoutTheMethodIsTooOld) {
  FakeNode old([] { return absl::UnimplementedError("there is no such method"); });
  const DeadPort refusing;
  ActorClient client({old.endpoint(), refusing.endpoint()});
  const absl::Status status = AskOnce(client);
  EXPECT_EQ(Summary(status), "UNIMPLEMENTED REASON_UNSPECIFIED NOT_DELIVERED");
  EXPECT_THAT(std::string(status.message()), HasSubstr(old.endpoint() + " is too old"));
}

TEST(ActorClientTest, DoesNotRetryAfterATimeoutAndSendsTheNextCallElsewhere) {
  StalledNode stalled;
  FakeNode second;
  ActorClient client({stalled.endpoint(), second.endpoint()});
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

}  // namespace
}  // namespace troupe
