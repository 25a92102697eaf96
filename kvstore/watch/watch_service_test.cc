// Watches on a real store of one node.
#include "kvstore/watch/watch_service.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/service/test_service.h"
#include "kvstore/watch/test_watcher.h"
#include "kvstore/watch/watch_cursor.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;
using ::testing::UnorderedElementsAreArray;

class WatchServiceTest : public KvServiceTest {
 protected:
  WatchServiceTest() {
    GiveRoutesAMap();
    StartService({});
  }

  void StartService(const WatchLimits& limits) {
    watch_.emplace(cluster_, router_, limits);
    watch_->Start();
  }

  // Starts or resumes a watch, and runs until its first message or its end.
  void Watch(TestWatcher& watcher) {
    const size_t messages = watcher.messages.size();
    handles_[&watcher] = watch_->Watch(watcher.request, watcher.Connect());
    ASSERT_TRUE(simulator_.RunUntil([&] { return watcher.messages.size() > messages || watcher.status.has_value(); },
                                    absl::Seconds(1)));
  }
  void Settle() { simulator_.RunFor(absl::Milliseconds(600)); }
  void Put(const std::string& key, const std::string& value, uint64_t ttl_ms = 0) {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_value(value);
    request.set_ttl_ms(ttl_ms);
    ASSERT_TRUE(Call(service_, &KvService::Set, request).ok());
  }
  void Delete(const std::string& key) {
    kv::v1::DeleteRequest request;
    request.set_key(key);
    ASSERT_TRUE(Call(service_, &KvService::Delete, request).ok());
  }
  void PutTogether(const std::string& prefix, int count, const std::string& value) {
    kv::v1::TxnRequest request;
    for (int i = 0; i < count; ++i) {
      kv::v1::TxnRequest::Put& put = *request.add_success()->mutable_put();
      put.set_key(absl::StrCat(prefix, i));
      put.set_value(value);
    }
    ASSERT_EQ(Call(service_, &KvService::Txn, request).status(), absl::OkStatus());
  }
  std::map<std::string, std::string> Stored(const std::string& prefix) {
    std::map<std::string, std::string> stored;
    std::string token;
    do {
      const kv::v1::ListResponse page = List(prefix, 1000, token).value();
      for (const auto& entry : page.entries()) stored[entry.key()] = entry.value();
      token = page.next_page_token();
    } while (!token.empty());
    return stored;
  }
  absl::StatusCode CodeOf(const std::string& key, bool prefix, const std::string& cursor = "") {
    TestWatcher watcher(key, prefix);
    watcher.request.set_cursor(cursor);
    Watch(watcher);
    handles_.erase(&watcher);
    return watcher.code();
  }

  std::optional<WatchService> watch_;
  std::map<TestWatcher*, WatchHandle> handles_;
};

TEST_F(WatchServiceTest, SendsTheLaterChangesOfAKeyOrAPrefix) {
  Put("app/a", "before");
  TestWatcher key("app/a", /*prefix=*/false), prefix("app/"), all("");
  all.request.set_keys_only(true);
  for (TestWatcher* watcher : {&key, &prefix, &all}) Watch(*watcher);
  EXPECT_TRUE(key.synced());
  const kv::v1::SetResponse set = Set("app/a", "1").value();
  Put("app/ab", "2");
  Put("app", "3");
  Delete("app/a");
  Settle();
  ASSERT_THAT(key.Events(), ElementsAre("PUT app/a=1", "DELETE app/a="));
  EXPECT_EQ(key.messages[1].events(0).version(), set.version());
  EXPECT_EQ(key.messages[1].events(0).shard(), set.shard());
  EXPECT_THAT(prefix.Events(), UnorderedElementsAre("PUT app/a=1", "PUT app/ab=2", "DELETE app/a="));
  EXPECT_THAT(all.Events(), UnorderedElementsAre("PUT app/a=", "PUT app/ab=", "PUT app=", "DELETE app/a="));
  EXPECT_EQ(watch_->stats().events_sent, 9U);
}

