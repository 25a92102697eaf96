// Limits, errors and formats. mvcc_property_test.cc covers the meaning of requests.
#include <functional>

#include "absl/strings/escaping.h"
#include "kvstore/etcd/model/row_draft.h"
#include "kvstore/etcd/model/test_keyspace.h"
#include "kvstore/etcd/model/validation.h"

namespace troupe::etcd {
namespace {

// Lets a test act between two reads.
class InterruptedStore : public MemoryStateStore {
 public:
  InterruptedStore() : MemoryStateStore(std::make_shared<MemoryStateDisk>()) {}

  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
    if (keys.front().key.starts_with(RowKeys::kEvent) && before_value) std::exchange(before_value, nullptr)();
    return MemoryStateStore::Read(state, keys, from);
  }

  std::function<void()> before_value;
};

class EvaluatorTest : public ::testing::Test {
 protected:
  absl::Status Put(const std::string& key, const std::string& rest = "value: 'v'") {
    return evaluator().Put(FromText<etcdserverpb::PutRequest>("key: '" + key + "' " + rest)).status();
  }
  absl::Status Txn(const std::string& text) {
    return evaluator().Txn(FromText<etcdserverpb::TxnRequest>(text), tallies_).status();
  }
  absl::Status Delete(const std::string& text) {
    return evaluator().DeleteRange(FromText<etcdserverpb::DeleteRangeRequest>(text)).status();
  }
  absl::StatusOr<EtcdRangePage> Range(const std::string& text) {
    return ReadRangePage(keyspace_.source, "c", FromText<EtcdRangeQuery>("max_items: 2 max_bytes: 200 " + text));
  }
  void Fill(int keys, const std::string& rest = "value: 'v'") {
    for (int i = 0; i < keys; ++i) ASSERT_TRUE(Put(absl::StrCat("k", 100 + i), rest).ok());
    keyspace_.Commit();
  }
  Evaluator evaluator() { return keyspace_.evaluator(); }

