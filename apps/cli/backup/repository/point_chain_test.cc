// Weeks of restore points, under a clock that the test sets.
#include "apps/cli/backup/repository/point_chain.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "apps/cli/backup/repository/point_catalog.h"
#include "apps/cli/backup/repository/point_writer.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

class PointChainTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(repository_.destination().TryLock().ok()); }

  // Adds a point without rows, of eight shards, as a backup does that was just started. Returns how many it copies.
  int AddPointAfter(absl::Duration pause, std::optional<absl::Duration> keep = std::nullopt) {
    now_ += pause;
    PointChain chain(repository_, keep);
    EXPECT_EQ(chain.CheckOwner("cluster"), absl::OkStatus());
    EXPECT_EQ(chain.Load(), absl::OkStatus());
    std::vector<BackupApi::HeldShard> views(8);
    for (uint32_t i = 0; i < 8; ++i)
      views[i] = {.first_bucket = i * 128, .last_bucket = i * 128 + 127, .position = {1}};
    RestorePoint point = PlanPoint(views, chain.previous(), chain.NextTime(now_), chain.keep());
    point.set_cluster_id("cluster");
    EXPECT_EQ(chain.Commit(point, now_), absl::OkStatus());
    EXPECT_EQ(chain.DeleteExpired(), absl::OkStatus());
    return static_cast<int>(std::ranges::count(point.shards(), point.time(), &RestorePoint::Shard::copied_at));
  }

  // The number of points that are listed. Each must have all that it needs.
  size_t WholePoints() {
    const PointCatalog catalog = PointCatalog::Read(repository_).value();
    for (const PointCatalog::Entry& entry : catalog.entries()) {
      EXPECT_EQ(repository_.ReadChain(repository_.ReadPoint(entry.name).value(), [](const NamedPoint&) {}),
                absl::OkStatus());
    }
    return catalog.entries().size();
  }

  std::atomic<bool> interrupted_ = false;
  Repository repository_{
      MakeDestination(testing::TempDir() + "/" + testing::UnitTest::GetInstance()->current_test_info()->name(),
                      absl::Seconds(1), interrupted_)};
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
};

TEST_F(PointChainTest, EachPointCopiesAtMostOneShardAndOldFilesGo) {
  EXPECT_EQ(AddPointAfter({}), 8);
  for (int hour = 1; hour <= 60; ++hour) EXPECT_LE(AddPointAfter(absl::Hours(1), /*keep=*/absl::Hours(12)), 1) << hour;
  EXPECT_EQ(WholePoints(), 13);
  EXPECT_LE(repository_.points().size(), 13 + 13);
}

TEST_F(PointChainTest, RarePointsCopyEnoughShardsToExpireTheOldOnes) {
  for (int day = 0; day < 40; ++day) AddPointAfter(absl::Hours(24));
  EXPECT_EQ(WholePoints(), 8);
  EXPECT_LE(repository_.points().size(), 8 + 7);
}

TEST_F(PointChainTest, TheNewestSevenPointsStayHoweverOldTheyAre) {
  for (int i = 0; i < 10; ++i) AddPointAfter(absl::Hours(30 * 24));
  EXPECT_EQ(WholePoints(), PointChain::kMinKeptPoints);
  AddPointAfter(absl::Seconds(10), /*keep=*/absl::Hours(365 * 24));
  EXPECT_EQ(WholePoints(), PointChain::kMinKeptPoints + 1) << "expired points do not come back";
}

TEST_F(PointChainTest, AnOutageOrAClockFarAheadCostsASixthOfTheHistory) {
  for (int hour = 0; hour < 30; ++hour) AddPointAfter(absl::Hours(1), /*keep=*/absl::Hours(24));
  ASSERT_EQ(WholePoints(), 25);
  AddPointAfter(absl::Hours(365 * 24));
  EXPECT_EQ(WholePoints(), 25 - 4 + 1);
}

