// The round trips of the calls for keys.
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvstore/watch/test_watcher.h"
#include "kvstore/watch/watch_service.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

class KeyRoundTripsTest : public RoundTripFixture {
 protected:
  static constexpr int kKeys = 1000;

  template <typename Request, typename Response>
  int OfOneKey(void (KvService::*method)(const Request&, Duration, Done<Response>)) {
    Request request;
    request.set_key("key");
    return RoundTripsOf(entry().kv(), method, request);
  }
  int OfBatchGet(const std::string& prefix, bool atomic) {
    kv::v1::BatchGetRequest request;
    for (int i = 0; i < kKeys; ++i) request.add_keys(absl::StrCat(prefix, i));
    request.set_atomic(atomic);
    return RoundTripsOf(entry().kv(), &KvService::BatchGet, request);
  }
  int OfBatchWrite(const std::string& prefix, bool atomic) {
    kv::v1::BatchWriteRequest request;
    for (int i = 0; i < kKeys; ++i) request.add_writes()->set_key(absl::StrCat(prefix, i));
    request.set_not_atomic(!atomic);
    return RoundTripsOf(entry().kv(), &KvService::BatchWrite, request);
  }
  int OfTxn(const std::string& prefix) {
    kv::v1::TxnRequest request;
    for (int i = 0; i < kKeys; ++i) request.add_success()->mutable_put()->set_key(absl::StrCat(prefix, i));
    return RoundTripsOf(entry().kv(), &KvService::Txn, request);
  }
  int OfScan(bool snapshot) {
    kv::v1::ScanRequest request;
    request.set_snapshot(snapshot);
    return RoundTripsOf([&] {
      std::optional<absl::Status> end;
      entry().kv().Scan(request, kTimeout,
                        {[](const kv::v1::ScanResponse&, const std::function<void()>& next) { next(); },
                         [&end](const absl::Status& status) { end = status; }});
      cluster_.simulator().RunUntil([&] { return end.has_value(); }, 2 * kTimeout);
      EXPECT_EQ(end, absl::OkStatus());
    });
  }
};

TEST_F(KeyRoundTripsTest, SingleKeys) {
  EXPECT_EQ(OfOneKey(&KvService::Increment), 2);
  EXPECT_EQ(OfOneKey(&KvService::Set), 2);
  EXPECT_EQ(OfOneKey(&KvService::Get), 2);
  EXPECT_EQ(OfOneKey(&KvService::SetTtl), 2);
  EXPECT_EQ(OfOneKey(&KvService::Delete), 2);
  EXPECT_EQ(Trips(entry().kv(), &KvService::GetLimits), 0);
}

TEST_F(KeyRoundTripsTest, ManyKeysOfOneShard) {
  EXPECT_EQ(OfTxn("{tag}"), 2);
  EXPECT_EQ(OfBatchGet("{tag}", /*atomic=*/true), 2);
  EXPECT_EQ(OfBatchWrite("{tag}", /*atomic=*/true), 2);
}

TEST_F(KeyRoundTripsTest, ManyKeysOfAllShards) {
  EXPECT_EQ(OfTxn("key"), 6);
  EXPECT_EQ(OfBatchGet("key", /*atomic=*/false), 2);
  EXPECT_EQ(OfBatchGet("key", /*atomic=*/true), 4);
  EXPECT_EQ(OfBatchWrite("key", /*atomic=*/false), 2);
  EXPECT_EQ(OfBatchWrite("key", /*atomic=*/true), 6);
}

TEST_F(KeyRoundTripsTest, Scans) {
  ASSERT_TRUE(cluster_.Set("entry", "key", "value").ok());
  EXPECT_EQ(OfScan(/*snapshot=*/false), 2);
  EXPECT_EQ(OfScan(/*snapshot=*/true), 8);
}

TEST_F(KeyRoundTripsTest, Watches) {
  TestWatcher watcher("key");
  const WatchHandle handle = entry().watch().Watch(watcher.request, watcher.Connect());
  EXPECT_LE(RoundTripsOf([&] { cluster_.simulator().RunUntil([&] { return watcher.synced(); }, kTimeout); }), 3);
  cluster_.simulator().RunFor(absl::Seconds(1));
  const auto write_and_see = [&] {
    ASSERT_TRUE(cluster_.Set("entry", "key", "value").ok());
    cluster_.simulator().RunUntil([&] { return watcher.cache.contains("key"); }, kTimeout);
  };
  EXPECT_EQ(RoundTripsOf(write_and_see), 2);
}

class FewShardsRoundTripsTest : public RoundTripFixture {
 protected:
  FewShardsRoundTripsTest() { cluster_.shards = 3; }
};

TEST_F(FewShardsRoundTripsTest, AFullPageTakesNoMoreRoundsThanAShortOne) {
  // Long keys, so that each shard's share of the page has about 100 kB.
  const std::string prefix(300, 'k');
  for (const char* batch : {"a", "b"}) Fill(prefix + batch, 1000);
  kv::v1::ListRequest request;
  request.set_prefix(prefix);
  request.set_page_size(20);
  const int of_short_page = RoundTripsOf(entry().kv(), &KvService::List, request);
  request.set_page_size(1000);
  EXPECT_EQ(RoundTripsOf(entry().kv(), &KvService::List, request), of_short_page);
}

class WatchRoundTripsTest : public RoundTripFixture {
 protected:
  WatchRoundTripsTest() { cluster_.shards = 64; }
};

TEST_F(WatchRoundTripsTest, TheInitialStateAndAResumeReadShardsInParallel) {
  Fill("key/a", 1000);
  TestWatcher watcher("key/", /*prefix=*/true, /*initial_state=*/true);
  {
    const WatchHandle handle = entry().watch().Watch(watcher.request, watcher.Connect());
    EXPECT_EQ(RoundTripsUntil([&] { return watcher.synced(); }), 11);
  }
  Fill("key/b", 1000);
  EXPECT_EQ(watcher.cache.size(), 1000U);
  const WatchHandle handle = entry().watch().Watch(watcher.request, watcher.Connect());
  EXPECT_EQ(RoundTripsUntil([&] { return watcher.cache.size() == 2000; }), 6);
}

}  // namespace
}  // namespace troupe::sim
