// The round trips of the calls for keys.
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

using KeyRoundTripsTest = RoundTripFixture;

TEST_F(KeyRoundTripsTest, SingleKeys) {
  EXPECT_EQ(RoundTripsOf([&] { EXPECT_TRUE(cluster_.Set("entry", "a", "1").ok()); }), 2);
  EXPECT_EQ(RoundTripsOf([&] { EXPECT_EQ(cluster_.Get("entry", "a"), "1"); }), 2);
}

}  // namespace
}  // namespace troupe::sim