TEST_F(PointChainTest, ABackupWithoutKeepLeavesALongerHistoryAlone) {
  for (int day = 0; day < 20; ++day) AddPointAfter(absl::Hours(24), /*keep=*/absl::Hours(90 * 24));
  AddPointAfter(absl::Hours(1));
  AddPointAfter(absl::Hours(1));
  EXPECT_EQ(WholePoints(), 22);
}

TEST_F(PointChainTest, OnlyALowerKeepMakesRoomWithoutANewPoint) {
  for (int day = 0; day < 20; ++day) AddPointAfter(absl::Hours(24), /*keep=*/absl::Hours(90 * 24));
  for (const int days : {90, 1}) {
    PointChain chain(repository_, absl::Hours(days * 24));
    ASSERT_EQ(chain.CheckOwner("cluster"), absl::OkStatus());
    ASSERT_EQ(chain.Load(), absl::OkStatus());
    EXPECT_EQ(chain.MakeRoom(now_ + absl::Hours(365 * 24)), days == 1);
  }
  EXPECT_LT(repository_.points().size(), 20);
}

TEST_F(PointChainTest, FilesWithoutAManifestGoAfterAnHourAndTheirSlowWriterNotices) {
  PointChain slow(repository_, std::nullopt), other(repository_, std::nullopt);
  RestorePoint point = PlanPoint({{.last_bucket = 1023}}, nullptr, slow.NextTime(now_), slow.keep());
  const std::string name = PointFileName(point.time(), "rows", kPointDataSuffix);
  point.add_files()->set_name(name);
  ASSERT_EQ(repository_.destination().Put(name, "rows"), absl::OkStatus());
  for (const int minutes : {59, 61}) {
    ASSERT_EQ(other.CheckOwner("cluster"), absl::OkStatus());
    ASSERT_EQ(other.DeleteUnfinished(now_ + absl::Minutes(minutes)), absl::OkStatus());
    EXPECT_EQ(repository_.files().contains(name), minutes == 59);
  }
  EXPECT_EQ(slow.Commit(point, now_ + absl::Minutes(62)), repository_.MissingFileError(name));
}

TEST_F(PointChainTest, FilesThatExpireDuringACheckAreNoDamage) {
  for (int day = 0; day < 20; ++day) AddPointAfter(absl::Hours(24));
  const Repository listed_earlier = repository_;
  const PointCatalog catalog = PointCatalog::Read(listed_earlier).value();
  for (int day = 0; day < 3; ++day) AddPointAfter(absl::Hours(24));
  ASSERT_GT(repository_.points().front(), listed_earlier.points().front());
  std::ostringstream output;
  Console console{output, output};
  ProgressLine progress(console, "verified");
  EXPECT_THAT(catalog.Check(INT64_MAX, progress).value().files, testing::IsEmpty());
}

TEST_F(PointChainTest, APointFollowsItsPredecessorEvenIfTheClockStepsBack) {
  AddPointAfter({});
  AddPointAfter(-absl::Hours(1));
  const PointCatalog catalog = PointCatalog::Read(repository_).value();
  EXPECT_EQ(catalog.entries().at(1).time, catalog.entries().at(0).time + 1);
  EXPECT_THAT(catalog.Find(absl::ToUnixMillis(now_)).status().ToString(),
              testing::HasSubstr("its first is from 2027-01-15T08:00:00.001Z"));
}

TEST_F(PointChainTest, AHoleInTheChainMakesThePointAfterItAFullCopy) {
  for (int i = 0; i < 3; ++i) AddPointAfter(absl::Seconds(10));
  ASSERT_EQ(repository_.destination().Delete({repository_.points().at(1)}), absl::OkStatus());
  EXPECT_EQ(AddPointAfter(absl::Seconds(10)), 8);
  EXPECT_EQ(AddPointAfter(absl::Seconds(10)), 0);
}

}  // namespace
}  // namespace troupe
