// Tests of the server with callers that behave, and with those that do not.
#include "server/rpc/rpc_server.h"

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/strings/escaping.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/transport/node_port.h"
#include "google/protobuf/wrappers.pb.h"
#include "proto/rpc_status.h"
#include "server/rpc/test_caller.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

using google::protobuf::BytesValue;
using Code = absl::StatusCode;

constexpr size_t kLargest = 100 << 10;

// Answers a number N with N bytes, and counts the times that all was taken. Ends when its caller has said all.
class Talk final : public RpcStream {
 public:
  explicit Talk(std::shared_ptr<RpcCall> call) : call_(std::move(call)) {}
  void Take(const std::string& message) override {
    BytesValue answer;
    answer.set_value(std::string(std::stoul(message), 'x'));
    call_->Send(answer);
    call_->WhenTaken([call = call_] {
      BytesValue taken;
      taken.set_value("taken");
      call->Send(taken);
    });
  }
  void CallerEnded() override { call_->Finish(absl::OkStatus()); }

 private:
  const std::shared_ptr<RpcCall> call_;
};

// Serves "/echo", "/big" and "/read" (an answer of as many bytes as the request says), "/read-here" (the same, at
// once), "/never" (which does not answer), "/freeze" (which holds up the server for 0.3 s), "/status", for operators,
// "/talk", a stream, "/subscribe" (one message of as many bytes as the request says, and no end) and "/poll".
class Served {
 public:
  explicit Served(RpcLimits limits = {}, Duration standstill = EventLoop::kStandstill,
                  const std::function<void(RpcServer&)>& prepare = nullptr)
      : loop_(std::make_shared<EventLoop>(standstill)), server_(Small(limits), Methods()) {
    if (prepare) prepare(server_);
    CHECK(port_.Listen("127.0.0.1:0").ok());
    port_.Accept([](int fd, Lane) { ::close(fd); },
                 [this](int fd, std::string first_bytes) { server_.Serve(fd, first_bytes, loop_); });
  }
  ~Served() {
    port_.Close();
    if (!closed_) Close();
    loop_->Stop();
  }
  void Close() {
    closed_ = true;
    server_.Close(absl::ZeroDuration());
  }

  int port() const { return std::stoi(port_.address().substr(port_.address().rfind(':') + 1)); }
  RpcServer& server() { return server_; }
  int answers_begun() const { return answers_begun_; }
  int64_t subscriptions() const { return subscription_.use_count() - 1; }
  std::shared_ptr<RpcCall> unanswered() {
    std::lock_guard lock(mutex_);
    return unanswered_;
  }

 private:
  static RpcLimits Small(RpcLimits limits) {
    limits.message_bytes = kLargest;
    return limits;
  }
  std::map<std::string, RpcMethod> Methods() {
    const auto echo = [](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
      BytesValue answer;
      answer.set_value(bytes);
      call->Finish(absl::OkStatus(), &answer);
    };
    const auto answer_here = [this](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
      ++answers_begun_;
      BytesValue answer;
      answer.set_value(std::string(std::stoul(bytes), 'x'));
      call->Finish(absl::OkStatus(), &answer);
    };
    const auto answer_bytes = [this](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
      ++answers_begun_;
      BytesValue answer;
      answer.set_value(std::string(std::stoul(bytes), 'x'));
      // Answers come from other threads, too.
      std::thread([call, answer] { call->Finish(absl::OkStatus(), &answer); }).detach();
    };
    const auto never = [this](const std::shared_ptr<RpcCall>& call, const std::string&) {
      std::lock_guard lock(mutex_);
      unanswered_ = call;
    };
    return {{"/echo", {.handle = echo}},
            {"/grpc.health.v1.Health/Check", {.handle = echo}},
            {"/status", {.for_operators = true, .handle = echo}},
            {"/freeze",
             {.handle =
                  [](const std::shared_ptr<RpcCall>& call, const std::string&) {
                    // To the server this is the same as a process that is frozen.
                    std::this_thread::sleep_for(std::chrono::milliseconds(300));
                    call->Finish(absl::OkStatus());
                  }}},
            {"/big", {.handle = answer_bytes}},
            {"/read", {.answers_may_be_large = true, .handle = answer_bytes}},
            {"/read-here", {.answers_may_be_large = true, .handle = answer_here}},
            {"/subscribe",
             {.kind = RpcMethod::Kind::kSubscription,
              .handle =
                  [this](const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
                    call->KeepUntilOver(subscription_);
                    call->SendBytes(std::string(std::stoul(bytes), 'x'));
                  }}},
            {"/poll", {.kind = RpcMethod::Kind::kLongPoll, .handle = never}},
            {"/fetch", {.kind = RpcMethod::Kind::kLongPoll, .handle = never, .counts_as_subscription = true}},
            {"/talk",
             {.kind = RpcMethod::Kind::kStream,
              .open = [](const std::shared_ptr<RpcCall>& call) -> std::unique_ptr<RpcStream> {
                return std::make_unique<Talk>(call);
              }}},
            {"/never", {.answers_may_be_large = true, .handle = never}}};
  }