TEST_F(WatchServiceTest, ExpiryIsAnEventEvenIfTheKeyIsOverwrittenFirst) {
  TestWatcher watcher("k", /*prefix=*/false);
  Watch(watcher);
  Put("k", "1", /*ttl_ms=*/100);
  simulator_.RunFor(absl::Seconds(2));
  EXPECT_THAT(watcher.Events(), ElementsAre("PUT k=1", "EXPIRE k="));
  // The overwrite comes before the TTL, between the TTL and the removal, or after both.
  int overwritten_first = 0;
  for (int delay_ms = 150; delay_ms < 400; delay_ms += 5) {
    const size_t first = watcher.messages.size();
    Put("k", "old", /*ttl_ms=*/100);
    simulator_.RunFor(absl::Milliseconds(delay_ms));
    kv::v1::Condition absent;
    absent.set_exists(false);
    const bool had_expired = Set("k", "new", absent).ok();
    simulator_.RunFor(absl::Milliseconds(10));
    if (had_expired) {
      EXPECT_THAT(watcher.Events(first), ElementsAre("PUT k=old", "EXPIRE k=", "PUT k=new")) << delay_ms;
      overwritten_first += watcher.messages.back().events_size() == 2;
    }
    EXPECT_TRUE(had_expired || delay_ms < 300);
    Delete("k");
    simulator_.RunFor(absl::Milliseconds(10));
  }
  EXPECT_GT(overwritten_first, 0);
}

TEST_F(WatchServiceTest, ATransactionComesInOneMessageBeyondAnyLimit) {
  StartService({.watcher_bytes = 100, .queued_bytes = 100});
  TestWatcher live("{t}"), slow("{t}");
  slow.paused = true;
  Watch(live);
  Watch(slow);
  for (const char letter : {'a', 'b', 'c'}) PutTogether("{t}", 900, std::string(2000, letter));
  slow.paused = false;
  slow.AskForNext();
  Settle();
  for (const TestWatcher* watcher : {&live, &slow}) {
    std::vector<int> sizes;
    sizes.reserve(watcher->messages.size());
    for (const kv::v1::WatchResponse& message : watcher->messages) sizes.push_back(message.events_size());
    EXPECT_THAT(sizes, ElementsAre(0, 900, 900, 900));
  }
}

TEST_F(WatchServiceTest, TheInitialStateSurvivesWritesAndAResumeAfterEachMessage) {
  for (const char* prefix : {"k/{t}a", "k/{t}b", "k/{t}c"}) PutTogether(prefix, 900, "0");
  for (int i = 0; i < 20; ++i) Put(absl::StrCat("k/", i), "0");
  Put("other", "0");
  TestWatcher watcher("k/", true, /*initial_state=*/true);
  watcher.paused = true;
  for (int round = 1; !watcher.synced(); ++round) {
    ASSERT_LT(round, 500);
    Watch(watcher);
    if (round % 2 == 0) continue;
    // The first key may have been sent, and the last one not.
    Put("k/{t}a0", absl::StrCat(round));
    Put("k/{t}c99", absl::StrCat(round));
    Delete(absl::StrCat("k/{t}b", round));
  }
  EXPECT_GT(watcher.messages.size(), 10U);
  watcher.paused = false;
  watcher.AskForNext();
  Settle();
  EXPECT_EQ(watcher.cache, Stored("k/"));
}

TEST_F(WatchServiceTest, TheInitialStateOfOneKeyIsOneMessage) {
  Put("{t}ab", "1");
  TestWatcher present("{t}ab", false, /*initial_state=*/true), missing("{t}a", false, /*initial_state=*/true);
  Watch(present);
  Watch(missing);
  EXPECT_TRUE(present.synced() && missing.synced());
  EXPECT_THAT(present.Events(), ElementsAre("initial PUT {t}ab=1"));
  EXPECT_THAT(missing.Events(), IsEmpty());
}

