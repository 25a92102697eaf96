#include "bench/kv/delivery_check.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(DeliveryCheckTest, CountsMissingEventsInAnyOrder) {
  DeliveryCheck check(2);
  EXPECT_EQ(check.AddWrite(), 0);
  EXPECT_EQ(check.AddWrite(), 1);
  EXPECT_TRUE(check.AddEvent(1, 1).ok());
  EXPECT_TRUE(check.AddEvent(1, 0).ok());
  EXPECT_TRUE(check.AddEvent(0, 1).ok());
  EXPECT_EQ(check.missing(), 1);
  EXPECT_TRUE(check.AddEvent(0, 0).ok());
  EXPECT_EQ(check.missing(), 0);
}

TEST(DeliveryCheckTest, AWrongEventDoesNotMakeUpForAMissingOne) {
  DeliveryCheck check(2);
  check.AddWrite();
  EXPECT_TRUE(check.AddEvent(0, 0).ok());
  EXPECT_EQ(check.AddEvent(0, 0).message(), "watcher 0 got the event of write 0 twice");
  EXPECT_EQ(check.AddEvent(1, 1).message(), "watcher 1 got the event of write 1, which was not expected");
  EXPECT_FALSE(check.AddEvent(2, 0).ok());
  EXPECT_EQ(check.missing(), 1);
}

}  // namespace
}  // namespace troupe