  bool closed_ = false;
  const std::shared_ptr<void> subscription_ = std::make_shared<int>();
  std::atomic<int> answers_begun_ = 0;
  const std::shared_ptr<EventLoop> loop_;
  RpcServer server_;
  NodePort port_{loop_};
  std::mutex mutex_;
  std::shared_ptr<RpcCall> unanswered_;  // guarded by mutex_
};

// Returns the code of a call, or kOk.
Code CodeOf(TestCaller& caller, int32_t call) {
  const std::optional<TestCaller::Reply> reply = caller.Await(call);
  return reply ? static_cast<Code>(reply->status()) : Code::kUnavailable;
}

absl::Status DetailsOf(const TestCaller::Reply& reply) {
  std::string bytes;
  EXPECT_TRUE(absl::Base64Unescape(reply.headers.at("grpc-status-details-bin"), &bytes));
  return DecodeStatus(bytes);
}

TEST(RpcServerTest, ManyCallsOnOneConnectionAreAnsweredEachWithItsOwn) {
  Served served;
  TestCaller caller(served.port());
  std::vector<int32_t> calls;
  for (int i = 0; i < 100; ++i) calls.push_back(caller.Begin("/echo", TestCaller::Message(std::to_string(i))));
  for (int i = 0; i < 100; ++i) {
    const std::optional<TestCaller::Reply> reply = caller.Await(calls[static_cast<size_t>(i)]);
    ASSERT_TRUE(reply);
    EXPECT_EQ(reply->status(), 0);
    BytesValue answer;
    ASSERT_TRUE(answer.ParseFromString(reply->body.substr(5)));
    EXPECT_EQ(answer.value(), std::to_string(i));
  }
}

TEST(RpcServerTest, AdmissionComesBeforeTheMethodAndTheBodyAndRefusalsAreReported) {
  using Refusals = std::vector<std::pair<std::string, Code>>;
  Refusals refusals;
  {
    Served served({}, EventLoop::kStandstill, [&refusals](RpcServer& server) {
      server.SetAdmission([](const std::string&, const RemotePeer& peer, const std::string& authorization) {
        const bool known = authorization == "Bearer good" && peer.address == "127.0.0.2" && !peer.tls;
        return known ? absl::OkStatus() : absl::UnauthenticatedError("unknown");
      });
      server.SetRefusalObserver([&refusals](const std::string& path, Code code) { refusals.emplace_back(path, code); });
    });
    TestCaller caller(served.port(), "127.0.0.2");
    const auto with_token = [&caller](const std::string& path, const std::string& body) {
      return CodeOf(caller, caller.Begin(path, TestCaller::Message(body), true, {{"authorization", "Bearer good"}}));
    };
    EXPECT_EQ(CodeOf(caller, caller.Begin("/echo", "", /*whole=*/false)), Code::kUnauthenticated);
    EXPECT_EQ(CodeOf(caller, caller.Begin("/unknown", "")), Code::kUnauthenticated);
    EXPECT_EQ(with_token("/echo", ""), Code::kOk);
    EXPECT_EQ(with_token("/big", std::string(kLargest + 1, 'x')), Code::kInvalidArgument);
  }
  EXPECT_EQ(refusals, (Refusals{{"/echo", Code::kUnauthenticated},
                                {"/unknown", Code::kUnauthenticated},
                                {"/big", Code::kInvalidArgument}}));
}

