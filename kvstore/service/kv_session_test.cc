// A session with a client that the test plays.
#include "kvstore/service/kv_session.h"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/executor/turn.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/service/test_service.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

class KvSessionTest : public KvServiceTest {
 protected:
  using Answer = kv::v1::SessionResponse::Answer;

  SessionCaller Caller() {
    return {.send =
                [this](const kv::v1::SessionResponse& response) {
                  ++messages_;
                  if (response.has_routes()) routes_ = response.routes();
                  for (const Answer& answer : response.answers()) answers_[answer.id()] = answer;
                  if (!takes_) untaken_ += response.ByteSizeLong();
                },
            .untaken = [this] { return untaken_; },
            .when_taken = [this](std::function<void()> then) { when_taken_ = std::move(then); },
            .end = [this](const absl::Status& why) { end_ = why; },
            .at_end_of_turn =
                [this](std::shared_ptr<EndOfTurnHook> hook) {
                  if (InActorTurn()) service_.router().executor().AtEndOfTurn(std::move(hook));
                  return InActorTurn();
                }};
  }

  absl::Status ErrorOf(uint64_t id) { return DecodeStatus(answers_.at(id).error()); }
  void AwaitAnswers(size_t count) {
    EXPECT_TRUE(simulator_.RunUntil([&] { return answers_.size() >= count; }, absl::Seconds(20))) << answers_.size();
  }

  SessionBudget budget_;
  int messages_ = 0;
  std::map<uint64_t, Answer> answers_;
  std::optional<kv::v1::Routes> routes_;
  std::optional<absl::Status> end_;
  bool takes_ = true;
  size_t untaken_ = 0;
  std::function<void()> when_taken_;
  std::shared_ptr<KvSession> session_ = std::make_shared<KvSession>(service_, budget_, Caller());
  kv::v1::SessionRequest request_;
};

TEST_F(KvSessionTest, ManyCallsInAMessageAreAnsweredInFewMessagesEachUnderItsId) {
  for (uint64_t i = 1; i <= 500; ++i) {
    auto& call = *request_.add_calls();
    call.set_id(i);
    call.mutable_increment()->set_key("sum");
    call.mutable_increment()->set_by(1);
  }
  session_->Take(request_);
  AwaitAnswers(500);
  int64_t sum = 0;
  for (const auto& [id, answer] : answers_) sum += answer.increment().value();
  EXPECT_EQ(sum, 500 * 501 / 2) << "each increment has a sum of its own";
  EXPECT_LT(messages_, 20);
  ASSERT_TRUE(routes_.has_value());
  EXPECT_EQ(routes_->shards_size(), 64);
  EXPECT_EQ(routes_->shards(63).last_slot(), 65535);
  EXPECT_EQ(budget_.calls, 0);
  EXPECT_EQ(budget_.bytes, 0);
}

TEST_F(KvSessionTest, WhatIsTooMuchOrMakesNoSenseIsRefusedAlone) {
  for (uint64_t i = 1; i <= kMaxSessionWrites + 1; ++i) {
    auto& call = *request_.add_calls();
    call.set_id(i);
    call.mutable_set()->set_key(std::to_string(i));
  }
  request_.add_calls()->set_id(5000);
  *request_.add_calls() = request_.calls(0);  // its id is taken
  session_->Take(request_);
  AwaitAnswers(kMaxSessionWrites + 2);
  EXPECT_TRUE(absl::IsResourceExhausted(ErrorOf(kMaxSessionWrites + 1)));
  EXPECT_TRUE(RetryHintOf(ErrorOf(kMaxSessionWrites + 1)).has_value());
  EXPECT_EQ(answers_.at(kMaxSessionWrites).response_case(), Answer::kSet);
  EXPECT_FALSE(ErrorOf(5000).ok());
}