  PastTallies tallies_;
  InterruptedStore store_;
  TestKeyspace keyspace_{store_, "blue"};
  WorkLimits& limits_ = keyspace_.source.limits;
  EtcdHead& head_ = keyspace_.batch.head;
};

TEST_F(EvaluatorTest, SingleKeysNeedNoScan) {
  Fill(1);
  keyspace_.source.from = StateStore::ReadFrom::kMemory;
  EXPECT_TRUE(Put("new").ok());
  EXPECT_TRUE(
      Txn("compare {key: 'k100' target: MOD mod_revision: 2} success {request_put {key: 'k100' value: 'w'}}").ok());
  EXPECT_TRUE(Delete("key: 'new' prev_kv: true").ok());
  keyspace_.Commit();
  EXPECT_EQ(Range("key: 'k100'").value().kvs(0).value(), "w");
  EXPECT_EQ(Range("key: 'k100' revision: 2").value().kvs(0).value(), "v");
  EXPECT_EQ(Range("key: 'missing'").value().count(), 0);
  EXPECT_TRUE(absl::IsUnavailable(Delete("key: 'k' range_end: 'l'")));
  EXPECT_FALSE(keyspace_.batch.changed);
}

TEST_F(EvaluatorTest, OnlyALargeValueIsReadFromItsEvent) {
  const auto query = FromText<EtcdRangeQuery>("key: 'k' range_end: 'l' max_items: 1 max_bytes: 9999");
  for (const size_t size : {kMaxInlineValueBytes, kMaxInlineValueBytes + 1}) {
    const std::string value(size, 'v');
    Fill(1, "value: '" + value + "'");
    store_.before_value = [] {};
    EXPECT_EQ(ReadRangePage(keyspace_.source, "c", query).value().kvs(0).value(), value);
    EXPECT_EQ(store_.before_value == nullptr, size > kMaxInlineValueBytes);
  }
}

TEST_F(EvaluatorTest, AnInlineValueIsCompleteOrAbsent) {
  Fill(1, "value: 'vw'");
  const std::string row_key = "k{blue}k100";
  const std::string metadata = EncodeMetadata(RowReader(keyspace_.source).Metadata(row_key));
  EXPECT_EQ(RowReader(keyspace_.source).Get(row_key), metadata + "vw");
  for (const char* value : {"v", "vwx"}) EXPECT_FALSE(evaluator().Restore(row_key, metadata + value).ok());
  for (const char* value : {"", "vw"}) {
    ASSERT_TRUE(evaluator().Restore(row_key, metadata + value).ok());
    keyspace_.Commit();
    EXPECT_EQ(Range("key: 'k100'").value().kvs(0).value(), "vw");
  }
}

TEST_F(EvaluatorTest, APageCountsTheRestOnlyOnRequestAndKeepsToItsBytes) {
  ASSERT_TRUE(Put("large", "value: '" + std::string(200, 'v') + "'").ok());
  Fill(150);
  EXPECT_EQ(Range("key: 'k' range_end: 'l'").value().next_key(), "k102");
  EXPECT_EQ(Range("key: 'k' range_end: 'l' count_rest: true").value().count(), 150);
  EXPECT_EQ(Range("key: 'large'").value().next_key(), "large");
}

TEST_F(EvaluatorTest, ARequestBeyondALimitChangesNothing) {
  Fill(20);
  const std::string deletion =
      "success {request_put {key: 'a'}} success {request_delete_range {key: 'k' range_end: 'l' prev_kv: true}}";
  for (const WorkLimits& limits :
       {WorkLimits{.commit_bytes = 99}, {.read_rows = 9}, {.read_bytes = 99}, {.reply_bytes = 99}}) {
    limits_ = limits;
    EXPECT_EQ(Txn(deletion), kRequestTooLarge());
  }
  EXPECT_EQ(Delete("key: 'k' range_end: 'l' prev_kv: true"), kRequestTooLarge());
  limits_ = {.read_rows = 9, .leases = 0};
  EXPECT_EQ(Txn("compare {key: 'k' range_end: 'l' version: 1}"), kRequestTooLarge());
  EXPECT_EQ(evaluator().Grant(1, 5).status(), kTooManyRequests());
  EXPECT_EQ(evaluator().Grant(1, kMaxLeaseSeconds + 1).status(), kLeaseTtlTooLarge());
  EXPECT_FALSE(keyspace_.batch.changed);
}

TEST_F(EvaluatorTest, ATxnDoesNotCountTombstones) {
  Fill(21);
  ASSERT_TRUE(Delete("key: 'k' range_end: 'k120'").ok());
  const std::string txn =
      "compare {key: 'k' range_end: 'l' version: 1} success {request_delete_range {key: 'k' range_end: 'l'}}";
  limits_ = {.read_rows = 2, .read_bytes = 200};
  EXPECT_TRUE(Txn(txn).ok());
  EXPECT_EQ(head_.keys(), 0U);
}

TEST_F(EvaluatorTest, RangesAtAPastRevisionDoNotCountTombstones) {
  Fill(1100);
  ASSERT_TRUE(Delete("key: 'k' range_end: 'l'").ok());
  keyspace_.Commit();
  std::string txn = "success {request_put {key: 'a'}} ";
  for (int i = 0; i < 4000; ++i) txn += "success {request_range {key: 'k' range_end: 'l' revision: 1102}} ";
  EXPECT_EQ(Txn(txn), absl::OkStatus());
}

TEST_F(EvaluatorTest, ARangeAtAPastRevisionIsMeasuredInStepsAndExactly) {
  Fill(50);
  for (const char* range : {"key: 'k105' range_end: 'k145'", "key: 'k' range_end: 'l'"})
    ASSERT_TRUE(Delete(range).ok());
  const std::string txn =
      "success {request_put {key: 'a'}} success {request_range {key: 'k' range_end: 'l' revision: 52}}";
  constexpr size_t kReplyBytes = 10 * (5 + kItemOverheadBytes);
  limits_.reply_bytes = kReplyBytes;
  EXPECT_EQ(Txn(txn), StillMeasuring()) << "its revision is not committed";
  keyspace_.Commit();
  for (const size_t limit : {kReplyBytes - 1, kReplyBytes}) {
    tallies_.clear();
    limits_ = {.read_rows = 10, .reply_bytes = limit};
    for (int step = 0; step < 4; ++step) EXPECT_EQ(Txn(txn), StillMeasuring());
    EXPECT_FALSE(keyspace_.batch.changed);
    EXPECT_EQ(Txn(txn), limit < kReplyBytes ? kRequestTooLarge() : absl::OkStatus());
  }
}

TEST_F(EvaluatorTest, ARunOfTombstonesIsReadOnceAndHidesNoLaterPut) {
  Fill(200);
  ASSERT_TRUE(Delete("key: 'k101' range_end: 'k299'").ok());
  RowDraft draft(keyspace_.source, keyspace_.batch);
  const auto live = [&](const KeyBounds& bounds) {
    std::string keys;
    draft.rows().VisitLiveKeys(bounds, [&](std::string_view key, const KeyMetadata&) {
      keys += key;
      return true;
    });
    return keys;
  };
  EXPECT_EQ(live({"k", "k200"}), "k100");
  EXPECT_EQ(live({"k", "l"}), "k100k299");
  draft.Put("k150", {}, "", 0);
  EXPECT_EQ(live({"k", ""}), "k100k150k299");
  EXPECT_EQ(live({"k120", "k150"}), "");
  EXPECT_EQ(live({"k151", "l"}), "k299");
  EXPECT_LT(draft.rows().rows_read(), 210U);
}

TEST_F(EvaluatorTest, ATxnStagesItsLargestDeletionUnlessALaterWriteOverlapsIt) {
  Fill(50);
  limits_.commit_bytes = 4000;
  const auto remove = [](const std::string& key, const std::string& end) {
    return "success {request_delete_range {key: '" + key + "' range_end: '" + end + "'}} ";
  };
  EXPECT_EQ(Txn(remove("k", "k125") + remove("k125", "l")), kRequestTooLarge());
  EXPECT_EQ(Txn(remove("k", "l") + remove("k125", "")), kRequestTooLarge());
  EXPECT_FALSE(keyspace_.batch.changed);
  ASSERT_TRUE(Txn(remove("k", "k107") + remove("k107", "k149") + remove("k149", "")).ok());
  EXPECT_EQ(head_.staged().next_key(), "k107");
}

TEST_F(EvaluatorTest, AStagedDeletionNeedsFreeSpaceOnlyIfItExceedsTheReserve) {
  Fill(50);
  const RowBatch filled = keyspace_.batch;
  for (const bool fits : {false, true}) {
    limits_ = {.commit_bytes = 4000, .reserve_bytes = fits ? 50'000U : 30'000U};
    for (const bool in_txn : {false, true}) {
      keyspace_.batch = filled;
      const std::string range = "key: 'k' range_end: 'l'";
      ASSERT_TRUE((in_txn ? Txn("success {request_delete_range {" + range + "}}") : Delete(range)).ok());
      EXPECT_EQ(keyspace_.batch.adds_data, !fits);
    }
  }
}

TEST_F(EvaluatorTest, AFullKeyspaceRefusesOnlyPutsAndGrants) {
  EXPECT_EQ(evaluator().Grant(1, -5).value(), kMinLeaseSeconds);
  Fill(5);
  head_.set_quota_bytes(head_.bytes());
  EXPECT_EQ(Put("a"), kNoSpace());
  EXPECT_EQ(evaluator().Grant(2, 5).status(), kNoSpace());
  EXPECT_TRUE(evaluator().Renew(1).ok());
  EXPECT_TRUE(Delete("key: 'k' range_end: 'l'").ok());
  EXPECT_TRUE(evaluator().Compact(head_.revision()).ok());
  EXPECT_FALSE(keyspace_.batch.adds_data);
  keyspace_.Purge();
  EXPECT_EQ(head_.bytes(), 0U);
  EXPECT_TRUE(Put("a").ok());
}

TEST_F(EvaluatorTest, AStagedDeletionDefersAllButOtherLeasesRenewals) {
  for (const int lease : {1, 2}) ASSERT_TRUE(evaluator().Grant(lease, 5).ok());
  Fill(50, "lease: 1");
  limits_.commit_bytes = 8000;
  ASSERT_TRUE(evaluator().Revoke(1).ok());
  ASSERT_TRUE(evaluator().ContinueDeletion().ok());
  EXPECT_EQ(evaluator().Renew(2).value(), 5);
  for (const absl::Status& status :
       {Put("a"), Txn(""), evaluator().Renew(1).status(), evaluator().Revoke(2).status(),
        evaluator().KeysOfLease(2).status(), evaluator().Compact(2), evaluator().Open("d", 8, 100)}) {
    EXPECT_TRUE(IsDeferred(status)) << status;
  }
}

TEST_F(EvaluatorTest, ARunningReadSurvivesACompactionButNotAPurge) {
  for (int i = 0; i < 4; ++i) Fill(1);
  ASSERT_TRUE(evaluator().Compact(5).ok());
  keyspace_.Commit();
  EXPECT_EQ(Range("key: 'k100' revision: 2").status(), kCompacted());
  EXPECT_EQ(Range("key: 'k100' before {revision: 3}").value().count(), 1);
  store_.before_value = [this] { keyspace_.Purge(); };
  EXPECT_EQ(Range("key: 'k100' before {revision: 3}").status(), kCompacted());
}

TEST_F(EvaluatorTest, AStateThatIsDroppedDuringAReadIsNotEmpty) {
  Fill(1);
  Fill(1);
  store_.before_value = [this] { store_.Drop(StateId(1)).IgnoreError(); };
  EXPECT_EQ(Range("key: 'k100' revision: 2").status(), absl::UnavailableError("the state was dropped"));
}

TEST_F(EvaluatorTest, ARecoveredKeyspaceIsServedOnlyAfterItsGap) {
  head_.set_cluster_id("earlier");
  Fill(1);
  EXPECT_EQ(Range("key: 'k100'").status(), kKeyspaceClosed());
  ASSERT_TRUE(evaluator().Open("c", 8, 100).ok());
  keyspace_.Purge();
  EXPECT_EQ(Range("key: 'k100' revision: 102").value().kvs(0).mod_revision(), 2);
  EXPECT_EQ(Range("key: 'k100' revision: 101").status(), kCompacted());
  EXPECT_EQ(Range("key: 'k100' incarnation: 7").status(), kKeyspaceReplaced());
  keyspace_.source.keyspace = "green";
  EXPECT_EQ(Range("key: 'k100'").status(), kNoKeyspace());
  keyspace_.source.keyspace = kDefaultKeyspace;
  EXPECT_EQ(Range("key: 'k100'").value().head().revision(), 1);
}

// etcd's check for duplicate keys lets this pass too, and etcd then crashes.
TEST_F(EvaluatorTest, APutCannotKeepAValueThatItsTxnHasDeleted) {
  Fill(1);
  EXPECT_EQ(Txn("success {request_delete_range {key: 'a' range_end: '\\0'}} "
                "success {request_put {key: 'k100' ignore_value: true}}"),
            kKeyNotFound());
  EXPECT_FALSE(keyspace_.batch.changed);
}

TEST_F(EvaluatorTest, AnImportKeepsRevisionsAndMayBeRepeated) {
  const auto add = [this](const std::string& text) {
    return evaluator().Import(
        FromText<etcdserverpb::KeyValue>("create_revision: 5 mod_revision: 9 version: 3 " + text));
  };
  for (const char* text : {"key: 'a' value: '1'", "key: 'b' value: '2'", "key: 'a' value: '1'"})
    EXPECT_TRUE(add(text).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(add("key: 'a' value: '3'")));
  for (const char* row : {"h{blue}", "k{blue}a", "l{blue}", "a{green}"})
    EXPECT_FALSE(evaluator().Restore(row, "").ok());
  ASSERT_TRUE(evaluator().Open("c", 8, 100).ok());
  keyspace_.Purge();
  EXPECT_EQ(keyspace_.StoredRows(), "eekk");
  EXPECT_EQ(Range("key: 'a' revision: 109").value().kvs(0).ShortDebugString(),
            R"(key: "a" create_revision: 5 mod_revision: 9 version: 3 value: "1")");
}

TEST(EtcdValidationTest, Transactions) {
  const std::string put = "{request_put {key: 'b'}} ";
  const auto remove = [](const std::string& key, const std::string& end) {
    return "success {request_delete_range {key: '" + key + "' range_end: '" + end + "'}} ";
  };
  const auto nested = [](const std::string& txn) { return "success {request_txn {" + txn + "}} "; };
  std::string half;
  for (size_t i = 1; i < kMaxNestedTxnSteps / 2; ++i) half += "compare {key: 'a'} ";
  const std::pair<std::string, absl::Status> cases[] = {
      {"compare {}", kKeyNotProvided()},
      {"failure {}", kKeyNotFound()},
      {"failure {request_range {key: 'a' sort_order: 3}}", kInvalidSortOption()},
      {"failure {request_put {key: 'a' value: 'v' ignore_value: true}}", kValueProvided()},
      {"failure {request_put {key: 'a' lease: 1 ignore_lease: true}}", kLeaseProvided()},
      {"failure {request_put {key: '" + std::string(kMaxEtcdKeyBytes + 1, 'k') + "'}}", kRequestTooLarge()},
      {nested(half) + nested(half), {}},
      {nested(half) + nested(half + "compare {key: 'a'}"), kTooManyOperations()},
      {"failure" + put + "failure" + put, kDuplicateKey()},
      {nested("success" + put + "failure" + put), {}},
      {nested("failure" + put) + "success" + put, kDuplicateKey()},
      {"success" + put + remove("a", "c") + remove("aa", "ab"), kDuplicateKey()},
      {"success" + put + remove("aa", "ab") + remove("a", "c"), kDuplicateKey()},
      {"success" + put + remove("a", "b") + remove("a", "\\0"), {}},
      {nested(remove("b", "")) + nested("success" + put), kDuplicateKey()},
      {nested("success" + put) + nested(remove("b", "")), {}},
  };
  for (const auto& [text, status] : cases)
    EXPECT_EQ(Validate(FromText<etcdserverpb::TxnRequest>(text)), status) << text;
}

TEST(EtcdRowsTest, TheStoredFormat) {
  const std::string event = EncodeEvent({{{9, 1}, 2, 3, -1, 1}, {8, 4}, "k", "v"});
  EXPECT_EQ(absl::BytesToHexString(event),
            "00000000000000090000000100000000000000020000000000000003ffffffffffffffff00000001"
            "0000000000000008000000046b76");
  for (size_t size = 0; size < event.size(); ++size) EXPECT_FALSE(DecodeEvent(event.substr(0, size)).has_value());
  const RowKeys keys("n");
  EXPECT_EQ(absl::BytesToHexString(keys.Older("k", {9, 1})),
            absl::BytesToHexString("o{n}") + "00016b000000000000000900000001");
  EXPECT_EQ(absl::BytesToHexString(keys.Attachment(5, "k")), absl::BytesToHexString("a{n}") + "00000000000000056b");
  EXPECT_EQ(KeyspaceOfRow(keys.Latest("{x}")), "n");
  for (const char* other : {"", "k}", "k{n", "x{n}", "h{n}k"}) EXPECT_EQ(KeyspaceOfRow(other), "");
}

}  // namespace
}  // namespace troupe::etcd