TEST(RpcServerTest, WhatIsNoCallIsRefusedAloneAndTheOthersGoOn) {
  const struct Case {
    Code code;
    std::string path, body;
    std::vector<std::pair<std::string, std::string>> metadata = {};
  } cases[] = {
      {Code::kUnimplemented, "/steal", TestCaller::Message("")},
      {Code::kUnimplemented, "/echo", std::string("\1\0\0\0\1x", 6)},  // compressed
      {Code::kInvalidArgument, "/echo", TestCaller::Message(std::string(kLargest + 1, 'x'))},
      {Code::kInvalidArgument, "/echo", std::string("\0\x10\0\0\0x", 6)},  // the first byte of 256 MiB
      {Code::kInternal, "/echo", ""},
      {Code::kInternal, "/echo", std::string("\0\0\0\0\5x", 6)},  // one byte of five
      {Code::kInternal, "/echo", TestCaller::Message("1") + TestCaller::Message("2")},
      {Code::kResourceExhausted, "/echo", TestCaller::Message(""), {{"x-trace", std::string(20000, 'v')}}},
  };
  Served served;
  TestCaller caller(served.port());
  const int32_t other = caller.Begin("/never", TestCaller::Message(""));
  for (const Case& c : cases) {
    EXPECT_EQ(CodeOf(caller, caller.Begin(c.path, c.body, /*whole=*/true, c.metadata)), c.code) << c.path;
  }
  EXPECT_EQ(CodeOf(caller, caller.Begin("/echo", TestCaller::Message("still there?"))), Code::kOk);
  served.unanswered()->Finish(absl::NotFoundError("no"));
  EXPECT_EQ(CodeOf(caller, other), Code::kNotFound);
}

RpcLimits Impatient() {
  RpcLimits limits;
  limits.request_patience = limits.answer_patience = absl::Seconds(1);
  return limits;
}

TEST(RpcServerTest, AnAnswerThatIsNotTakenIsGivenUpAndWhatItHeldIsFree) {
  RpcLimits limits = Impatient();
  limits.held = {4096, 1 << 20, 8 << 20};
  Served served(limits);
  // No answer fits a window of no bytes.
  TestCaller still(served.port(), "127.0.0.2", /*window=*/0);
  std::vector<int32_t> calls;
  for (int i = 0; i < 20; ++i) calls.push_back(still.Begin("/big", TestCaller::Message("1000000")));
  // Others are served meanwhile, also with large answers.
  TestCaller other(served.port());
  EXPECT_EQ(CodeOf(other, other.Begin("/big", TestCaller::Message("1000000"))), Code::kOk);
  for (const int32_t call : calls) {
    const std::optional<TestCaller::Reply> reply = still.Await(call);
    ASSERT_TRUE(reply);
    constexpr uint32_t kCancel = 8;
    EXPECT_TRUE(reply->reset == kCancel || reply->status() == static_cast<int>(Code::kResourceExhausted));
  }
  TestCaller again(served.port(), "127.0.0.2");
  EXPECT_EQ(CodeOf(again, again.Begin("/big", TestCaller::Message("1000000"))), Code::kOk);
}