TEST_F(KvSessionTest, EachCallWithoutARequestBringsTheRoutes) {
  for (uint64_t id = 1; id <= 2; ++id) {
    routes_.reset();
    request_.Clear();
    request_.add_calls()->set_id(id);
    session_->Take(request_);
    AwaitAnswers(id);
    ASSERT_TRUE(routes_.has_value());
    EXPECT_EQ(routes_->identities_size(), routes_->nodes_size());
  }
}

TEST_F(KvSessionTest, ACancelledCallHasNoAnswer) {
  for (uint64_t i = 1; i <= 2; ++i) {
    request_.add_calls()->set_id(i);
    request_.mutable_calls(static_cast<int>(i) - 1)->mutable_set()->set_key("k");
  }
  request_.add_calls()->set_cancel(1);
  session_->Take(request_);
  AwaitAnswers(1);
  simulator_.RunFor(absl::Seconds(1));
  EXPECT_EQ(answers_.size(), 1);
  EXPECT_TRUE(answers_.contains(2));
}

TEST_F(KvSessionTest, WhoTakesNoAnswersCausesLittleWorkAndGetsTheRestWhenHeTakesThem) {
  Set("large", std::string(1 << 20, 'x')).value();
  takes_ = false;
  for (uint64_t i = 1; i <= 100; ++i) {
    request_.add_calls()->set_id(i);
    request_.mutable_calls(static_cast<int>(i) - 1)->mutable_get()->set_key("large");
  }
  session_->Take(request_);
  simulator_.RunFor(absl::Seconds(1));
  const size_t ahead = answers_.size();
  EXPECT_LT(untaken_, 16 << 20);
  EXPECT_FALSE(end_.has_value());
  takes_ = true;
  for (size_t before = 0; answers_.size() < 100 && before != answers_.size();) {
    before = answers_.size();
    untaken_ = 0;
    if (when_taken_) std::exchange(when_taken_, nullptr)();
    simulator_.RunFor(absl::Seconds(1));
  }
  EXPECT_EQ(answers_.size(), 100) << ahead << " came ahead";
}

TEST_F(KvSessionTest, LargeValuesTakeTurnsThoughSmallOnesCameBefore) {
  Set("small", "s").value();
  Set("large", std::string(1 << 20, 'x')).value();
  for (uint64_t i = 1; i <= 500; ++i) {
    request_.add_calls()->set_id(i);
    request_.mutable_calls(static_cast<int>(i) - 1)->mutable_get()->set_key(i <= 100 ? "small" : "large");
  }
  takes_ = false;
  session_->Take(request_);
  simulator_.RunFor(absl::Seconds(1));
  EXPECT_GT(answers_.size(), 100);
  EXPECT_LT(untaken_, 16 << 20);
  EXPECT_FALSE(end_.has_value());
}

// The keys share a tag, and so a message to their replica.
class GroupedGetsTest : public KvSessionTest {
 protected:
  void SetUp() override { Set("{t}small", "s").value(); }
  void AddGet(uint64_t id, const std::string& key, uint32_t timeout_ms = 0) {
    auto& call = *request_.add_calls();
    call.set_id(id);
    call.set_timeout_ms(timeout_ms);
    call.mutable_get()->set_key(key);
  }
};

