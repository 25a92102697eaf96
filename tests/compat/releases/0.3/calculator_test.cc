#include "apps/examples/calculator.h"

#include "troupe/testkit.h"

TEST(CalculatorTest, KeepsItsValueAfterAnOverflow) {
  troupe::testing::TestSystem test;
  const auto actor = test.system.Spawn<calculator::Calculator>();
  calculator::v1::Add add;
  add.set_n(2'000'000'000);

  EXPECT_TRUE(test.Await(actor.Ask(add)).ok());
  EXPECT_TRUE(absl::IsOutOfRange(test.Await(actor.Ask(add)).status()));
  EXPECT_EQ(test.Await(actor.Ask<calculator::v1::GetValue>()).value().value(), 2'000'000'000);
}
