#include <rocksdb/perf_context.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/storage/testing/stores_fixture.h"

namespace troupe {
namespace {

class SparsePrefixesTest : public StoresFixture {
 protected:
  using Rows = std::map<std::string, std::string>;

  SparsePrefixesTest() { Apply({.layout = RowLayout::Ordered()}); }

  void Write(std::vector<KeyWrite> writes) { Apply({.writes = std::move(writes), .applied = At(++index_)}); }
  std::unique_ptr<StateView> Present() { return stores_.states->OpenView(kState).value(); }
  static Rows Scan(StateView& view, const std::string& prefix, size_t max_entries = 1000) {
    const ScanResult page =
        view.Scan({0, kSlots - 1}, {.prefix = prefix, .max_entries = max_entries, .max_bytes = 1 << 20}).value();
    Rows rows;
    for (const KeyRecord& row : page.entries) rows[row.key] = row.record.value;
    return rows;
  }

  // The writes with which a new lease joins and leaves the queue of a lock.
  std::vector<KeyWrite> JoinAndLeave() {
    const uint64_t expires = ExpiresWithLease(1 + random_.Below(kMaxLeaseId));
    const std::string key = absl::StrCat("{job}/lock/", expires);
    return {{key, "", 1, expires}, {key, std::nullopt, 2, 0, expires}};
  }
  // Reads and writes as a lock's holders do.
  uint64_t TombstonesSkippedBy(int holders) {
    const uint64_t before = rocksdb::get_perf_context()->internal_delete_skipped_count;
    for (int i = 0; i < holders; ++i) {
      const std::vector<KeyWrite> writes = JoinAndLeave();
      EXPECT_EQ(Scan(*Present(), "{job}/lock/").size(), 0U);
      Write({writes[0]});
      EXPECT_EQ(Scan(*Present(), "{job}/lock/").size(), 1U);
      EXPECT_EQ(stores_.states->ExpiriesBetween(kState, writes[0].expires, writes[0].expires, 1000)->size(), 1U);
      Write({writes[1]});
    }
    return rocksdb::get_perf_context()->internal_delete_skipped_count - before;
  }

  uint64_t index_ = 0;
};

TEST_F(SparsePrefixesTest, ALockCostsNoMoreAfterFiftyThousandHolders) {
  EXPECT_GT(TombstonesSkippedBy(30), 0U);
  for (int i = 0; i < 50'000; ++i) Write(JoinAndLeave());
  EXPECT_EQ(TombstonesSkippedBy(30), 0U);
}

TEST_F(SparsePrefixesTest, NewAndOldViewsSeeExactlyTheirKeys) {
  Rows model, old_model;
  std::unique_ptr<StateView> old_view = Present();
  for (int step = 0; step < 3000; ++step) {
    // At times the prefix outgrows the cache.
    const bool adds = model.empty() || random_.Below(10) < (step % 1000 < 150 ? 8U : 3U);
    KeyWrite write{.key = adds ? absl::StrCat("{q}", random_.Below(200)) : model.begin()->first, .revision = 1};
    model.erase(write.key);
    if (adds) write.value = model[write.key] = absl::StrCat(step);
    KeyWrite system_row{.key = write.key, .revision = 1, .kind = SystemKind::kLease};
    random_.Below(50) == 0 ? Apply({.writes = {write}}) : Write({write, system_row});
    ASSERT_EQ(Scan(*old_view, "{q}"), old_model) << step;
    ASSERT_EQ(Scan(*Present(), "{q}", 1).size(), model.empty() ? 0U : 1U) << step;
    ASSERT_EQ(Scan(*Present(), "{q}"), model) << step;
    if (random_.Below(5) != 0) continue;
    old_view = Present();
    old_model = model;
  }
}

}  // namespace
}  // namespace troupe
