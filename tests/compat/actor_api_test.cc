// The parts of release 0.1's actor API that have another name or shape today.
#include <pthread.h>

#include <string>

#include "actor/actor.h"
#include "actor/testkit.h"
#include "actor/thread_executor.h"
#include "actor/topic_bus.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::StartsWith;

static_assert(std::same_as<Executor::TimerId, TimerId>);
static_assert(Dispatch::Pool("reports").where() == Dispatch::Where::kPool);

struct GetThreadName {
  using Result = std::string;
};

class Worker : public Actor<Worker> {
 public:
  std::string Handle(GetThreadName, Context&) {
    char name[16] = {};
    pthread_getname_np(pthread_self(), name, sizeof name);
    return name;
  }
  void Handle(Published<int>, Context&) {}
};

TEST(RenamedApiTest, PoolsRunAlongsideDispatchers) {
  ThreadExecutor executor({.dispatchers = {{.name = "new"}}, .pools = {ThreadExecutorOptions::Pool{.name = "old"}}});
  ActorSystem system(executor);
  for (const char* name : {"old", "new"}) {
    const auto worker = system.Spawn<Worker>({.dispatch = Dispatch::Pool(name)});
    EXPECT_THAT(worker.Ask(GetThreadName{}, absl::Minutes(1)).Wait().value_or(""), StartsWith(name));
  }
}

TEST(RenamedApiTest, AClaimHoldsTheNameUntilItIsDestroyed) {
  testing::TestSystem test;
  {
    const absl::StatusOr<Registration> claim = test.system.Claim("worker", test.system.Spawn<Worker>());
    EXPECT_TRUE(test.system.Lookup<Worker>("worker").ok());
  }
  EXPECT_TRUE(absl::IsNotFound(test.system.Lookup<Worker>("worker").status()));
}

class ActorBusTest : public ::testing::Test {
 protected:
  using Bus = TopicBus<int>;

  template <typename M>
  Outcome<ResultOf<M>> Ask(M message) {
    return test_.Await(bus_.Ask(std::move(message)));
  }

  testing::TestSystem test_;
  Address<Bus> bus_ = test_.system.Spawn<Bus>();
  testing::Probe<Published<int>> probe_{test_};
};

TEST_F(ActorBusTest, DeliversInOrderAndOnceForOverlappingPatterns) {
  for (const char* pattern : {"orders.*", "#", "#"}) ASSERT_TRUE(Ask(Bus::Subscribe(pattern, probe_.address())).ok());
  for (int number : {1, 2}) bus_.Tell(Bus::Publish{"orders.eu", number});
  for (int number : {1, 2}) {
    const auto published = probe_.ExpectMessage<Published<int>>();
    EXPECT_EQ(published.topic, "orders.eu");
    EXPECT_EQ(*published.message, number);
  }
  probe_.ExpectNoMessage(absl::Seconds(1));
  EXPECT_EQ(Ask(Bus::GetStats{})->subscriptions, 2u);
  EXPECT_EQ(Ask(Bus::GetStats{})->published, 2u);
}

TEST_F(ActorBusTest, UnsubscribeRemovesOnePatternAndTerminationTheRest) {
  const auto worker = test_.system.Spawn<Worker>();
  for (const char* pattern : {"a", "b"}) ASSERT_TRUE(Ask(Bus::Subscribe(pattern, worker)).ok());
  EXPECT_TRUE(Ask(Bus::Unsubscribe("a", worker)).ok());
  EXPECT_TRUE(absl::IsNotFound(Ask(Bus::Unsubscribe("a", worker))));
  EXPECT_EQ(Ask(Bus::Publish{"a", 1}).value(), 0u);
  EXPECT_EQ(Ask(Bus::Publish{"b", 1}).value(), 1u);
  worker.Stop();
  test_.Settle();
  EXPECT_EQ(Ask(Bus::GetStats{})->subscribers, 0u);
  EXPECT_EQ(Ask(Bus::GetStats{})->unheard, 1u);
}

TEST_F(ActorBusTest, CountsMessagesDroppedByAFullMailbox) {
  const auto worker = test_.system.Spawn<Worker>({.mailbox_capacity = 1});
  ASSERT_TRUE(Ask(Bus::Subscribe("a", worker)).ok());
  test_.Pause(worker);
  EXPECT_EQ(Ask(Bus::Publish{"a", 1}).value(), 1u);
  EXPECT_EQ(Ask(Bus::Publish{"a", 2}).value(), 0u);
  EXPECT_EQ(Ask(Bus::GetStats{})->delivered, 1u);
  EXPECT_EQ(Ask(Bus::GetStats{})->dropped, 1u);
  test_.Resume(worker);
}

TEST_F(ActorBusTest, RejectsInvalidPatternsAndTopics) {
  EXPECT_TRUE(absl::IsInvalidArgument(Ask(Bus::Subscribe("a..b", probe_.address()))));
  EXPECT_TRUE(absl::IsInvalidArgument(Ask(Bus::Publish{"a.*", 1}).status()));
  EXPECT_EQ(Ask(Bus::GetStats{})->malformed, 1u);
}

}  // namespace
}  // namespace troupe
