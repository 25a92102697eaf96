#include "kvstore/etcd/model/snapshot_page.h"

#include <functional>

#include "kvstore/etcd/model/test_keyspace.h"

namespace troupe::etcd {
namespace {

// Lets a test write after a page's view was opened, and before each of its point reads of a key.
class RacingStore : public MemoryStateStore {
 public:
  RacingStore() : MemoryStateStore(std::make_shared<MemoryStateDisk>()) {}

  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
    if (keys.front().key.starts_with(RowKeys::kLatest) && race) {
      std::function<void()> running = std::exchange(race, nullptr);
      running();
      race = std::move(running);
    }
    return MemoryStateStore::Read(state, keys, from);
  }

  std::function<void()> race;
};

class SnapshotPageTest : public ::testing::Test {
 protected:
  static constexpr char kExpected[] = "b=3 a=7 d=deleted ";

  SnapshotPageTest() {
    keyspace_.source.limits.page_rows = 2;
    for (const char* key : {"a", "b", "c", "d"}) Put(key);
    Delete("c");
    Put("a");
    Delete("d");
    const EtcdHead head = Page({}).value().head();
    query_.set_revision(head.revision());
    query_.set_incarnation(head.incarnation());
  }

  void Put(const std::string& key) {
    const std::string text = absl::StrCat("key: '", key, "' value: '", keyspace_.batch.head.revision() + 1, "'");
    EXPECT_TRUE(keyspace_.evaluator().Put(FromText<etcdserverpb::PutRequest>(text)).ok());
    keyspace_.Commit();
  }
  void Delete(const std::string& key) {
    const auto request = FromText<etcdserverpb::DeleteRangeRequest>("key: '" + key + "'");
    EXPECT_TRUE(keyspace_.evaluator().DeleteRange(request).ok());
    keyspace_.Commit();
  }

  absl::StatusOr<EtcdSnapshotPage> Page(const EtcdSnapshotQuery& query) const {
    return ReadSnapshotPage(keyspace_.source, "c", query);
  }

  std::string AllPages() const {
    std::string text;
    for (EtcdSnapshotQuery query = query_;;) {
      const EtcdSnapshotPage page = Page(query).value();
      for (const etcdserverpb::KeyValue& item : page.kvs())
        absl::StrAppend(&text, item.key(), "=", item.version() == 0 ? "deleted" : item.value(), " ");
      if (!page.has_next()) return text;
      *query.mutable_from() = page.next();
    }
  }

  RacingStore store_;
  TestKeyspace keyspace_{store_, "blue"};
  EtcdSnapshotQuery query_;
};

TEST_F(SnapshotPageTest, WritesDuringAPageDoNotShow) {
  EXPECT_EQ(AllPages(), kExpected);
  store_.race = [this] {
    for (const char* key : {"a", "a", "c", "d", "new"}) Put(key);
    Delete("b");
  };
  EXPECT_EQ(AllPages(), kExpected);
}

TEST_F(SnapshotPageTest, OnlyAPurgeBeyondItsRevisionEndsIt) {
  Put("a");
  ASSERT_TRUE(keyspace_.evaluator().Compact(query_.revision()).ok());
  keyspace_.Purge();
  ASSERT_TRUE(keyspace_.evaluator().Compact(query_.revision() + 1).ok());
  keyspace_.Commit();
  EXPECT_EQ(AllPages(), kExpected);
  store_.race = [this] { keyspace_.Purge(); };
  EXPECT_EQ(Page(query_).status(), kCompacted());
}

TEST_F(SnapshotPageTest, ItNeverContinuesInAnotherIncarnation) {
  query_.set_incarnation(query_.incarnation() + 1);
  EXPECT_EQ(Page(query_).status(), kKeyspaceReplaced());
}

TEST_F(SnapshotPageTest, AnImportedLeasePrecedesItsKeysAndMayBeRepeated) {
  const auto key =
      FromText<etcdserverpb::KeyValue>("key: 'k' create_revision: 20 mod_revision: 20 version: 1 lease: 5");
  keyspace_.source.limits.leases = 1;
  EXPECT_TRUE(absl::IsInvalidArgument(keyspace_.evaluator().Import(key)));
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(keyspace_.evaluator().ImportLease(5, 60).ok());
    EXPECT_TRUE(keyspace_.evaluator().Import(key).ok());
    keyspace_.Commit();
  }
  EXPECT_TRUE(absl::IsOutOfRange(keyspace_.evaluator().ImportLease(6, 60)));
  EXPECT_EQ(Page({}).value().leases(0).ShortDebugString(), "id: 5 ttl_seconds: 60");
}

}  // namespace
}  // namespace troupe::etcd
