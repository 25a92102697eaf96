// An application's actors on simulated nodes: typed lookup, and clients' calls through a node without the application.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/app/app_host.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_stream.h"
#include "cluster/app/payload_codec.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/cluster/cluster_nodes.h"
#include "tests/sim/harness/span_tree.h"
#include "tests/sim/harness/test_app.h"

namespace troupe::test::v1 {
namespace {

using absl::StatusCode;
using ::testing::EndsWith;
using ::testing::HasSubstr;

constexpr size_t kMailbox = 4;

actor::v1::Call JsonCall(const std::string& message, const std::string& json, const std::string& actor = "account") {
  actor::v1::Call call;
  call.set_actor(actor);
  call.set_message(message);
  call.set_json(json);
  return call;
}

void ExpectFailure(const absl::Status& status, StatusCode code, CallError::Reason reason,
                   CallError::Delivery delivery = CallError::NOT_DELIVERED) {
  EXPECT_EQ(status.code(), code) << status;
  const CallError error = CallErrorOf(status).value_or(CallError());
  EXPECT_EQ(error.reason(), reason) << status;
  EXPECT_EQ(error.delivery(), delivery) << status;
}

class TerminationLog : public Actor<TerminationLog> {
 public:
  TerminationLog(Ref<Deposit> watched, std::vector<ActorId>* log) : watched_(std::move(watched)), log_(*log) {}
  void Started(Context& context) { context.Watch(watched_); }
  void Handle(const Terminated& terminated, Context&) { log_.push_back(terminated.id); }

 private:
  Ref<Deposit> watched_;
  std::vector<ActorId>& log_;
};

// n1 runs no application. n2 and n3 do, and n2 was first.
class AppTest : public ::testing::Test {
 protected:
  AppTest() {
    nodes_.BeforeStart([this](const std::string& machine, sim::ClusterNode& node) {
      hosts_[machine] = std::make_unique<AppHost>(node.cluster, machine == "n1" ? App() : AccountApp(kMailbox));
    });
    nodes_.Found("n1");
    nodes_.Start("n2");
    nodes_.Start("n3");
    EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
    StartApp("n2");
    StartApp("n3");
  }

  void StartApp(const std::string& node) {
    EXPECT_TRUE(nodes_.Outcome(nodes_[node].cluster.Joined(absl::Seconds(30))).ok());
    EXPECT_TRUE(hosts_[node]->Start().ok());
    for (const char* other : {"n1", "n2", "n3"}) {
      if (!nodes_.up(other)) continue;
      EXPECT_TRUE(nodes_.Await([&] { return On(other).Resolve(node, "account").ok(); }));
    }
  }
  ActorRegistry& On(const std::string& node) { return hosts_[node]->registry(); }
  bool AwaitHolder(const std::string& node, Duration limit = absl::Seconds(30)) {
    const auto holds = [&] {
      const auto holder = On("n1").Resolve("", "account");
      return holder.ok() && holder->node.name == node;
    };
    return nodes_.Await(holds, limit);
  }

  template <typename Request, typename Response>
  Future<Response> Begin(void (CallRouter::*route)(Request, Duration, Done<Response>), Request request,
                         const std::string& via = "n1") {
    auto [future, reply] = MakeFuture<Response>();
    (hosts_[via]->router().*route)(std::move(request), absl::Seconds(1), std::move(reply));
    return std::move(future);
  }
  absl::StatusOr<actor::v1::Reply> Ask(actor::v1::Call call, const std::string& via = "n1") {
    return nodes_.Outcome(Begin(&CallRouter::Ask, std::move(call), via));
  }
  absl::Status Tell(actor::v1::Call call) { return nodes_.Outcome(Begin(&CallRouter::Tell, std::move(call))).status(); }
  int Amount() { return nodes_.Outcome(On("n1").Lookup<Deposit>("account")->Ask(DepositOf(0)))->amount(); }

  std::shared_ptr<CallStream> OpenStream() {
    const auto send = [this](const actor::v1::ServerFrames& batch) {
      for (const auto& frame : batch.frames()) EXPECT_TRUE(results_.emplace(frame.id(), frame).second);
    };
    return std::make_shared<CallStream>(
        hosts_["n1"]->router(), CallStream::Sink{.send = send,
                                                 .finish = [this](const absl::Status& status) { finished_ = status; },
                                                 .timeout_of = [](uint32_t) { return absl::Seconds(5); }});
  }

