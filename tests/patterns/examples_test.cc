// The bank and the orders of apps/examples.
#include <cstdint>
#include <limits>
#include <string>

#include "absl/strings/str_cat.h"
#include "apps/examples/bank.h"
#include "apps/examples/orders.h"
#include "tests/patterns/test_actors.h"

namespace troupe::patterns_test {
namespace {

template <typename M>
M WithAmount(int64_t amount) {
  M message;
  message.set_amount(amount);
  return message;
}

bank::v1::Transfer TransferTo(const std::string& to, int64_t amount) {
  auto transfer = WithAmount<bank::v1::Transfer>(amount);
  transfer.set_to(to);
  return transfer;
}

class BankExampleTest : public ::testing::Test {
 protected:
  BankExampleTest() { EXPECT_THAT(cluster_.Ask("account:ada", WithAmount<bank::v1::Deposit>(100)), Succeeds()); }

  // Those of ada and bob.
  std::string Balances() {
    EXPECT_TRUE(cluster_.RunUntilIdle());
    const int64_t ada = cluster_.Ask("account:ada", bank::v1::GetBalance()).value().balance();
    return absl::StrCat(ada, " ", cluster_.Ask("account:bob", bank::v1::GetBalance()).value().balance());
  }

  TestCluster cluster_{bank::BankApp()};
};

TEST_F(BankExampleTest, RejectedMessagesChangeNothing) {
  using enum absl::StatusCode;
  EXPECT_THAT(cluster_.Ask("account:ada", TransferTo("bob", 101)), FailsWith(kFailedPrecondition, "insufficient"));
  EXPECT_THAT(cluster_.Ask("account:ada", TransferTo("bob", -1)), FailsWith(kInvalidArgument, "positive"));
  EXPECT_FALSE(cluster_.Ask("account:ada", TransferTo("", 1)).ok());
  EXPECT_THAT(cluster_.Ask("account:ada", WithAmount<bank::v1::Deposit>(std::numeric_limits<int64_t>::max())),
              FailsWith(kOutOfRange, "overflow"));
  EXPECT_FALSE(cluster_.Tell("account:bob", WithAmount<bank::v1::Credit>(5)).ok());
  EXPECT_EQ(Balances(), "100 0");
}

TEST_F(BankExampleTest, AnIdempotencyKeySurvivesARestart) {
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(cluster_.Ask("account:ada", TransferTo("bob", 30), {.idempotency_key = "rent"}).value().balance(), 70);
    cluster_.RestartAll();
  }
  EXPECT_EQ(Balances(), "70 30");
}

TEST_F(BankExampleTest, AScheduledTransferSurvivesARestartUnlessItIsCancelled) {
  bank::v1::ScheduleTransfer schedule;
  schedule.set_delay_ms(20'000);
  *schedule.mutable_transfer() = TransferTo("bob", 30);
  for (const char* name : {"rent", "gift"}) {
    schedule.set_name(name);
    ASSERT_THAT(cluster_.Ask("account:ada", schedule), Succeeds());
  }
  bank::v1::CancelTransfer cancel;
  cancel.set_name("gift");
  ASSERT_THAT(cluster_.Ask("account:ada", cancel), Succeeds());
  cluster_.RestartAll();
  cluster_.RunFor(absl::Seconds(18));
  EXPECT_EQ(Balances(), "100 0");
  cluster_.RunFor(absl::Seconds(3));
  EXPECT_EQ(Balances(), "70 30");
}

TEST_F(BankExampleTest, AWithdrawalWithoutFundsBecomesADeadLetterThatCanBeReplayed) {
  ASSERT_THAT(cluster_.Tell("account:ada", WithAmount<bank::v1::Withdraw>(120)), Succeeds());
  EXPECT_EQ(Balances(), "100 0");
  const auto letters = cluster_.DeadLetters("account:ada");
  ASSERT_EQ(letters.size(), 1);
  EXPECT_EQ(letters[0].call.message(), "bank.v1.Withdraw");
  EXPECT_THAT(letters[0].error, ::testing::HasSubstr("insufficient funds"));

  ASSERT_THAT(cluster_.Ask("account:ada", WithAmount<bank::v1::Deposit>(25)), Succeeds());
  ASSERT_THAT(cluster_.ReplayDeadLetter("account:ada", letters[0].number), Succeeds());
  EXPECT_EQ(Balances(), "5 0");
  EXPECT_TRUE(cluster_.DeadLetters("account:ada").empty());
}

TEST(OrdersExampleTest, StockPaymentsAndSalesAgreeWhileNodesFail) {
  constexpr uint32_t kOrders = 24;
  RunSeeds(3, [](uint64_t seed) {
    TestCluster cluster(orders::OrdersApp(), seed);
    orders::v1::Restock restock;
    restock.set_quantity(100);
    ASSERT_THAT(cluster.Ask("stock:tea", restock), Succeeds());
    cluster.StartFaults();
    // One order in four succeeds, and the others fail at steps 1, 2 and 3.
    for (uint32_t i = 0; i < kOrders; ++i) {
      orders::v1::PlaceOrder order;
      order.set_item("tea");
      order.set_quantity(i % 4 == 1 ? 101 : 2);
      order.set_cents(i % 4 == 2 ? 200'000 : 500);
      order.set_address(i % 4 == 3 ? "" : "1 Main St");
      ASSERT_THAT(cluster.Ask(absl::StrCat("order:", i), order), Succeeds());
      cluster.RunFor(absl::Milliseconds(100));
    }
    cluster.StopFaults();
    ASSERT_TRUE(cluster.RunUntilIdle());

    for (uint32_t i = 0; i < kOrders; ++i) {
      const SagaStatus status = cluster.Ask(absl::StrCat("order:", i), GetSagaStatus()).value();
      EXPECT_EQ(status.phase(), i % 4 == 0 ? SagaStatus::COMPLETED : SagaStatus::COMPENSATED) << status.error();
      const auto payment = cluster.Ask(absl::StrCat("payment:", i), orders::v1::GetPayment()).value();
      EXPECT_EQ(payment.charged() - payment.refunded(), i % 4 == 0 ? 500 : 0) << i;
    }
    const auto stock = cluster.Ask("stock:tea", orders::v1::GetStock()).value();
    EXPECT_EQ(stock.available(), 88);
    EXPECT_TRUE(stock.reserved().empty());
    EXPECT_EQ(cluster.Ask("sales:all", orders::v1::GetSales()).value().sold().at("tea"), 12);
  });
}

}  // namespace
}  // namespace troupe::patterns_test
