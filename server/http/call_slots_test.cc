#include "server/http/call_slots.h"

#include <cstddef>
#include <string>

#include "gtest/gtest.h"

namespace troupe {
namespace {

int AcquireAll(CallSlots& slots, const std::string& type, size_t payload_bytes = 0) {
  int calls = 0;
  while (slots.Acquire(type, payload_bytes)) ++calls;
  return calls;
}

TEST(CallSlotsTest, EachStalledTypeLeavesSlotsForTheNext) {
  CallSlots slots(1280, 8 << 20);
  EXPECT_EQ(AcquireAll(slots, "a"), 1024);
  EXPECT_EQ(AcquireAll(slots, "b"), 204);
  EXPECT_EQ(AcquireAll(slots, "c"), 41);
  // What the largest type releases goes to the others.
  for (int i = 0; i < 100; ++i) slots.Release("a", 0);
  EXPECT_EQ(AcquireAll(slots, "a"), 0);
  EXPECT_EQ(AcquireAll(slots, "c"), 80);
}

TEST(CallSlotsTest, LargePayloadsLeaveBytesForOtherTypes) {
  CallSlots slots(1280, 8 << 20);
  EXPECT_EQ(AcquireAll(slots, "a", 1 << 20), 6);
  EXPECT_EQ(AcquireAll(slots, "b", 1 << 20), 1);
  for (int i = 0; i < 6; ++i) slots.Release("a", 1 << 20);
  slots.Release("b", 1 << 20);
  EXPECT_EQ(AcquireAll(slots, "a"), 1024);
}

}  // namespace
}  // namespace troupe
