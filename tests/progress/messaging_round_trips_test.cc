// The round trips of pub/sub and worker pools. Subscribers and workers are at another node than the caller.
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "cluster/pubsub/pubsub.h"
#include "cluster/workers/worker_pools.h"
#include "tests/progress/round_trip_fixture.h"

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

}  // namespace
}  // namespace troupe::sim