TEST_F(GroupedGetsTest, EachHasItsOwnValueOrError) {
  const std::string large(100'000, 'x');
  Set("{t}large", large).value();
  AddGet(1, "{t}missing");
  AddGet(2, "{t}large");
  AddGet(3, "");
  for (uint64_t id = 4; id <= 100; ++id) AddGet(id, "{t}small");
  session_->Take(request_);
  AwaitAnswers(100);
  EXPECT_TRUE(absl::IsNotFound(ErrorOf(1)));
  EXPECT_EQ(answers_.at(2).get().value(), large);
  EXPECT_TRUE(absl::IsInvalidArgument(ErrorOf(3)));
  for (uint64_t id = 4; id <= 100; ++id) EXPECT_EQ(answers_.at(id).get().value(), "s");
}

TEST_F(GroupedGetsTest, ALockedKeyDelaysOnlyItsOwnGetsEachUntilItsOwnTimeout) {
  const ShardId shard = map_.ShardOf("{t}");
  const auto send = [&](std::vector<WriteKey> writes, TxnPart::Phase phase) {
    const TxnPart part{.phase = phase, .attempt = TxnAttempt{.home = shard}.Name(), .verdict = {.succeeded = true}};
    router_.WritePart(shard, {.writes = std::move(writes), .part = std::make_shared<TxnPart>(part)}, absl::Seconds(1))
        .Then([](const auto& outcomes) { EXPECT_EQ(outcomes.status(), absl::OkStatus()); });
    simulator_.RunFor(absl::Milliseconds(100));
  };
  send({{"{t}locked", "new"}}, TxnPart::Phase::kLock);
  AddGet(2, "{t}locked", /*timeout_ms=*/1000);
  for (uint64_t id = 3; id <= 20; ++id) AddGet(id, "{t}locked", /*timeout_ms=*/9000);
  AddGet(1, "{t}small");
  session_->Take(request_);
  simulator_.RunFor(absl::Milliseconds(100));
  ASSERT_EQ(answers_.size(), 1);
  EXPECT_EQ(answers_.at(1).get().value(), "s");
  AwaitAnswers(2);
  EXPECT_FALSE(ErrorOf(2).ok());
  send({}, TxnPart::Phase::kFinish);
  AwaitAnswers(20);
  for (uint64_t id = 3; id <= 20; ++id) EXPECT_EQ(answers_.at(id).get().value(), "new");
}

TEST_F(KvSessionTest, WritesThatReturnValuesWaitForTheCallerButNotBeyondTheirTimeout) {
  const std::string large(1 << 20, 'x');
  for (uint64_t i = 1; i <= 20; ++i) {
    Set(std::to_string(i), large).value();
    auto& call = *request_.add_calls();
    call.set_id(i);
    call.mutable_set()->set_key(std::to_string(i));
    call.mutable_set()->set_return_previous(true);
  }
  takes_ = false;
  session_->Take(request_);
  simulator_.RunFor(absl::Seconds(6));
  EXPECT_EQ(answers_.at(1).set().previous().value(), large);
  ASSERT_LT(answers_.size(), 10);
  untaken_ = 0;
  std::exchange(when_taken_, nullptr)();
  AwaitAnswers(20);
  EXPECT_TRUE(absl::IsResourceExhausted(ErrorOf(20))) << ErrorOf(20);
  EXPECT_EQ(Get("20")->value(), large);
  EXPECT_EQ(budget_.calls, 0);
}

TEST_F(KvSessionTest, AMessageOfFarTooManyCallsEndsTheSession) {
  for (size_t i = 0; i <= 2 * kMaxSessionCalls; ++i) request_.add_calls()->set_cancel(1);
  session_->Take(request_);
  ASSERT_TRUE(end_.has_value());
  EXPECT_TRUE(absl::IsInvalidArgument(*end_)) << *end_;
}

TEST_F(KvSessionTest, WhoLeavesTooMuchUntakenIsCutOffWithTheReason) {
  request_.add_calls()->set_id(1);
  request_.mutable_calls(0)->mutable_set()->set_key("k");
  untaken_ = 25 << 20;
  session_->Take(request_);
  EXPECT_TRUE(simulator_.RunUntil([&] { return end_.has_value(); }, absl::Seconds(1)));
  EXPECT_TRUE(absl::IsResourceExhausted(*end_)) << *end_;
}

TEST_F(KvSessionTest, ItEndsWhenTheClientHasSaidAllAndAllIsAnswered) {
  request_.add_calls()->set_id(1);
  request_.mutable_calls(0)->mutable_set()->set_key("k");
  session_->Take(request_);
  session_->End();
  EXPECT_FALSE(end_.has_value());
  AwaitAnswers(1);
  simulator_.RunFor(absl::Milliseconds(1));
  ASSERT_TRUE(end_.has_value());
  EXPECT_TRUE(end_->ok());
}

}  // namespace
}  // namespace troupe
