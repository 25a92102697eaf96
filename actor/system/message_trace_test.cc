#include "actor/cell/message_trace.h"

#include <map>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/testing/test_actors.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::RunSeeds;
using testing::TestSystem;
using ::testing::UnorderedElementsAre;

static_assert(sizeof(Envelope) == 40, "a message of 16 bytes and its Reply must fit into the same cache line");

struct Begin {};
struct Direct {};
struct Resumed {};
struct Continued {};
struct Unblocked {};
struct Tick {};
struct Item {};
struct Slow {};

class Chain : public Actor<Chain> {
 public:
  Task<> Handle(Begin, Context& context) {
    context.self().Tell(Direct{});
    co_await context.Sleep(absl::Seconds(1));
    context.self().Tell(Resumed{});
  }
  void Handle(Direct, Context& context) {
    context.Then(ResolvedFuture<void>(absl::OkStatus()), [context](absl::Status) { context.self().Tell(Continued{}); });
  }
  void Handle(Resumed, Context& context) {
    context.RunBlocking([] { return absl::OkStatus(); }, [context](absl::Status) { context.self().Tell(Unblocked{}); });
  }
  void Handle(Continued, Context& context) { context.After(absl::Seconds(10), Tick{}); }
  void Handle(Unblocked, Context& context) {
    context.self().Tell(Item{});
    context.self().Tell(Item{});
  }
  void Handle(Batch<Item>&, Context&) {}
  void Handle(Tick, Context&) { throw std::runtime_error("a failed handler is traced too"); }
  void Handle(Slow, Context&) { std::this_thread::sleep_for(std::chrono::milliseconds(2)); }
};

TEST(MessageTraceTest, EachMessageHasItsCause) {
  RunSeeds(10, [](TestSystem& test) {
    std::map<uint64_t, std::string> types = {{0, "none"}};
    std::vector<std::string> edges;
    test.system.OnMessage([&](const MessageTrace& trace) {
      const std::string type = trace.message_type.substr(trace.message_type.rfind(':') + 1);
      EXPECT_TRUE(types.emplace(trace.number, type).second);
      edges.push_back(absl::StrCat(types[trace.cause], ">", type));
    });
    test.system.Spawn<Chain>().Tell(Begin{});
    test.RunFor(absl::Minutes(1));
    EXPECT_THAT(edges, UnorderedElementsAre("none>Begin", "Begin>Direct", "Begin>Resumed", "Direct>Continued",
                                            "Resumed>Unblocked", "Unblocked>Item", "Unblocked>Item", "none>Tick"));
  });
}

TEST(MessageTraceTest, TheObserverGetsActorAndTimeAndMayThrow) {
  std::vector<MessageTrace> traces;
  ActorSystem system;
  system.OnMessage([&](const MessageTrace& trace) {
    traces.push_back(trace);
    throw std::runtime_error("a faulty observer");
  });
  const Address<Chain> chain = system.Spawn<Chain>();
  ASSERT_TRUE(chain.Ask(Slow{}, absl::Minutes(1)).Wait().ok());
  ASSERT_TRUE(system.Shutdown(absl::Minutes(1)).ok());
  ASSERT_EQ(traces.size(), 1);
  EXPECT_EQ(traces[0].actor_id, chain.id());
  EXPECT_EQ(traces[0].actor, chain.label());
  EXPECT_GE(traces[0].handling_time, absl::Milliseconds(1));
  EXPECT_EQ(system.stats().restarts, 0);
}

}  // namespace
}  // namespace troupe
