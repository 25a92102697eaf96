// Calls about many keys, increments, and writes that come twice, as callers of the service see them.
#include <map>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "kvstore/service/test_service.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class KvBatchesTest : public KvServiceTest {
 protected:
  absl::StatusOr<kv::v1::BatchWriteResponse> Write(const std::map<std::string, std::string>& keys, bool not_atomic) {
    kv::v1::BatchWriteRequest request;
    for (const auto& [key, value] : keys) {
      request.add_writes()->set_key(key);
      request.mutable_writes(request.writes_size() - 1)->set_value(value);
    }
    request.set_not_atomic(not_atomic);
    return Call(service_, &KvService::BatchWrite, request);
  }
  absl::StatusOr<kv::v1::IncrementResponse> Increment(const std::string& key, int64_t by) {
    kv::v1::IncrementRequest request;
    request.set_key(key);
    request.set_by(by);
    return Call(service_, &KvService::Increment, request);
  }
};

TEST_F(KvBatchesTest, AnIncrementGivesTheSumOrSaysWhyNot) {
  EXPECT_EQ(Increment("visits", 2)->value(), 2);
  EXPECT_EQ(Increment("visits", -5)->value(), -3);
  EXPECT_EQ(Get("visits")->value(), "-3");
  Set("color", "red").value();
  const absl::Status no_number = Increment("color", 1).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(no_number));
  EXPECT_THAT(std::string(no_number.message()), HasSubstr("is not an integer"));
  EXPECT_EQ(StateIn(no_number)->value(), "red");
  Set("most", "9223372036854775807").value();
  EXPECT_THAT(std::string(Increment("most", 1).status().message()), HasSubstr("does not fit"));
  EXPECT_EQ(Get("most")->value(), "9223372036854775807");
}

