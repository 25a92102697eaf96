#include "cluster/transport/peer_locations.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

constexpr char kPeer[] = "db1.example:7101";

TEST(PeerLocationsTest, TheNameAndTheLastAddressTakeTurns) {
  PeerLocations locations;
  locations.OnNameFailed(kPeer);
  EXPECT_EQ(locations.DetourTo(kPeer), std::nullopt);
  locations.OnConnected(kPeer, "10.0.0.1");
  EXPECT_EQ(locations.DetourTo(kPeer), std::nullopt);
  locations.OnNameFailed(kPeer);
  EXPECT_EQ(locations.DetourTo(kPeer), "10.0.0.1:7101");
  // Several lanes dial at once.
  for (int lane = 0; lane < 2; ++lane) locations.OnDetourFailed(kPeer, "10.0.0.1:7101");
  EXPECT_EQ(locations.DetourTo(kPeer), std::nullopt);
  for (int lane = 0; lane < 2; ++lane) locations.OnNameFailed(kPeer);
  EXPECT_EQ(locations.DetourTo(kPeer), "10.0.0.1:7101");
  locations.OnNameAnswered(kPeer);
  EXPECT_EQ(locations.DetourTo(kPeer), std::nullopt);
}

TEST(PeerLocationsTest, ADialOfThePreviousAddressSaysNothingAboutTheNewOne) {
  PeerLocations locations;
  locations.OnReported(kPeer, "10.0.0.1");
  locations.OnConnected(kPeer, "fd00::2");
  locations.OnDetourFailed(kPeer, "10.0.0.1:7101");
  locations.OnDetourTaken(kPeer, "10.0.0.1:7101");
  EXPECT_EQ(locations.DetourTo(kPeer), "[fd00::2]:7101");
  locations.OnDetourTaken(kPeer, "[fd00::2]:7101");
  EXPECT_EQ(locations.IpOf(kPeer), std::nullopt);
}

TEST(PeerLocationsTest, ARepeatedReportLeavesTheNameItsTurn) {
  PeerLocations locations;
  locations.OnReported(kPeer, "10.0.0.1");
  EXPECT_EQ(locations.DetourTo(kPeer), "10.0.0.1:7101");
  locations.OnDetourFailed(kPeer, "10.0.0.1:7101");
  locations.OnReported(kPeer, "10.0.0.1");
  EXPECT_EQ(locations.DetourTo(kPeer), std::nullopt);
  locations.OnReported(kPeer, "10.0.0.2");
  EXPECT_EQ(locations.DetourTo(kPeer), "10.0.0.2:7101");
}

TEST(PeerLocationsTest, OnlyAHostNameGetsALocationAndOnlyAnIpAddressIsOne) {
  PeerLocations locations;
  for (const char* fixed : {"10.0.0.7:7101", "[fd00::7]:7101", "localhost:7101"}) {
    locations.OnReported(fixed, "10.0.0.1");
    EXPECT_EQ(locations.IpOf(fixed), std::nullopt) << fixed;
  }
  for (const char* junk : {"", "db2.example", "10.0.0.1:80"}) {
    locations.OnReported(kPeer, junk);
    EXPECT_EQ(locations.IpOf(kPeer), std::nullopt) << junk;
  }
}

}  // namespace
}  // namespace troupe
