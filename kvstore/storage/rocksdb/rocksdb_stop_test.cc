// What a stop does to RocksDB's background work.
#include <rocksdb/db.h>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rocksdb/space_reclaimer.h"
#include "kvstore/storage/testing/stores_fixture.h"

namespace troupe {
namespace {

using RocksDbStopTest = StoresFixture;

TEST_F(RocksDbStopTest, CancellingTheReclaimerFinishesARunningFlush) {
  for (int i = 0; i < 300; ++i) Apply({.writes = {{absl::StrCat("key", i), RandomBytes(10'000), 1}}, .applied = At(1)});
  rocksdb::FlushOptions background;
  background.wait = false;
  ASSERT_TRUE(stores_.state_db->Flush(background).ok());
  SpaceReclaimer(stores_, [](const std::string&) { return DiskUse(); }).Cancel();
  ASSERT_TRUE(Reopen().ok());
  EXPECT_EQ(stores_.states->Applied(kState).value(), At(1));
}

}  // namespace
}  // namespace troupe
