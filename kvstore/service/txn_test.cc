// Txn, DeleteRange and listing by tag, on one node.
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "google/protobuf/text_format.h"
#include "kvstore/service/test_service.h"

namespace troupe {
namespace {

using absl::StatusCode;
using testing::HasSubstr;

class TxnTest : public KvServiceTest {
 protected:
  TxnTest() { GiveRoutesAMap(); }

  static kv::v1::TxnRequest Parse(const std::string& text) {
    kv::v1::TxnRequest request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    return request;
  }
  absl::StatusOr<kv::v1::TxnResponse> Txn(const std::string& text) {
    return Call(service_, &KvService::Txn, Parse(text));
  }
  bool Holds(const std::string& comparison) { return Txn("compare {" + comparison + "}").value().succeeded(); }
  std::string ValueOf(const std::string& key) { return Get(key).value_or(kv::v1::GetResponse()).value(); }
  void Fill(const std::string& prefix, int keys) {
    for (int i = 0; i < keys;) {
      kv::v1::BatchWriteRequest batch;
      batch.set_not_atomic(true);
      for (; i < keys && batch.writes_size() < 1000; ++i) {
        kv::v1::BatchWriteRequest::Write& write = *batch.add_writes();
        write.set_key(absl::StrCat(prefix, i));
        write.set_value("v");
      }
      ASSERT_TRUE(Call(service_, &KvService::BatchWrite, batch).ok());
    }
  }
  // Calls DeleteRange until it is done, and gives the total.
  uint64_t Finish(kv::v1::DeleteRangeRequest request) {
    uint64_t deleted = 0;
    do {
      const kv::v1::DeleteRangeResponse response = Call(service_, &KvService::DeleteRange, request).value();
      deleted += response.deleted();
      request.set_token(response.next_token());
    } while (!request.token().empty());
    return deleted;
  }
};

TEST_F(TxnTest, RunsOneBranchAndEachOperationSeesTheEarlierOnes) {
  const std::string text = R"(
      compare { key: "{t}a" version: 0 }
      success { put { key: "{t}a" value: "5" } }
      success { increment { key: "{t}a" by: 2 } }
      success { get { key: "{t}a" } }
      failure { delete { key: "{t}a" } }
      failure { get { key: "{t}a" } })";
  const kv::v1::TxnResponse first = Txn(text).value();
  EXPECT_TRUE(first.succeeded());
  ASSERT_EQ(first.results_size(), 3);
  EXPECT_EQ(first.results(1).value(), "7");
  EXPECT_EQ(first.results(2).value(), "7");
  EXPECT_EQ(first.results(2).version(), Get("{t}a")->version());
  const kv::v1::TxnResponse second = Txn(text).value();
  EXPECT_FALSE(second.succeeded());
  ASSERT_EQ(second.results_size(), 2);
  EXPECT_EQ(second.results(0).deleted(), 1U);
  EXPECT_FALSE(second.results(1).exists());
}

TEST_F(TxnTest, ComparesVersionsAndValues) {
  ASSERT_EQ(Set("k", "m")->version(), 1U);
  EXPECT_TRUE(Holds("key: 'k' version: 1"));
  EXPECT_FALSE(Holds("key: 'k' relation: NOT_EQUAL version: 1"));
  EXPECT_TRUE(Holds("key: 'k' relation: GREATER version: 0"));
  EXPECT_FALSE(Holds("key: 'k' relation: LESS version: 1"));
  EXPECT_TRUE(Holds("key: 'k' relation: LESS value: '\\xff'"));
  EXPECT_FALSE(Holds("key: 'k' relation: GREATER value: 'm'"));
  EXPECT_FALSE(Holds("key: 'missing' relation: NOT_EQUAL value: 'm'"));
}

TEST_F(TxnTest, ComparesNumbersAsIncrementsReadThem) {
  EXPECT_EQ(Txn("compare { key: 'k' number: 0 }").status().code(), StatusCode::kFailedPrecondition);
  GiveRoutesAMap(/*epoch=*/2, kNumberComparisonVersion);
  ASSERT_TRUE(Set("k", "9").ok());
  EXPECT_TRUE(Holds("key: 'k' relation: LESS number: 10"));
  EXPECT_TRUE(Holds("key: 'k' relation: GREATER number: -10"));
  EXPECT_TRUE(Holds("key: 'missing' number: 0"));
  ASSERT_TRUE(Set("k", std::string(5000, '0') + "9").ok());
  EXPECT_TRUE(Holds("key: 'k' number: 9"));
  for (const char* value : {"", "9.5", "9223372036854775808"}) {
    ASSERT_TRUE(Set("k", value).ok());
    EXPECT_EQ(Txn("compare { key: 'k' number: 9 } failure { delete { key: 'k' } }").status().code(),
              StatusCode::kFailedPrecondition);
    EXPECT_TRUE(Get("k").ok());
  }
}

TEST_F(TxnTest, ARefusedTransactionChangesNothing) {
  ASSERT_TRUE(Set("{t}large", std::string(kMaxTxnResultBytes + 1, 'x')).ok());
  const uint64_t revision = Set("{t}a", "old")->revision();
  const std::string writes = "success { put { key: '{t}a' value: 'new' } } success { put { key: '{t}b' value: 'b' } }";
  EXPECT_EQ(Txn(writes + "success { get { key: '{t}large' } }").status().code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Txn(writes + "success { increment { key: '{t}a' by: 1 } }").status().code(),
            StatusCode::kFailedPrecondition);
  EXPECT_EQ(ValueOf("{t}a"), "old");
  EXPECT_EQ(Get("{t}b").status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Get("{t}a")->revision(), revision);
}

TEST_F(TxnTest, ARetryGetsTheSameBranchAndWholeResults) {
  const std::string large(kMaxTxnResultBytes, 'x');
  ASSERT_TRUE(Set("k", large).ok());
  const std::string text = R"(
      compare { key: "k" version: 1 } success { get { key: "k" } } success { put { key: "k" value: "new" } }
      request_id { client: "0123456789abcdef" sequence: 1 first_unacked: 1 })";
  const kv::v1::TxnResponse first = Txn(text).value();
  EXPECT_EQ(first.results(0).value(), large);
  EXPECT_EQ(Txn(text)->SerializeAsString(), first.SerializeAsString());
  EXPECT_EQ(Get("k")->version(), 2U);
}