TEST(RpcServerTest, WhoAsksForMuchAndTakesNothingCausesLittleWork) {
  Served served;
  {
    TestCaller still(served.port(), "127.0.0.1", /*window=*/100);
    for (int i = 0; i < 300; ++i) still.Begin("/read-here", TestCaller::Message("1000000"));
    EXPECT_EQ(CodeOf(still, still.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  }
  EXPECT_TRUE(served.server().AwaitNone(absl::Seconds(20))) << "those that wait have gone with their caller";
  EXPECT_LE(served.answers_begun(), 4);
}

TEST(RpcServerTest, AStreamHearsWhenItsCallerHasTakenAll) {
  Served served;
  TestCaller caller(served.port(), "127.0.0.1", /*window=*/100'000);
  const int32_t call = caller.Begin("/talk", TestCaller::Message("50000"), /*whole=*/false);
  // A message has five bytes before it, and the value some more.
  EXPECT_TRUE(caller.AwaitBody(call, 50'000 + 5 + 5 + 7));
  TestCaller still(served.port(), "127.0.0.1", /*window=*/100);
  const int32_t stuck = still.Begin("/talk", TestCaller::Message("50000"), /*whole=*/false);
  EXPECT_TRUE(still.AwaitBody(stuck, 100));
}

TEST(RpcServerTest, WhatAStreamsCallerDoesNotTakeIsCounted) {
  RpcLimits limits;
  limits.held[static_cast<size_t>(Held::kStreamBytes)] = 8 << 20;
  Served served(limits);
  TestCaller still(served.port(), "127.0.0.1", /*window=*/100);
  const int32_t first = still.Begin("/talk", TestCaller::Message("500000"), /*whole=*/false);
  EXPECT_TRUE(still.AwaitBody(first, 100));
  EXPECT_EQ(served.server().refused_as_too_much(), 0);
  const int32_t more = still.Begin("/talk", TestCaller::Message("600000"), /*whole=*/false);
  EXPECT_EQ(CodeOf(still, more), Code::kResourceExhausted) << "a message that does not fit is not kept";
  EXPECT_EQ(served.server().refused_as_too_much(), 1);
}

TEST(RpcServerTest, ARefusedHealthCheckIsNoOverload) {
  RpcLimits limits;
  limits.held_for_operators[static_cast<size_t>(Held::kCalls)] = 0;
  Served served(limits);
  TestCaller caller(served.port());
  const int32_t check = caller.Begin("/grpc.health.v1.Health/Check", TestCaller::Message(""));
  EXPECT_EQ(CodeOf(caller, check), Code::kResourceExhausted);
  EXPECT_EQ(served.server().refused_as_too_much(), 0);
}

TEST(RpcServerTest, WhatWaitedWhileTheProcessWasFrozenIsNotBegun) {
  Served served({}, /*standstill=*/absl::Milliseconds(200));
  TestCaller caller(served.port());
  (void)caller.Begin("/freeze", TestCaller::Message(""));
  (void)caller.Begin("/big", TestCaller::Message("1"));
  EXPECT_TRUE(caller.AwaitEnd());
  EXPECT_EQ(served.answers_begun(), 0);
}

TEST(RpcServerTest, AStreamLastsLongerThanAMessageMayTake) {
  Served served(Impatient());
  TestCaller caller(served.port());
  const int32_t call = caller.Begin("/talk", TestCaller::Message("10"), /*whole=*/false);
  const int32_t half = caller.Begin("/talk", std::string("\0\0\0\0\5x", 6), /*whole=*/false);
  const std::optional<TestCaller::Reply> cut = caller.Await(half);
  ASSERT_TRUE(cut);
  EXPECT_NE(cut->reset, 0) << "half a message";
  EXPECT_EQ(CodeOf(caller, caller.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  EXPECT_TRUE(caller.AwaitBody(call, 10));
}

TEST(RpcServerTest, WhoTakesHisAnswersGetsThemAllHoweverManyHeAsksForAtOnce) {
  Served served;
  TestCaller caller(served.port());
  std::vector<int32_t> calls;
  for (int i = 0; i < 300; ++i) {
    calls.push_back(caller.Begin("/read", TestCaller::Message(i % 2 == 0 ? "100000" : "10")));
  }
  for (const int32_t call : calls) EXPECT_EQ(CodeOf(caller, call), Code::kOk);
}

TEST(RpcServerTest, AReadWhoseTurnDoesNotComeIsRefusedWithAHintBeforeItsDeadline) {
  Served served;
  TestCaller still(served.port(), "127.0.0.1", /*window=*/0);
  for (int i = 0; i < 100; ++i) still.Begin("/read", TestCaller::Message("1000000"));
  const std::optional<TestCaller::Reply> refused =
      still.Await(still.Begin("/read", TestCaller::Message("10"), /*whole=*/true, {{"grpc-timeout", "800m"}}));
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->status(), static_cast<int>(Code::kResourceExhausted));
  EXPECT_TRUE(RetryHintOf(DetailsOf(*refused)).has_value()) << "no hint when to try again";
}

TEST(RpcServerTest, ReadsThatWaitForSomethingElseHoldUpNoOthers) {
  Served served;
  TestCaller caller(served.port());
  for (int i = 0; i < 100; ++i) caller.Begin("/never", TestCaller::Message(""));
  EXPECT_EQ(CodeOf(caller, caller.Begin("/read", TestCaller::Message("10"))), Code::kOk);
}

TEST(RpcServerTest, ACallerThatReadsNothingIsCutOff) {
  Served served(Impatient());
  TestCaller still(served.port(), "127.0.0.1", /*window=*/(1U << 31) - 1);
  // This call ends only with its connection.
  still.Begin("/never", TestCaller::Message(""));
  // More than the system keeps for a connection.
  for (int i = 0; i < 60; ++i) still.Begin("/big", TestCaller::Message("1000000"));
  TestCaller other(served.port(), "127.0.0.2");
  EXPECT_EQ(CodeOf(other, other.Begin("/big", TestCaller::Message("1000000"))), Code::kOk);
  YieldUntil("the caller is gone", [&] { return served.unanswered()->gone(); });
  EXPECT_TRUE(still.AwaitEnd());
}

TEST(RpcServerTest, ACallerMayHoldAFewOfTheCallsAndOperatorsAreServedInAnyCase) {
  RpcLimits limits;
  limits.held[0] = 72;
  Served served(limits);
  // An address may hold 18, one connection 9 of them, and the next half of what is left.
  TestCaller greedy(served.port(), "127.0.0.2"), second(served.port(), "127.0.0.2");
  for (int i = 0; i < 8; ++i) greedy.Begin("/never", TestCaller::Message(""));
  EXPECT_EQ(CodeOf(greedy, greedy.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  for (int i = 0; i < 5; ++i) second.Begin("/never", TestCaller::Message(""));
  const std::optional<TestCaller::Reply> refused = second.Await(second.Begin("/echo", TestCaller::Message("")));
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->status(), static_cast<int>(Code::kResourceExhausted));
  EXPECT_TRUE(RetryHintOf(DetailsOf(*refused)).has_value()) << "no hint when to try again";
  EXPECT_EQ(CodeOf(second, second.Begin("/status", TestCaller::Message(""))), Code::kOk);
  TestCaller other(served.port(), "127.0.0.3");
  EXPECT_EQ(CodeOf(other, other.Begin("/echo", TestCaller::Message(""))), Code::kOk);
}

TEST(RpcServerTest, WaitingCallsHaveTheirOwnLimitsAndStreams) {
  RpcLimits limits;
  limits.held[0] = 8 * 100;
  limits.subscriptions = 8 * 300;
  limits.long_polls = 8 * 200;
  Served served(limits);
  auto caller = std::make_unique<TestCaller>(served.port());
  ASSERT_EQ(CodeOf(*caller, caller->Begin("/echo", TestCaller::Message(""))), Code::kOk);
  for (const auto& [path, share] : {std::pair{"/subscribe", 300}, {"/poll", 200}}) {
    for (int i = 0; i < share; ++i) caller->Begin(path, TestCaller::Message("1"));
    EXPECT_EQ(CodeOf(*caller, caller->Begin(path, TestCaller::Message("1"))), Code::kResourceExhausted);
  }
  EXPECT_EQ(served.server().refused_as_too_much(), 2);
  EXPECT_EQ(CodeOf(*caller, caller->Begin("/echo", TestCaller::Message(""))), Code::kOk);
  EXPECT_EQ(served.subscriptions(), 300);
  caller = nullptr;
  YieldUntil("all subscriptions have ended", [&] { return served.subscriptions() == 0; });
}

void ExpectAnAbandonedPollToCount(const std::string& path, const RpcLimits& limits) {
  Served served(limits);
  auto first = std::make_unique<TestCaller>(served.port());
  first->Begin(path, TestCaller::Message(""));
  ASSERT_EQ(CodeOf(*first, first->Begin("/echo", TestCaller::Message(""))), Code::kOk);
  first = nullptr;
  YieldUntil("the caller is gone", [&] { return served.unanswered()->gone(); });
  TestCaller second(served.port());
  const auto poll = [&] {
    return CodeOf(second, second.Begin(path, TestCaller::Message(""), /*whole=*/true, {{"grpc-timeout", "1m"}}));
  };
  EXPECT_EQ(poll(), Code::kResourceExhausted);
  // This takes the handler's only reference.
  second.Begin("/never", TestCaller::Message(""));
  ASSERT_EQ(CodeOf(second, second.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  EXPECT_EQ(poll(), Code::kDeadlineExceeded);
}

TEST(RpcServerTest, AnAbandonedLongPollCountsUntilItsHandlerLetsGo) {
  // One for a connection, and none while another of its address has one.
  ExpectAnAbandonedPollToCount("/poll", {.long_polls = 8});
  ExpectAnAbandonedPollToCount("/fetch", {.subscriptions = 8, .long_polls = 0});
}

TEST(RpcServerTest, AMessageBeyondTheBudgetEndsItsSubscriptionAndIsNotKept) {
  RpcLimits limits;
  limits.held[static_cast<size_t>(Held::kStreamBytes)] = 8 * 50'000;
  Served served(limits);
  TestCaller still(served.port(), "127.0.0.1", /*window=*/100);
  EXPECT_TRUE(still.AwaitBody(still.Begin("/subscribe", TestCaller::Message("30000")), 100));
  const std::optional<TestCaller::Reply> reply = still.Await(still.Begin("/subscribe", TestCaller::Message("30000")));
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->status(), static_cast<int>(Code::kResourceExhausted));
  EXPECT_EQ(reply->body, "");
}

TEST(RpcServerTest, ADrainDoesNotWaitForWaitingCallsEvenIfTheirCallerReadsNothing) {
  RpcLimits limits;
  limits.answer_patience = absl::Minutes(10);
  Served served(limits);
  TestCaller caller(served.port());
  const int32_t poll = caller.Begin("/poll", TestCaller::Message(""));
  ASSERT_EQ(CodeOf(caller, caller.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  TestCaller still(served.port(), "127.0.0.1", /*window=*/(1U << 31) - 1);
  // More than the system keeps for a connection.
  ASSERT_TRUE(still.AwaitBody(still.Begin("/subscribe", TestCaller::Message("20000000")), 1));
  const Instant began = EventLoop::Now();
  served.server().Drain(absl::Seconds(20));
  EXPECT_LT(EventLoop::Now() - began, absl::Seconds(20));
  EXPECT_TRUE(served.server().AwaitNone(absl::ZeroDuration()));
  EXPECT_EQ(CodeOf(caller, poll), Code::kUnavailable);
}

TEST(RpcServerTest, ARequestThatIsNeverWholeIsGivenUp) {
  Served served(Impatient());
  TestCaller caller(served.port());
  const std::optional<TestCaller::Reply> reply =
      caller.Await(caller.Begin("/echo", std::string("\0\0\0\0\5x", 6), /*whole=*/false));
  ASSERT_TRUE(reply);
  EXPECT_NE(reply->reset, 0u);
}

TEST(RpcServerTest, AHandlerIsToldThatItsCallerHasGone) {
  Served served;
  auto caller = std::make_unique<TestCaller>(served.port());
  caller->Begin("/never", TestCaller::Message(""));
  EXPECT_EQ(CodeOf(*caller, caller->Begin("/echo", TestCaller::Message(""))), Code::kOk);
  const std::shared_ptr<RpcCall> call = served.unanswered();
  ASSERT_NE(call, nullptr);
  EXPECT_FALSE(call->gone());
  caller = nullptr;
  YieldUntil("the caller is gone", [&] { return call->gone(); });
  EXPECT_FALSE(served.server().AwaitNone(absl::Milliseconds(10))) << "the handler has not come back yet";
  call->Finish(absl::OkStatus());
  EXPECT_TRUE(served.server().AwaitNone(absl::Seconds(20)));
}

TEST(RpcServerTest, AServerThatGoesRefusesNewCallsAndEndsTheOldWithAnUnknownOutcome) {
  Served served;
  TestCaller caller(served.port());
  const int32_t old = caller.Begin("/never", TestCaller::Message(""));
  EXPECT_EQ(CodeOf(caller, caller.Begin("/echo", TestCaller::Message(""))), Code::kOk);
  served.server().StartRefusing();
  const TestCaller::Reply refused = caller.Await(caller.Begin("/echo", TestCaller::Message(""))).value();
  // Clients of release 0.7 compare the text.
  EXPECT_EQ(refused.headers.at("grpc-message"), "this node is stopping; nothing was done");
  EXPECT_EQ(refused.status(), static_cast<int>(Code::kUnavailable));
  EXPECT_TRUE(IsNotApplied(DetailsOf(refused)));
  served.Close();
  EXPECT_EQ(CodeOf(caller, old), Code::kCancelled);
  EXPECT_TRUE(caller.AwaitEnd());
  served.unanswered()->Finish(absl::OkStatus());
}

}  // namespace
}  // namespace troupe
