#include "apps/examples/bank.h"

#include "troupe/test_cluster.h"

TEST(BankTest, TransfersApplyOnceWhileNodesFail) {
  troupe::testing::RunSeeds(5, [](uint64_t seed) {
    troupe::testing::TestCluster cluster(bank::BankApp(), seed);
    bank::v1::Deposit deposit;
    deposit.set_amount(100);
    ASSERT_TRUE(cluster.Ask("account:ada", deposit).ok());

    bank::v1::Transfer transfer;
    transfer.set_to("bob");
    transfer.set_amount(3);
    cluster.StartFaults();
    for (int i = 0; i < 20; ++i) {
      ASSERT_TRUE(cluster.Ask("account:ada", transfer).ok());
      cluster.RunFor(absl::Milliseconds(200));
    }
    cluster.StopFaults();

    ASSERT_TRUE(cluster.RunUntilIdle());
    EXPECT_EQ(cluster.Ask("account:ada", bank::v1::GetBalance()).value().balance(), 40);
    EXPECT_EQ(cluster.Ask("account:bob", bank::v1::GetBalance()).value().balance(), 60);
  });
}