TEST_F(KvBatchesTest, ASetTellsWhatWasThereWhenAsked) {
  kv::v1::SetRequest request;
  request.set_key("k");
  request.set_value(std::string(100'000, 'x'));
  request.set_return_previous(true);
  EXPECT_FALSE(Call(service_, &KvService::Set, request)->previous().exists());
  EXPECT_EQ(Call(service_, &KvService::Set, request)->previous().value().size(), 100'000);
}

TEST_F(KvBatchesTest, AWriteThatIsSentAgainIsDoneOnce) {
  kv::v1::IncrementRequest request;
  request.set_key("sum");
  request.set_by(3);
  request.mutable_request_id()->set_client(std::string(16, 'c'));
  request.mutable_request_id()->set_sequence(1024);
  request.mutable_request_id()->set_first_unacked(1);
  EXPECT_EQ(Call(service_, &KvService::Increment, request)->value(), 3);
  EXPECT_EQ(Call(service_, &KvService::Increment, request)->value(), 3);
  request.mutable_request_id()->set_sequence(1025);
  const absl::Status overrun = Call(service_, &KvService::Increment, request).status();
  EXPECT_TRUE(absl::IsInvalidArgument(overrun));
  EXPECT_THAT(std::string(overrun.message()), HasSubstr("still waits for the answer of write 1"));
  request.mutable_request_id()->set_client("short");
  EXPECT_TRUE(absl::IsInvalidArgument(Call(service_, &KvService::Increment, request).status()));
  EXPECT_EQ(Get("sum")->value(), "3");
}

TEST_F(KvBatchesTest, WritesThatGoTogetherNeedAllOfTheirConditions) {
  ASSERT_TRUE(Write({{"{t}a", "1"}, {"{t}b", "2"}}, /*not_atomic=*/false).ok());
  kv::v1::BatchWriteRequest request;
  request.add_writes()->set_key("{t}a");
  request.add_writes()->set_key("{t}b");
  request.mutable_writes(1)->mutable_condition()->set_value("other");
  EXPECT_TRUE(absl::IsFailedPrecondition(Call(service_, &KvService::BatchWrite, request).status()));
  EXPECT_EQ(Get("{t}a")->value(), "1") << "it was removed though the other could not be";
  request.mutable_writes(1)->mutable_condition()->set_value("2");
  EXPECT_TRUE(Call(service_, &KvService::BatchWrite, request).ok());
  EXPECT_TRUE(absl::IsNotFound(Get("{t}a").status()));
}

TEST_F(KvBatchesTest, WritesForThemselvesEachHaveAnOutcomeInTheirOrder) {
  Set("k7", "there").value();
  kv::v1::BatchWriteRequest request;
  request.set_not_atomic(true);
  for (int i = 0; i < 100; ++i) {
    auto& write = *request.add_writes();
    write.set_key("k" + std::to_string(i));
    write.set_value(std::to_string(i));
    write.mutable_condition()->set_exists(false);
  }
  const auto written = Call(service_, &KvService::BatchWrite, request);
  ASSERT_TRUE(written.ok()) << written.status();
  for (int i = 0; i < 100; ++i) {
    const auto& outcome = written->outcomes(i);
    EXPECT_EQ(outcome.code(), i == 7 ? 9 : 0) << outcome.message();
    EXPECT_EQ(Get("k" + std::to_string(i))->value(), i == 7 ? "there" : std::to_string(i));
  }
  EXPECT_EQ(written->outcomes(7).state().value(), "there");
}

TEST_F(KvBatchesTest, ABatchOfReadsHasEachKeyAndLeavesOutWhatHasNoRoom) {
  for (const char* key : {"a", "b", "c"}) Set(key, std::string(1'000'000, key[0])).value();
  Set("small", "1").value();
  kv::v1::BatchGetRequest request;
  for (const char* key : {"a", "none", "b", "c", "small"}) request.add_keys(key);
  const auto read = Call(service_, &KvService::BatchGet, request);
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->results(0).value().size(), 1'000'000);
  EXPECT_FALSE(read->results(1).exists());
  EXPECT_TRUE(read->results(3).exists());
  EXPECT_TRUE(read->results(3).value_left_out());
  EXPECT_EQ(read->results(4).value(), "1");
  for (int i = 0; i < 1000; ++i) request.add_keys("k");
  EXPECT_TRUE(absl::IsInvalidArgument(Call(service_, &KvService::BatchGet, request).status()));
}

class KvScanTest : public KvBatchesTest {
 protected:
  KvScanTest() {
    std::map<std::string, std::string> keys;
    for (int i = 0; i < 3000; ++i) {
      keys["k" + std::to_string(i)] = std::string(2000, 'b');
      if (keys.size() < 1000) continue;
      EXPECT_TRUE(Write(keys, /*not_atomic=*/true).ok());
      all_.merge(keys);
      keys.clear();
    }
  }

  // Scans, and calls `between` when the first message has come.
  absl::Status Scan(const std::function<void()>& between) {
    std::optional<absl::Status> end;
    std::function<void()> next;
    service_.Scan({}, absl::InfiniteDuration(),
                  {.take =
                       [&](const kv::v1::ScanResponse& response, std::function<void()> then) {
                         for (const kv::v1::Entry& entry : response.entries()) seen_[entry.key()] = entry.value();
                         next = std::move(then);
                       },
                   .end = [&](const absl::Status& status) { end = status; }});
    while (!end.has_value()) {
      simulator_.RunUntil([&] { return next != nullptr || end.has_value(); }, absl::Seconds(10));
      if (next == nullptr) continue;
      if (seen_.size() == 1000) between();
      std::exchange(next, nullptr)();
    }
    return *end;
  }

  std::map<std::string, std::string> all_, seen_;
};

TEST_F(KvScanTest, WhatIsWrittenWhileAScanGoesOnDoesNotShow) {
  const absl::Status end = Scan([this] {
    for (const char* key : {"k0", "k999", "k2999"}) Set(key, "after").value();
  });
  EXPECT_TRUE(end.ok()) << end;
  EXPECT_EQ(seen_, all_);
}

TEST_F(KvScanTest, AMomentIsHeldForAMinuteAndThenTheScanSaysSo) {
  EXPECT_TRUE(absl::IsAborted(Scan([this] { simulator_.RunFor(absl::Seconds(62)); })));
  EXPECT_LT(seen_.size(), all_.size());
}

// A shard answers a reused request ID from its deduplication table, so it gives the short reply of a faulty peer.
TEST_F(KvBatchesTest, AReplyWithFewerOutcomesThanWritesIsAnError) {
  WriteKeys request{.writes = {{"{t}a", "1"}}, .id = {{1, 2}, /*sequence=*/1, /*first_unacked=*/1}};
  const auto write = [&] {
    std::optional<absl::Status> status;
    router_.Write(request, absl::Seconds(5)).Then([&](const auto& outcomes) { status = outcomes.status(); });
    simulator_.RunUntil([&] { return status.has_value(); }, absl::Seconds(10));
    return status.value_or(absl::InternalError("no response"));
  };
  ASSERT_EQ(write(), absl::OkStatus());
  request.writes.push_back({"{t}b", "2"});
  EXPECT_EQ(write().code(), absl::StatusCode::kUnknown);
}

}  // namespace
}  // namespace troupe
