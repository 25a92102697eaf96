// Tests the actors of shop.h with the testkit: on one thread, in virtual time, in an order that a seed decides.
#include "apps/examples/shop.h"

#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/testing/testkit.h"
#include "gtest/gtest.h"

namespace shop {
namespace {

using troupe::testing::Probe;
using troupe::testing::RunSeeds;
using troupe::testing::TestSystem;

TEST(CartTest, ReleasesItsItemsWhenAbandoned) {
  RunSeeds(100, [](TestSystem& test) {
    Probe<Inventory> inventory(test);
    const auto cart = test.system.Spawn<Cart>(inventory.address());

    auto added = cart.Ask(AddItem{"tea"});
    inventory.ExpectAsk<Reserve>().reply(absl::OkStatus());
    EXPECT_EQ(test.Await(std::move(added)).value(), 1);

    inventory.ExpectNoMessage(absl::Minutes(29));
    EXPECT_EQ(inventory.ExpectMessage<Release>(absl::Minutes(2)).item, "tea");
    EXPECT_TRUE(inventory.ExpectTerminated(cart).ok());
  });
}

TEST(InventoryTest, RestocksEveryHour) {
  RunSeeds(100, [](TestSystem& test) {
    const auto inventory = test.system.Spawn<Inventory>([] { return Stock{{"tea", 1}}; });
    EXPECT_TRUE(test.Await(inventory.Ask(Reserve{"tea"})).ok());
    EXPECT_TRUE(absl::IsNotFound(test.Await(inventory.Ask(Reserve{"tea"}))));

    test.RunFor(absl::Minutes(61));
    EXPECT_TRUE(test.Await(inventory.Ask(Reserve{"tea"})).ok());
  });
}

}  // namespace
}  // namespace shop
