// MessagingClient and VirtualActorClient, with a node in this process. tests/process/failover/cpp_messaging_test.py
// has their failovers.
#include <glog/logging.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <memory>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/test_app.h"
#include "troupe/client.h"
#include "troupe/node.h"

namespace troupe::test::v1 {
namespace {

using enum absl::StatusCode;

constexpr absl::Duration kLong = absl::Seconds(50);

// Returns the first 64 KiB that any thread writes to stderr while `action` runs.
std::string StderrOf(const std::function<void()>& action) {
  std::FILE* const file = std::tmpfile();
  CHECK(file != nullptr);
  const int original = dup(STDERR_FILENO);
  dup2(fileno(file), STDERR_FILENO);
  action();
  dup2(original, STDERR_FILENO);
  close(original);
  std::string text(64 << 10, '\0');
  CHECK_EQ(std::fseek(file, 0, SEEK_SET), 0);
  text.resize(std::fread(text.data(), 1, text.size(), file));
  std::fclose(file);
  return text;
}

void WaitUntil(const std::function<bool()>& condition) {
  const absl::Time deadline = absl::Now() + kLong;
  while (!condition() && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(2));
  EXPECT_TRUE(condition());
}

std::atomic<bool> jobs_fail = false;

class FailingJob : public DurableActor<Balance> {
 public:
  absl::StatusOr<Balance> Handle(const Deposit& deposit, Context&) {
    if (jobs_fail) return absl::InvalidArgumentError("broken");
    mutable_state().set_amount(deposit.amount());
    return state();
  }
};

class MessagingClientTest : public ::testing::Test {
 protected:
  static std::unique_ptr<Node> Start(const std::string& listen) {
    App app;
    app.Virtual<FailingJob, Deposit>("job", VirtualOptions{.retry = {.max_attempts = 1}});
    app.Virtual<FailingJob, Deposit>("retried",
                                     VirtualOptions{.retry = {.max_attempts = 10'000, .backoff_multiplier = 1}});
    NodeOptions options;
    options.config.listen = listen;
    options.config.name = "n1";
    options.config.shards = "1";
    options.config.data_dir =
        std::filesystem::path(::testing::TempDir()) / ::testing::UnitTest::GetInstance()->current_test_info()->name();
    return Node::Start(options, app).value();
  }

  // Returns once the subscription is open. It drains when the thread is stopped.
  std::jthread Subscribe(const MessagingClient::Handler& handler, SubscribeOptions options) {
    options.on_open = [this] { opened_ = true; };
    std::jthread thread([=, this](std::stop_token stop) mutable {
      options.drain = std::move(stop);
      EXPECT_EQ(client_.Subscribe("#", handler, options, kLong), absl::OkStatus());
    });
    WaitUntil([this] { return opened_.load(); });
    return thread;
  }

  std::unique_ptr<Node> node_ = Start("127.0.0.1:0");
  MessagingClient client_{{node_->address()}};
  std::atomic<bool> opened_ = false;
};

TEST_F(MessagingClientTest, OrderedHandlersOverlapOnlyAcrossTopics) {
  std::string slow;
  std::atomic<int> quick = 0;
  const auto handler = [&](const PubSubMessage& message) {
    if (message.data == "1") WaitUntil([&] { return quick == 2; });
    if (message.topic == "slow") slow += message.data;
    if (message.topic == "quick") ++quick;
    return absl::OkStatus();
  };
  std::jthread subscriber = Subscribe(handler, {.concurrency = 2, .ordered = true});
  const std::vector<PubSubMessage> messages = {{"slow", "1"}, {"slow", "2"}, {"slow", "3"}, {"quick"}, {"quick"}};
  EXPECT_EQ(client_.PublishAll(messages, kLong), absl::OkStatus());
  subscriber = {};
  EXPECT_EQ(slow, "123");
}

TEST_F(MessagingClientTest, ASubscriptionKeepsToItsConcurrencyUnderABacklog) {
  std::atomic<int> started = 0, running = 0;
  const auto handler = [&](const PubSubMessage&) {
    EXPECT_LE(++running, 3);
    ++started;
    WaitUntil([&] { return started >= 3; });
    --running;
    return absl::OkStatus();
  };
  EXPECT_EQ(client_.Subscribe("a", handler, {.concurrency = 0}).code(), kInvalidArgument);
  std::jthread subscriber = Subscribe(handler, {.concurrency = 3});
  EXPECT_EQ(client_.PublishAll(std::vector<PubSubMessage>(3000, {"a"}), kLong), absl::OkStatus());
  subscriber = {};
  EXPECT_EQ(started, 3000);
}

TEST_F(MessagingClientTest, AnExceptionRejectsAndADrainWaitsForTheAcknowledgement) {
  std::atomic<int> deliveries = 0;
  std::jthread subscriber;
  const auto handler = [&](const PubSubMessage&) {
    if (++deliveries == 1) throw std::runtime_error("\xff");
    subscriber.request_stop();
    absl::SleepFor(absl::Milliseconds(300));
    return absl::OkStatus();
  };
  subscriber = Subscribe(handler, {.concurrency = 2});
  EXPECT_EQ(client_.PublishAcked({"a"}, {}, kLong).value().attempts, 2U);
}

TEST_F(MessagingClientTest, ADrainWhileReconnectingReportsAGap) {
  std::atomic<bool> disconnected = false;
  int gaps = 0;
  SubscribeOptions options;
  options.on_disconnect = [&](const absl::Status&) { disconnected = true; };
  options.on_gap = [&](uint64_t) { ++gaps; };
  std::jthread subscriber = Subscribe([](const PubSubMessage&) { return absl::OkStatus(); }, options);
  node_ = nullptr;
  WaitUntil([&] { return disconnected.load(); });
  subscriber = {};
  EXPECT_EQ(gaps, 1);
}

TEST_F(MessagingClientTest, LeavingAConsumerCommitsExactlyWhatWasHandled) {
  const DurableTopicRef topic = client_.topic("log");
  std::string seen;
  const auto consume = [&](const std::string& last, const absl::Status& outcome) {
    std::stop_source stop;
    const auto handler = [&](const TopicRecord& record) {
      seen += record.data;
      if (record.data != last) return absl::OkStatus();
      if (outcome.ok()) stop.request_stop();
      return outcome;
    };
    return topic.Consume("c", handler, {.max_messages = 3, .stop = stop.get_token()}, kLong).code();
  };
  EXPECT_EQ(consume("", {}), kNotFound);
  EXPECT_TRUE(topic.Create({}, kLong).value());
  const std::vector<TopicRecord> records = {{"a"}, {"b"}, {"c"}, {"d"}, {"e"}};
  for (int i = 0; i < 2; ++i) EXPECT_EQ(topic.AppendAll(records, {.idempotency_key = "k"}, kLong).value(), 1U);
  EXPECT_EQ(topic.Append({"f"}, {.idempotency_key = ""}, kLong).status().code(), kInvalidArgument);
  EXPECT_EQ(consume("b", {}), kOk);
  EXPECT_EQ(consume("d", absl::UnavailableError("")), kUnavailable);
  EXPECT_EQ(consume("e", {}), kOk);
  EXPECT_EQ(topic.Rewind("c", 2, kLong), absl::OkStatus());
  EXPECT_EQ(consume("e", {}), kOk);
  EXPECT_EQ(seen, "abcddebcde");
}

TEST_F(MessagingClientTest, ANewConsumerHasACursorBeforeItsFirstRecord) {
  const DurableTopicRef topic = client_.topic("log");
  ASSERT_TRUE(topic.Create({}, kLong).value());
  ASSERT_TRUE(topic.Append({"a"}, {}, kLong).ok());
  const auto handler = [&](const TopicRecord&) {
    EXPECT_EQ(topic.Fetch({.consumer = "c"}, kLong).value().cursor, 1U);
    return absl::AbortedError("");
  };
  EXPECT_EQ(topic.Consume("c", handler, {}, kLong).code(), kAborted);
}

TEST_F(MessagingClientTest, AGapIsLoggedUnlessTheProgramHandlesIt) {
  const DurableTopicRef topic = client_.topic("log");
  ASSERT_TRUE(topic.Create({.max_messages = 1}, kLong).value());
  ASSERT_TRUE(topic.AppendAll(std::vector<TopicRecord>(3), {}, kLong).ok());
  const auto log_of = [&](const ConsumeOptions& options) {
    EXPECT_EQ(topic.Rewind("c", 1, kLong), absl::OkStatus());
    const auto leave = [](const TopicRecord&) { return absl::AbortedError(""); };
    return StderrOf([&] { EXPECT_EQ(topic.Consume("c", leave, options, kLong).code(), kAborted); });
  };
  const auto has_gap = ::testing::HasSubstr("c of the topic log has missed records, because retention has deleted 2");
  EXPECT_THAT(log_of({}), has_gap);
  uint64_t skipped = 0;
  EXPECT_THAT(log_of({.on_gap = [&](uint64_t records) { skipped = records; }}), ::testing::Not(has_gap));
  EXPECT_EQ(skipped, 2U);
}

TEST_F(MessagingClientTest, AWorkerReturnsResultsAndErrorsWhileItDrains) {
  const WorkerPoolRef pool = client_.worker_pool("p");
  std::atomic<int> started = 0;
  std::stop_source drain;
  const auto handler = [&](const WorkerTask& task) -> WorkerPoolRef::Result {
    if (++started == 3) drain.request_stop();
    WaitUntil([&] { return drain.stop_requested(); });
    absl::SleepFor(absl::Milliseconds(200));
    return std::string(std::stoul(task.data), 'x');
  };
  const std::jthread worker(
      [&] { EXPECT_EQ(pool.Serve(handler, {.size = 3, .drain = drain.get_token()}, kLong).code(), kOk); });
  const auto results = pool.SubmitAll(std::vector<std::string>{"2", "no number", "2000000"}, kLong).value();
  EXPECT_EQ(results[0].value(), "xx");
  EXPECT_EQ(results[1].status().code(), kUnknown);
  EXPECT_EQ(results[2].status().code(), kOutOfRange);
}

TEST_F(MessagingClientTest, ACancelledWorkerLeavesItsTaskToTheNext) {
  const WorkerPoolRef pool = client_.worker_pool("p");
  std::stop_source cancel;
  const auto handler = [&](const WorkerTask& task) {
    if (cancel.request_stop()) WaitUntil([&] { return task.cancelled.stop_requested(); });
    return std::to_string(task.attempt);
  };
  const std::jthread workers([&](std::stop_token stop) {
    EXPECT_EQ(pool.Serve(handler, {.cancel = cancel.get_token()}, kLong).code(), kCancelled);
    EXPECT_EQ(pool.Serve(handler, {.drain = stop}, kLong).code(), kOk);
  });
  EXPECT_EQ(pool.Submit("", kLong).value(), "2");
}

TEST_F(MessagingClientTest, AStatePoolIsListedUpdatedAndWatchedUntilItIsDeleted) {
  const StatePoolRef pool = client_.state_pool("p");
  std::string json = R"({"n":1)";
  for (int i = 1; i < 2500; ++i) json += ",\"" + std::to_string(i) + "\":0";
  EXPECT_TRUE(pool.Create(json + "}", 0, kLong).value());
  int keys = 0;
  EXPECT_EQ(pool.ForEachKey(
                {}, [&](const std::string&) { return ++keys > 0; }, kLong),
            absl::OkStatus());
  EXPECT_EQ(keys, 2500);
  EXPECT_EQ(pool.Update({StateEdit::Remove({"n"})}, 7, kLong).status().code(), kFailedPrecondition);
  EXPECT_EQ(pool.Update({StateEdit::Set({"a", "b"}, "[]"), StateEdit::Add({"n"}, "2")}, 1, kLong).value().sums[1], "3");
  EXPECT_EQ(pool.Get({"a"}, kLong).value().json, R"({"b":[]})");
  std::string seen;
  const auto handler = [&](const StatePoolRef::Value& value) {
    seen += value.json + ";";
    return value.json.empty() ? pool.Delete(kLong).status()
                              : pool.Update({StateEdit::Remove({"n"})}, 0, kLong).status();
  };
  EXPECT_EQ(pool.Watch({"n"}, handler, {}, kLong).code(), kNotFound);
  EXPECT_EQ(seen, "3;;");
}

TEST_F(MessagingClientTest, AWaitForAJobOutlastsARestart) {
  jobs_fail = true;
  VirtualActorClient jobs({node_->address()});
  ASSERT_EQ(ActorClient({node_->address()}).Tell("retried:1", DepositOf(5), {.timeout = kLong}).Wait().status().code(),
            kOk);
  EXPECT_EQ(jobs.StatusOf("retried:1", kLong).value().queued(), 1U);
  EXPECT_EQ(jobs.WaitUntilIdle("retried:1", absl::Milliseconds(200)).status().code(), kDeadlineExceeded);
  const std::jthread waiter([&] { EXPECT_TRUE(jobs.WaitUntilIdle("retried:1", kLong).value().has_state()); });
  const std::string address = node_->address();
  node_.reset();
  jobs_fail = false;
  node_ = Start(address);
}

TEST_F(MessagingClientTest, AJobIsAwaitedReplayedListedAndDeleted) {
  jobs_fail = true;
  VirtualActorClient jobs({node_->address()});
  ASSERT_EQ(ActorClient({node_->address()}).Tell("job:1", DepositOf(5), {.timeout = kLong}).Wait().status().code(),
            kOk);
  EXPECT_EQ(jobs.WaitUntilIdle("job:1", kLong).value().dead_letter_count(), 1U);
  int letters = 0;
  for (const char* of : {"job", "job:1", "job:2"}) {
    EXPECT_EQ(jobs.ForEachDeadLetter(
                  of, [&](const auto&) { return ++letters > 0; }, kLong),
              absl::OkStatus());
  }
  EXPECT_EQ(letters, 2);
  EXPECT_EQ(jobs.ReplayType("job", kLong).value().count(), 1U);
  EXPECT_EQ(jobs.WaitUntilIdle("job:1", kLong).value().dead_letter_count(), 1U);
  jobs_fail = false;
  EXPECT_EQ(jobs.Replay("job:1", kLong).value(), 1U);
  EXPECT_TRUE(jobs.WaitUntilIdle("job:1", absl::InfiniteDuration()).value().has_state());
  const auto remove = [&](const std::string& name) { return jobs.Delete(name, kLong).value(); };
  EXPECT_EQ(jobs.ForEachActor("job", remove, kLong), absl::OkStatus());
  EXPECT_FALSE(jobs.StatusOf("job:1", kLong).value().exists());
}

}  // namespace
}  // namespace troupe::test::v1