TEST_F(WatchServiceTest, EveryCursorResumesWithExactlyTheRest) {
  TestWatcher original("k");
  Watch(original);
  for (int i = 0; i < 12; ++i) Put(absl::StrCat(i % 3 == 0 ? "other" : "k", i % 5), absl::StrCat(i));
  Settle();
  ASSERT_THAT(original.Events(), SizeIs(8));
  for (size_t i = 0, count = original.messages.size(); i < count; ++i) {
    TestWatcher resumed("k", true, /*initial_state=*/true);
    resumed.request.set_cursor(original.messages[i].cursor());
    EXPECT_THAT(resumed.request.cursor(), ::testing::MatchesRegex("[-_A-Za-z0-9]+"));
    Watch(resumed);
    Settle();
    EXPECT_THAT(resumed.Events(), UnorderedElementsAreArray(original.Events(i + 1))) << i;
  }
}

TEST_F(WatchServiceTest, ASlowWatcherFallsBackToTheHistoryAndRejoins) {
  StartService({.watcher_bytes = 1000});
  TestWatcher slow("k"), fast("k");
  slow.paused = true;
  Watch(slow);
  Watch(fast);
  for (int i = 0; i < 200; ++i) Put(absl::StrCat("k", i % 7), absl::StrCat(i));
  Settle();
  EXPECT_THAT(fast.Events(), SizeIs(200));
  EXPECT_EQ(watch_->stats().lagging_watchers, 1U);
  EXPECT_LT(watch_->stats().queued_bytes, 10'000U);
  slow.paused = false;
  slow.AskForNext();
  Settle();
  EXPECT_EQ(watch_->stats().lagging_watchers, 0U);
  Put("k0", "live");
  Settle();
  EXPECT_THAT(slow.Events(), UnorderedElementsAreArray(fast.Events()));
  EXPECT_LT(slow.messages.size(), 20U);
}

TEST_F(WatchServiceTest, OnlyAWatcherThatNeedsCompactedChangesIsOutOfRange) {
  TestWatcher slow("{t}big"), idle("{t}idle"), fast("{t}big"), away("{t}big");
  slow.paused = true;
  fast.request.set_keys_only(true);
  for (TestWatcher* watcher : {&slow, &idle, &fast}) Watch(*watcher);
  away.request.set_cursor(slow.request.cursor());
  for (int i = 0; i < 20; ++i) Put("{t}big", std::string(kMaxValueBytes, 'v'));
  slow.AskForNext();
  Watch(away);
  simulator_.RunFor(absl::Seconds(5));
  for (const TestWatcher* watcher : {&slow, &away}) {
    ASSERT_EQ(watcher->code(), absl::StatusCode::kOutOfRange);
    EXPECT_THAT(watcher->status->ToString(), HasSubstr("initial state"));
  }
  EXPECT_THAT(away.messages, IsEmpty());
  EXPECT_THAT(fast.Events(), SizeIs(20));
  EXPECT_EQ(watch_->stats().compacted_cursors, 2U);
  EXPECT_EQ(CodeOf("{t}idle", true, idle.request.cursor()), absl::StatusCode::kOk);
}

TEST_F(WatchServiceTest, AQuietWatchersCursorKeepsUpWithABusyShard) {
  TestWatcher quiet("{t}quiet");
  Watch(quiet);
  for (int i = 0; i < 70; ++i) {
    Put("{t}busy", std::string(500'000, 'v'));
    simulator_.RunFor(absl::Milliseconds(100));
    ASSERT_EQ(CodeOf("{t}quiet", true, quiet.request.cursor()), absl::StatusCode::kOk) << i;
  }
}

TEST_F(WatchServiceTest, AnIdleWatcherGetsProgressEveryFiveSeconds) {
  TestWatcher watcher("k");
  Watch(watcher);
  for (int i = 0; i < 5; ++i) {
    const size_t messages = watcher.messages.size();
    ASSERT_TRUE(simulator_.RunUntil([&] { return watcher.messages.size() > messages; }, absl::Seconds(5)));
  }
  EXPECT_THAT(watcher.Events(), IsEmpty());
}

TEST_F(WatchServiceTest, BadRequestsAreRejected) {
  using enum absl::StatusCode;
  EXPECT_EQ(CodeOf("", false), kInvalidArgument);
  EXPECT_EQ(CodeOf(std::string(kMaxKeyBytes + 1, 'k'), true), kInvalidArgument);
  TestWatcher watcher("k");
  Watch(watcher);
  const std::string cursor = watcher.request.cursor();
  EXPECT_EQ(CodeOf("k", true, cursor), kOk);
  EXPECT_EQ(CodeOf("k", false, cursor), kInvalidArgument);
  EXPECT_EQ(CodeOf("j", true, cursor), kInvalidArgument);
  EXPECT_EQ(CodeOf("k", true, "not a cursor!"), kInvalidArgument);
  for (size_t size = 1; size < cursor.size(); ++size) {
    EXPECT_EQ(CodeOf("k", true, cursor.substr(0, size)), kInvalidArgument) << size;
  }

  const auto with = [&](const std::string& cluster_id, int shards, std::vector<uint64_t> positions, size_t loaded) {
    const WatchProgress progress{std::move(positions), {loaded}};
    return CodeOf("k", true,
                  EncodeWatchCursor(WatchScope::Of({"k"}, cluster_id, ShardMap::Founding(shards)), progress));
  };
  const std::string id = cluster_.self().cluster_id;
  const std::vector<uint64_t> ones(64, 1);
  EXPECT_EQ(with(id, 64, ones, 64), kOk);
  EXPECT_EQ(with("restored", 64, ones, 64), kOutOfRange);
  EXPECT_EQ(with(id, 65, std::vector<uint64_t>(65, 1), 65), kOutOfRange);
  EXPECT_EQ(with(id, 1, {1}, 1), kOutOfRange);
  EXPECT_EQ(with(id, 64, {1}, 1), kInvalidArgument);
  EXPECT_EQ(with(id, 64, ones, 5), kInvalidArgument);
  EXPECT_EQ(with(id, 64, std::vector<uint64_t>(64), 64), kInvalidArgument);
}

TEST_F(WatchServiceTest, WatchersAreLimitedAndACancelFreesAPlace) {
  StartService({.watchers = 2, .watched_shards = 100});
  TestWatcher first("a"), second("{t}");
  Watch(first);
  EXPECT_EQ(CodeOf("b", true), absl::StatusCode::kResourceExhausted);
  Watch(second);
  EXPECT_EQ(CodeOf("b", false), absl::StatusCode::kResourceExhausted);
  handles_.erase(&first);
  Put("a", "1");
  Settle();
  EXPECT_EQ(first.code(), absl::StatusCode::kCancelled);
  EXPECT_THAT(first.Events(), IsEmpty());
  EXPECT_EQ(watch_->stats().watchers, 1U);
  EXPECT_EQ(CodeOf("b", true), absl::StatusCode::kOk);
}

TEST_F(WatchServiceTest, AStopEndsAllWatches) {
  TestWatcher stalled("k");
  stalled.paused = true;
  Watch(stalled);
  watch_->Stop();
  EXPECT_EQ(CodeOf("k", true), absl::StatusCode::kUnavailable);
  Settle();
  EXPECT_EQ(stalled.code(), absl::StatusCode::kUnavailable);
}

TEST_F(WatchServiceTest, HandlesAndCallbacksMayOutliveTheNode) {
  TestWatcher established("k"), arriving("k");
  established.paused = true;
  Watch(established);
  const WatchHandle handle = watch_->Watch(arriving.request, arriving.Connect());
  system_.reset();
  EXPECT_EQ(established.code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(arriving.code(), absl::StatusCode::kUnavailable);
  watch_.reset();
  established.AskForNext();
}

}  // namespace
}  // namespace troupe
