// The round trips of streams: pub/sub, worker pools, sessions and actors' workers. Subscribers and a pool's workers
// are at another node than the caller.
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/app/app_host.h"
#include "cluster/app/call_stream.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/workers/worker_pools.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/service/kv_session.h"
#include "tests/progress/round_trip_fixture.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::sim {
namespace {

namespace api = messaging::v1;

template <typename Response>
struct MergingSink final : ClientSink {
  void Send(std::string_view bytes) override { EXPECT_TRUE(all.MergeFromString(std::string(bytes))); }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()>) override {}
  void Finish(const absl::Status&) override {}

  Response all;
};

class MessagingRoundTripsTest : public RoundTripFixture {
 protected:
  void SetUp() override {
    RoundTripFixture::SetUp();
    cluster_.simulator().RunFor(absl::Seconds(5));
  }

  PubSub& PubSubOn(const std::string& node) { return cluster_.node(node)->pubsub(); }
  WorkerPools& PoolsOn(const std::string& node) { return cluster_.node(node)->worker_pools(); }

  auto ExpectSuccess() {
    answered_ = false;
    return [this](const auto& response) {
      EXPECT_EQ(response.status(), absl::OkStatus());
      answered_ = true;
    };
  }
  int RoundTripsToAnswer() {
    return RoundTripsUntil([this] { return answered_; });
  }

 private:
  bool answered_ = false;
};

TEST_F(MessagingRoundTripsTest, PublishAndSubscribe) {
  const auto sink = std::make_shared<MergingSink<api::SubscribeResponse>>();
  const auto subscriber = PubSubOn("n1").Subscribe(sink);
  subscriber->Receive(Parsed<api::SubscribeRequest>("open { pattern: 'news' }"));
  EXPECT_EQ(RoundTripsUntil([&] { return sink->all.opened(); }), 1);

  PubSub& pubsub = PubSubOn("entry");
  pubsub.Publish(Parsed<api::PublishRequest>("messages { topic: 'news' }").SerializeAsString(), kTimeout,
                 ExpectSuccess());
  EXPECT_EQ(RoundTripsToAnswer(), 0);
  EXPECT_LE(RoundTripsUntil([&] { return sink->all.messages_size() == 1; }), 1);
  EXPECT_EQ(Trips(pubsub, &PubSub::ListSubscriptions), 1);

  const auto publish_and_acknowledge = [&] {
    pubsub.PublishAcked(Parsed<api::PublishAckedRequest>("message { topic: 'news' }"), kTimeout, ExpectSuccess());
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return sink->all.messages_size() == 2; }, kTimeout));
    api::SubscribeRequest ack;
    ack.add_acks()->set_token(sink->all.messages(1).ack_token());
    subscriber->Receive(ack);
    RoundTripsToAnswer();
  };
  EXPECT_EQ(RoundTripsOf(publish_and_acknowledge), 1);
}

TEST_F(MessagingRoundTripsTest, WorkerPools) {
  constexpr int kTasks = 50;
  const auto sink = std::make_shared<MergingSink<api::WorkResponse>>();
  const auto worker = PoolsOn("n1").Work(sink);
  worker->Receive(Parsed<api::WorkRequest>("open { pool: 'jobs' size: 50 }"));
  EXPECT_EQ(RoundTripsUntil([&] { return sink->all.opened(); }), 0);

  const auto submit_and_work = [&] {
    auto request = Parsed<api::SubmitRequest>("pool: 'jobs'");
    for (int i = 0; i < kTasks; ++i) request.add_tasks();
    const auto handle = PoolsOn("entry").Submit(request, kTimeout, ExpectSuccess());
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return sink->all.tasks_size() == kTasks; }, kTimeout));
    api::WorkRequest results;
    for (const api::PoolTask& task : sink->all.tasks()) results.add_results()->set_token(task.token());
    worker->Receive(results);
    RoundTripsToAnswer();
  };
  EXPECT_EQ(RoundTripsOf(submit_and_work), 2);
  PoolsOn("entry").List(kTimeout, ExpectSuccess());
  EXPECT_EQ(RoundTripsToAnswer(), 1);
}

TEST_F(MessagingRoundTripsTest, CallsOfASessionRunSideBySide) {
  SessionBudget budget;
  kv::v1::SessionResponse all;
  const auto session =
      std::make_shared<KvSession>(entry().kv(), budget,
                                  SessionCaller{.send = [&](const auto& response) { all.MergeFrom(response); },
                                                .untaken = [] { return size_t{0}; },
                                                .when_taken = [](const std::function<void()>&) {},
                                                .end = [](const absl::Status&) {}});
  for (const char* const kind : {"set", "get"}) {
    std::string calls;
    for (int i = 0; i < 50; ++i) absl::StrAppend(&calls, "calls { id: ", i + 1, " ", kind, " { key: 'k", i, "' } }");
    all.Clear();
    session->Take(Parsed<kv::v1::SessionRequest>(calls));
    EXPECT_LE(RoundTripsUntil([&] { return all.answers_size() == 50; }), 2) << kind;
    for (const auto& answer : all.answers()) EXPECT_TRUE(answer.has_set() || answer.has_get());
  }
}

TEST_F(MessagingRoundTripsTest, AskOnAStreamToAWorkersActor) {
  const auto sink = std::make_shared<MergingSink<actor::v1::HostResponse>>();
  const auto worker = entry().virtual_actors().OpenWorker(sink);
  worker->Receive(Parsed<actor::v1::HostRequest>(
      "open { concurrency: 1 types { name: 'job' durable: true methods { name: 'run' } } }"));
  EXPECT_LE(RoundTripsUntil([&] { return sink->all.opened(); }), 10);
  cluster_.simulator().RunFor(absl::Seconds(2));

  actor::v1::ServerFrames replies;
  const auto stream = std::make_shared<CallStream>(
      entry().app_host().router(), CallStream::Sink{.send = [&](const auto& frames) { replies = frames; },
                                                    .finish = [](const absl::Status&) {},
                                                    .timeout_of = [](uint32_t) { return kTimeout; }});
  const auto ask = [&] {
    replies.Clear();
    sink->all.Clear();
    stream->Receive(Parsed<actor::v1::ClientFrames>("frames { ask { actor: 'job:a' message: 'run' json: '0' } }"));
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return !sink->all.invocations().empty(); }, kTimeout));
    worker->Receive(
        Parsed<actor::v1::HostRequest>(absl::StrCat("results { id: ", sink->all.invocations(0).id(), " turns {} }")));
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return !replies.frames().empty(); }, kTimeout));
    EXPECT_TRUE(replies.frames(0).has_reply()) << replies.DebugString();
  };
  EXPECT_EQ(RoundTripsOf(ask), 4);
  EXPECT_EQ(RoundTripsOf(ask), 3);
}

}  // namespace
}  // namespace troupe::sim