TEST_F(TxnTest, DeletesAPrefixAtomicallyUpToTheLimit) {
  Fill("{t}p/", kMaxTxnRangeKeys + 1);
  const std::string range = "success { delete { key: '{t}p/' prefix: true } }";
  EXPECT_EQ(Txn(range).status().code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Txn("success { delete { key: '{t}p/99' prefix: true } }")->results(0).deleted(), 11U);
  const kv::v1::TxnResponse response =
      Txn("success { put { key: '{t}p/new' } }" + range + "success { put { key: '{t}p/kept' } }").value();
  EXPECT_EQ(response.results(1).deleted(), kMaxTxnRangeKeys - 9);
  EXPECT_EQ(List("{t}p/", 10)->entries_size(), 1);
}

TEST_F(TxnTest, RejectsMalformedRequests) {
  for (const char* text :
       {"", "success {}", "compare { key: 'a' }", "compare { key: 'a' relation: 9 version: 1 }", "success { get {} }",
        "success { delete { key: 'a' prefix: true } }", "success { put { key: 'a' ttl_ms: 1 lease: 1 } }",
        "success { put { key: 'a' lease: 9223372036854775808 } }"}) {
    EXPECT_EQ(Txn(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
  const absl::Status spans =
      Txn("compare { key: 'a' version: 0 } failure { delete { key: '{b}' prefix: true } }").status();
  EXPECT_EQ(spans.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(spans.message()), HasSubstr("same {tag}"));
}

TEST_F(TxnTest, CommitsLocallyOnTheLeader) {
  auto written = router_.WriteLocally(router_.map().ShardOf("k"), OneWrite({"k", "v"}), absl::Seconds(1));
  simulator_.RunFor(absl::Seconds(1));
  EXPECT_EQ(ValueOf("k"), "v");
}

TEST_F(TxnTest, DeleteRangeSparesLaterWritesAlsoWhenItIsRepeated) {
  Fill("p/", 300);
  Fill("p/{one}", 2500);
  Fill("q/", 5);
  kv::v1::DeleteRangeRequest request;
  request.set_prefix("p/");
  request.set_dry_run(true);
  EXPECT_EQ(Finish(request), 2800U);
  request.set_dry_run(false);
  request.set_token(Call(service_, &KvService::DeleteRange, request)->next_token());
  ASSERT_TRUE(Set("p/7", "later").ok());
  EXPECT_EQ(Finish(request), 2799U);
  ASSERT_TRUE(Set("p/8", "later").ok());
  EXPECT_EQ(Finish(request), 0U);
  EXPECT_EQ(List("", 100)->entries_size(), 7);

  request.set_prefix("q/");
  EXPECT_EQ(Call(service_, &KvService::DeleteRange, request).status().code(), StatusCode::kInvalidArgument);
  request.Clear();
  EXPECT_EQ(Call(service_, &KvService::DeleteRange, request).status().code(), StatusCode::kInvalidArgument);
  request.set_all_keys(true);
  EXPECT_EQ(Finish(request), 7U);
}

TEST_F(TxnTest, ATokenOfRelease07DoesNotCarryItsPositionIntoAnotherShard) {
  Fill("p/{one}", 1500);
  kv::v1::DeleteRangeRequest request;
  request.set_prefix("p/");
  const std::string position = "\x22\x03p/z";  // field 4
  std::string token;
  ASSERT_TRUE(absl::WebSafeBase64Unescape(Call(service_, &KvService::DeleteRange, request)->next_token(), &token));
  request.set_token(absl::WebSafeBase64Escape(token + position));
  ASSERT_TRUE(absl::WebSafeBase64Unescape(Call(service_, &KvService::DeleteRange, request)->next_token(), &token));
  EXPECT_THAT(token, testing::AllOf(HasSubstr("p/{one}"), testing::Not(HasSubstr(position))));
}

TEST_F(TxnTest, APrefixWithATagIsListedWithOneReadOfOneShard) {
  Fill("{t}", 30);
  const auto reads = [this] {
    uint64_t total = 0;
    router_.States(absl::Seconds(1)).Then([&](const auto& states) {
      for (const std::optional<ShardState>& state : *states) total += state->reads;
    });
    simulator_.RunFor(absl::Seconds(1));
    return total;
  };
  const uint64_t before = reads();
  const kv::v1::ListResponse page = List("{t}", 20).value();
  EXPECT_EQ(reads(), before + 1);
  EXPECT_EQ(page.entries_size(), 20);
  EXPECT_EQ(List("{t}", 20, page.next_page_token())->entries_size(), 10);
}

}  // namespace
}  // namespace troupe