  std::map<uint64_t, actor::v1::ServerFrame> results_;
  std::optional<absl::Status> finished_;
  std::vector<ActorId> terminated_;
  std::map<std::string, std::unique_ptr<AppHost>> hosts_;
  sim::ClusterNodes nodes_{1};
};

TEST_F(AppTest, TheNameSelectsTheSameActorOnEveryNode) {
  int expected = 0;
  for (const char* node : {"n1", "n2", "n3"}) {
    const Ref<Deposit, Pad> account = On(node).Lookup<Deposit, Pad>("account").value();
    EXPECT_TRUE(account.Tell(DepositOf(1)));
    const absl::StatusOr<Balance> balance = nodes_.Outcome(Recipient<Deposit>(account).Ask(DepositOf(10)));
    ASSERT_TRUE(balance.ok()) << balance.status();
    EXPECT_EQ(balance->amount(), expected += 11);
    EXPECT_EQ(balance->node(), "n2");
  }
}

TEST_F(AppTest, NodeAndNameSelectThatNodesActor) {
  EXPECT_EQ(nodes_.Outcome(On("n1").Lookup<Deposit>("n3", "account")->Ask(DepositOf(1)))->node(), "n3");
  EXPECT_EQ(On("n2").Lookup<Deposit>("n1", "account").status().code(), StatusCode::kNotFound);
  actor::v1::Call call = JsonCall("Deposit", "{}");
  call.set_node("n3");
  EXPECT_EQ(Ask(call)->node(), "n3");
}

TEST_F(AppTest, AMessageThatTheActorDoesNotAcceptFailsAlikeLocallyAndRemotely) {
  for (const char* node : {"n1", "n2"}) {
    EXPECT_EQ(nodes_.Outcome(On(node).Lookup<Stranger>("account")->Ask(Stranger())).code(), StatusCode::kUnimplemented);
  }
}

TEST_F(AppTest, WatchersOnAllNodesLearnOfTermination) {
  std::vector<ActorId> expected;
  for (const char* node : {"n1", "n2"}) {
    const Ref<Deposit> account = On(node).Lookup<Deposit>("account").value();
    nodes_[node].system->Spawn<TerminationLog>(account, &terminated_);
    expected.push_back(account.id());
  }
  nodes_.RunFor(absl::Seconds(1));
  EXPECT_TRUE(terminated_.empty());
  EXPECT_TRUE(Tell(JsonCall("Quit", "{}")).ok());
  EXPECT_TRUE(nodes_.Await([&] { return terminated_.size() == 2; }));
  EXPECT_THAT(terminated_, ::testing::UnorderedElementsAreArray(expected));
}

TEST_F(AppTest, TheNameMovesWhenItsHostDiesAndStaysThereWhenItReturns) {
  nodes_.Kill("n2");
  ASSERT_TRUE(AwaitHolder("n3"));
  nodes_.Start("n2");
  StartApp("n2");
  nodes_.RunFor(absl::Seconds(5));
  EXPECT_EQ(Ask(JsonCall("Deposit", "{}"), "n2")->node(), "n3");
}

TEST_F(AppTest, AHostThatStopsHandsTheNameOverAtOnceUnlessItIsTheLast) {
  EXPECT_TRUE(nodes_.Outcome(hosts_["n2"]->HandOver(absl::Seconds(1))).ok());
  EXPECT_TRUE(AwaitHolder("n3", absl::Milliseconds(100)));
  nodes_.RunFor(absl::Seconds(1));
  EXPECT_TRUE(nodes_.Outcome(hosts_["n3"]->HandOver(absl::Seconds(1))).ok());
  nodes_.RunFor(absl::Seconds(1));
  ExpectFailure(Ask(JsonCall("Deposit", "{}")).status(), StatusCode::kUnavailable, CallError::HOST_UNAVAILABLE);
  EXPECT_EQ(Amount(), 0);
}

TEST_F(AppTest, AStoppingHostHandlesWhatItHasAccepted) {
  for (const std::string node : {"n2", "n3"}) {
    ASSERT_TRUE(AwaitHolder(node));
    const Ref<Deposit> account = On(node).Lookup<Deposit>(node, "account").value();
    ASSERT_TRUE(Tell(JsonCall("Pause", R"({"seconds":1})")).ok());
    ASSERT_TRUE(Tell(JsonCall("Deposit", R"({"amount":7})")).ok());
    Future<Balance> balance = account.Ask(DepositOf(0));
    EXPECT_TRUE(nodes_.Outcome(hosts_[node]->HandOver(absl::Seconds(5))).ok());
    EXPECT_TRUE(nodes_.Outcome(hosts_[node]->Drain(absl::Seconds(5))).ok());
    EXPECT_FALSE(account.alive());
    EXPECT_EQ(nodes_.Outcome(std::move(balance)).value_or(Balance()).amount(), 7);
    nodes_.RunFor(absl::Seconds(1));
  }
}

TEST_F(AppTest, RefsToTheSameActorAreEqual) {
  for (const char* node : {"n1", "n2"}) {
    const Ref<Deposit> account = On(node).Lookup<Deposit>("account").value();
    EXPECT_TRUE(account == *On(node).Lookup<Deposit>("n2", "account"));
    EXPECT_FALSE(account == *On(node).Lookup<Deposit>("n3", "account"));
  }
}

TEST_F(AppTest, ARefusalThatAHandlerPassesOnDoesNotCountAsUndelivered) {
  ExpectFailure(Ask(JsonCall("Reject", R"({"code":14,"text":"account has terminated"})")).status(),
                StatusCode::kUnavailable, CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED);
}

TEST_F(AppTest, RegistersActorsAtRunTimeOnlyIfTheirTypeIsExposed) {
  ActorRegistry& n2 = On("n2");
  const Address<TestAccount> second = n2.system().Spawn<TestAccount>(&n2);
  EXPECT_EQ(n2.Register("account", second).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(n2.Register("shard/1", second).code(), StatusCode::kInvalidArgument);
  EXPECT_TRUE(n2.Register("second", second).ok());
  EXPECT_TRUE(nodes_.Await([&] { return On("n1").Lookup<Deposit>("second").ok(); }));
  ActorRegistry& n1 = On("n1");
  EXPECT_EQ(n1.Register("third", n1.system().Spawn<TestAccount>(&n1)).code(), StatusCode::kFailedPrecondition);
}

TEST_F(AppTest, ANodeWithoutTheTypesRoutesJsonAndProtobuf) {
  EXPECT_EQ(Ask(JsonCall("Deposit", R"({"amount":5})"))->json(), R"({"amount":5,"node":"n2","padding":""})");
  actor::v1::Call call = JsonCall("troupe.test.v1.Deposit", "");
  call.set_protobuf(DepositOf(2).SerializeAsString());
  const actor::v1::Reply reply = Ask(call).value();
  EXPECT_EQ(reply.message(), "troupe.test.v1.Balance");
  Balance balance;
  ASSERT_TRUE(balance.ParseFromString(reply.protobuf()));
  EXPECT_EQ(balance.amount(), 7);
  EXPECT_EQ(Ask(JsonCall("Pause", "{}"))->json(), "{}");
}

TEST_F(AppTest, LookupDescribesTheMessages) {
  actor::v1::LookupRequest request;
  request.set_actor("account");
  const actor::v1::LookupResponse found = nodes_.Outcome(Begin(&CallRouter::Lookup, request)).value();
  EXPECT_EQ(found.node(), "n2");
  ASSERT_EQ(found.messages_size(), 5);
  EXPECT_EQ(found.messages(0).name(), "troupe.test.v1.Deposit");
  EXPECT_EQ(found.messages(0).reply(), "troupe.test.v1.Balance");
  EXPECT_EQ(found.messages(0).json_template(), R"({"amount":0})");
}

TEST_F(AppTest, ClientsReachOnlyWhatTheRegistryExposes) {
  ActorRegistry& n2 = On("n2");
  ASSERT_TRUE(nodes_["n2"].cluster.Register("internal", n2.system().Spawn<TestAccount>(&n2)).ok());
  ASSERT_TRUE(nodes_.Await([&] { return nodes_["n1"].cluster.Find("internal").has_value(); }));
  for (const char* name : {"internal", "gateway/n2", "membership", "account@n2", "nobody", ""}) {
    ExpectFailure(Ask(JsonCall("Deposit", "{}", name)).status(), StatusCode::kNotFound, CallError::UNKNOWN_ACTOR);
  }
}

TEST_F(AppTest, BadCallsAreNotDelivered) {
  actor::v1::Call garbage = JsonCall("Deposit", "");
  garbage.set_protobuf("\xff\xff");
  const struct {
    actor::v1::Call call;
    StatusCode code;
    CallError::Reason reason;
    const char* text;
  } cases[] = {
      {JsonCall("Stranger", "{}"), StatusCode::kUnimplemented, CallError::UNKNOWN_MESSAGE, "troupe.test.v1.Deposit"},
      {JsonCall("", "{}"), StatusCode::kInvalidArgument, CallError::MALFORMED, "`message`"},
      {JsonCall("Deposit", R"({"amount":1)"), StatusCode::kInvalidArgument, CallError::MALFORMED, R"({"amount":0})"},
      {JsonCall("Deposit", R"({"amout":1})"), StatusCode::kInvalidArgument, CallError::MALFORMED, "amout"},
      {JsonCall("Reject", R"({"causes":[1,null]})"), StatusCode::kInvalidArgument, CallError::MALFORMED, "null"},
      {JsonCall("Deposit", std::string(100000, '[')), StatusCode::kInvalidArgument, CallError::MALFORMED, "JSON"},
      {garbage, StatusCode::kInvalidArgument, CallError::MALFORMED, "not a valid"},
      {JsonCall("Deposit", std::string(kMaxCallPayloadBytes + 1, ' ')), StatusCode::kOutOfRange, CallError::TOO_LARGE,
       "limit"}};
  for (const auto& [call, code, reason, text] : cases) {
    for (const absl::Status& status : {Ask(call).status(), Tell(call)}) {
      ExpectFailure(status, code, reason);
      EXPECT_THAT(std::string(status.message()), HasSubstr(text));
      EXPECT_THAT(std::string(status.message()), EndsWith("; the message was not delivered"));
    }
  }
  EXPECT_EQ(Amount(), 0);
}

TEST_F(AppTest, AHandlersErrorIsMarkedWhateverItsCode) {
  for (const StatusCode code : {StatusCode::kUnavailable, StatusCode::kResourceExhausted, StatusCode::kNotFound,
                                StatusCode::kDeadlineExceeded}) {
    const absl::Status status = Ask(JsonCall("Reject", absl::StrCat(R"({"code":)", code, "}"))).status();
    ExpectFailure(status, code, CallError::APPLICATION, CallError::DELIVERED);
    EXPECT_EQ(status.message(), R"(rejected \377; the message was delivered)");
  }
}

TEST_F(AppTest, AnOversizeReplyIsAnErrorAfterDelivery) {
  ExpectFailure(Ask(JsonCall("Pad", R"({"bytes":5000000})")).status(), StatusCode::kOutOfRange, CallError::TOO_LARGE,
                CallError::DELIVERED);
}

TEST_F(AppTest, AFullMailboxRejectsAsksAndTells) {
  ASSERT_TRUE(Tell(JsonCall("Pause", R"({"seconds":3})")).ok());
  const actor::v1::Call deposit = JsonCall("Deposit", R"({"amount":1})");
  for (size_t i = 0; i < kMailbox; ++i) ASSERT_TRUE(Tell(deposit).ok());
  ExpectFailure(Tell(deposit), StatusCode::kResourceExhausted, CallError::MAILBOX_FULL);
  ExpectFailure(Ask(deposit).status(), StatusCode::kResourceExhausted, CallError::MAILBOX_FULL);
  nodes_.RunFor(absl::Seconds(4));
  EXPECT_EQ(Amount(), kMailbox);
}

TEST_F(AppTest, ASlowActorTimesOutBeforeTheClientsDeadline) {
  for (const char* via : {"n1", "n2"}) {
    const Instant began = nodes_.simulator().Now();
    ExpectFailure(Ask(JsonCall("Pause", R"({"seconds":2})"), via).status(), StatusCode::kDeadlineExceeded,
                  CallError::TIMEOUT, CallError::MAYBE_DELIVERED);
    EXPECT_LT(nodes_.simulator().Now() - began, absl::Seconds(1));
    nodes_.RunFor(absl::Seconds(2));
  }
}

TEST_F(AppTest, ABrokenConnectionLeavesTheOutcomeOpen) {
  Future<actor::v1::Reply> reply = Begin(&CallRouter::Ask, JsonCall("Pause", R"({"seconds":2})"));
  nodes_.RunFor(absl::Milliseconds(200));
  nodes_.BreakConnections("n1", "n2");
  ExpectFailure(nodes_.Outcome(std::move(reply)).status(), StatusCode::kUnknown, CallError::CONNECTION_LOST,
                CallError::MAYBE_DELIVERED);
}

TEST_F(AppTest, ADeadHostIsUnavailableUntilItRestarts) {
  nodes_.Kill("n2");
  nodes_.Kill("n3");
  ASSERT_TRUE(nodes_.AwaitView("n1", "n1 alive, n2 dead, n3 dead"));
  ExpectFailure(Ask(JsonCall("Deposit", "{}")).status(), StatusCode::kUnavailable, CallError::HOST_UNAVAILABLE);
  nodes_.Start("n2");
  StartApp("n2");
  EXPECT_EQ(Ask(JsonCall("Deposit", "{}"))->node(), "n2");
}

TEST_F(AppTest, AStreamKeepsTheOrderAndFinishesAfterItsLastResult) {
  actor::v1::ClientFrames frames;
  for (int id = 0; id < 4; ++id) frames.add_frames()->set_id(id);
  *frames.mutable_frames(0)->mutable_tell() = JsonCall("Deposit", R"({"amount":1})");
  *frames.mutable_frames(1)->mutable_ask() = JsonCall("Deposit", R"({"amount":2})");
  *frames.mutable_frames(2)->mutable_ask() = JsonCall("Stranger", "{}");
  const std::shared_ptr<CallStream> stream = OpenStream();
  stream->Receive(frames);
  stream->Close(absl::OkStatus());
  EXPECT_FALSE(finished_.has_value());
  ASSERT_TRUE(nodes_.Await([&] { return finished_.has_value(); }));
  EXPECT_EQ(results_[0].accepted().node(), "n2");
  EXPECT_THAT(results_[1].reply().json(), HasSubstr(R"("amount":3)"));
  EXPECT_EQ(results_[2].failure().error().reason(), CallError::UNKNOWN_MESSAGE);
  EXPECT_EQ(results_[3].failure().error().reason(), CallError::MALFORMED);
}

TEST_F(AppTest, AStreamRejectsCallsBeyondItsLimit) {
  actor::v1::ClientFrames frames;
  for (size_t id = 0; id <= CallStream::kMaxCalls; ++id) {
    actor::v1::ClientFrame& frame = *frames.add_frames();
    frame.set_id(id);
    *frame.mutable_ask() = JsonCall("Deposit", "{}");
  }
  OpenStream()->Receive(frames);
  ASSERT_EQ(results_.size(), 1);
  EXPECT_EQ(results_[CallStream::kMaxCalls].failure().error().reason(), CallError::OVERLOADED);
  EXPECT_TRUE(nodes_.Await([&] { return results_.size() == CallStream::kMaxCalls + 1; }));
}

TEST_F(AppTest, TheRouterLimitsTheBytesInFlight) {
  const actor::v1::Call call = JsonCall("Stranger", std::string(kMaxCallPayloadBytes, ' '));
  std::vector<Future<actor::v1::Reply>> replies;
  for (size_t bytes = 0; bytes < CallRouter::kMaxBytes; bytes += kMaxCallPayloadBytes) {
    replies.push_back(Begin(&CallRouter::Ask, call, "n2"));
  }
  ExpectFailure(Ask(call, "n2").status(), StatusCode::kResourceExhausted, CallError::OVERLOADED);
  EXPECT_EQ(nodes_.Outcome(std::move(replies.back())).status().code(), StatusCode::kUnimplemented);
  EXPECT_EQ(Ask(call, "n2").status().code(), StatusCode::kUnimplemented);
}

TEST_F(AppTest, EachCallOfAStreamIsTracedToItsHost) {
  sim::SpanTree of_stream;
  sim::SpanTree of_call;
  actor::v1::ClientFrames frames;
  *frames.add_frames()->mutable_tell() = JsonCall("Deposit", "{}");
  actor::v1::ClientFrame& ask = *frames.add_frames();
  ask.set_id(1);
  *ask.mutable_ask() = JsonCall("Deposit", "{}");
  ask.mutable_ask()->set_traceparent(of_call.traceparent());
  {
    const std::string parent = of_stream.traceparent();
    const TraceScope scope(parent);
    OpenStream()->Receive(frames);
  }
  ASSERT_TRUE(nodes_.Await([&] { return results_.size() == 2; }));
  for (const char* node : {"n1", "n2"}) {
    of_stream.Collect(nodes_[node].cluster.tracer());
    of_call.Collect(nodes_[node].cluster.tracer());
  }
  EXPECT_THAT(of_stream.Paths(),
              ::testing::Contains("troupe.actor.v1.ActorService/Tell@n1 > actor.tell@n1 > gateway.tell@n2"));
  EXPECT_THAT(of_call.Paths(),
              ::testing::Contains("troupe.actor.v1.ActorService/Ask@n1 > actor.ask@n1 > gateway.ask@n2"));
}

}  // namespace
}  // namespace troupe::test::v1
