#include "kvstore/etcd/reply_memory.h"

#include <optional>

#include "actor/executor/deterministic_executor.h"
#include "gtest/gtest.h"

namespace troupe::etcd {
namespace {

TEST(ReplyMemoryTest, OneReplyAtATimeOutgrowsThePool) {
  Simulator simulator(1);
  DeterministicExecutor executor(simulator, 1);
  const auto pool = std::make_shared<ReplyPool>(10);
  std::optional<ReplyMemory> first(pool), second(pool), third(pool);
  EXPECT_TRUE(first->TryResize(5) && second->TryResize(5));
  EXPECT_TRUE(first->TryResize(20));
  EXPECT_TRUE(third->TryResize(5));
  EXPECT_FALSE(third->TryResize(6));

  int granted = 0;
  const auto count = [&granted](const absl::Status& status) { granted += status.ok() ? 1 : 0; };
  second->Resize(20, executor, Instant::Never()).Then(count);
  third->Resize(20, executor, Instant::Never()).Then(count);
  EXPECT_TRUE(first->TryResize(30));
  EXPECT_EQ(granted, 0);
  second.reset();
  EXPECT_EQ(granted, 0);
  first.reset();
  EXPECT_EQ(granted, 1);
  EXPECT_FALSE(pool->has_waiters());
  EXPECT_TRUE(ReplyMemory(pool).TryResize(10));
  EXPECT_FALSE(ReplyMemory(pool).TryResize(11));
}

}  // namespace
}  // namespace troupe::etcd
