// The hub against a model of shards, whose reads the test serves and delivers in any order.
#include "kvstore/watch/watch_hub.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/watch/test_watcher.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// Follows the contract of ReadChanges, with tiny pages.
struct ModelShard {
  absl::StatusOr<ChangePage> Read(const ReadChanges& read) const {
    ChangePage page{.position = read.after == 0 ? last() : read.after};
    if (page.position < trimmed) return absl::OutOfRangeError("trimmed");
    while (page.position < last()) {
      const KeyChange& change = history[page.position++ - 1];
      if (read.filter.Matches(change.key) && slots.Contains(SlotOf(change.key)) &&
          change.key <= read.loaded_through.value_or(change.key)) {
        page.changes.push_back(change);
      }
      if (page.changes.size() >= 5 && !change.txn_continues) return page;
    }
    if (!read.loaded_through.has_value()) return page;
    for (auto each = counters.upper_bound(*read.loaded_through); each != counters.end(); ++each) {
      if (!read.filter.Matches(each->first)) continue;
      if (page.initial.size() == 3) return page;
      page.initial.push_back({each->first, {absl::StrCat(each->second)}});
    }
    page.initial_complete = true;
    return page;
  }
  uint64_t last() const { return history.size() + 1; }

  std::vector<KeyChange> history;
  std::map<std::string, int> counters;
  uint64_t trimmed = 1;
  SlotRange slots = {0, kSlots - 1};
};

class HubModel {
 public:
  struct PendingRead {
    ShardId shard;
    ReadChanges read;
    WatchHubHost::OnPage on_page;
    std::optional<absl::StatusOr<ChangePage>> answer = std::nullopt;
  };

  HubModel(int shard_count, const WatchLimits& limits)
      : map(ShardMap::Founding(shard_count)),
        known(map),
        shards(static_cast<size_t>(shard_count)),
        hub({.map = [this] { return known; },
             .read =
                 [this](ShardId shard, ReadChanges read, Duration, WatchHubHost::OnPage on_page) {
                   reads.push_back({shard, read, std::move(on_page)});
                 },
             .make_next = [this](WatcherId id) { return [this, id] { ready_.push_back(id); }; }},
            limits) {}

  // The node learns of it from its next read of the parent.
  void Split() {
    const ModelShard parent = std::exchange(shards[map.next_to_split()], {});
    for (const ShardId id : map.ChildrenOf(map.next_to_split())) {
      ModelShard& child = shards.emplace_back(parent);
      child.slots = map.RangeOf(id);
      std::erase_if(child.counters, [&](const auto& each) { return !child.slots.Contains(SlotOf(each.first)); });
    }
    map = map.WithSize(map.size() + 1);
  }
  // Increments keys of one shard atomically.
  void Increment(const std::vector<std::string>& keys) {
    ModelShard& shard = shards[map.ShardOf(keys.front())];
    for (const std::string& key : keys) {
      shard.history.push_back({.key = key,
                               .value = absl::StrCat(++shard.counters[key]),
                               .version = shard.last() + 1,
                               .position = shard.last() + 1,
                               .txn_continues = key != keys.back()});
    }
  }
  std::map<std::string, std::string> State(const kv::v1::WatchRequest& request) const {
    std::map<std::string, std::string> state;
    for (const ModelShard& shard : shards) {
      for (const auto& [key, count] : shard.counters) {
        if (KeyFilter{request.key(), request.prefix()}.Matches(key)) state[key] = absl::StrCat(count);
      }
    }
    return state;
  }

  // Also ends the watcher's earlier stream.
  void Connect(TestWatcher& watcher) {
    WatchCaller caller = watcher.Connect();
    hub.End(ids_[&watcher], absl::CancelledError(""));
    ids_[&watcher] = ++last_id_;
    hub.Add(last_id_, ParseWatchRequest(watcher.request, "cluster", known).value(), std::move(caller), now);
  }
  void Flush() {
    for (bool more = true; more; more = hub.Flush(now) || !ready_.empty()) {
      for (const WatcherId id : std::exchange(ready_, {})) hub.OnCallerReady(id, now);
    }
  }
  void Tick() {
    now = now + WatchHub::kTickEvery;
    hub.Tick(now);
  }
  void Serve(PendingRead& pending) {
    pending.answer = map.IsLive(pending.shard) ? shards[pending.shard].Read(pending.read) : SplitError(pending.shard);
  }
  void Deliver(size_t index) {
    PendingRead pending = std::move(reads[index]);
    reads.erase(reads.begin() + static_cast<std::ptrdiff_t>(index));
    if (!pending.answer.has_value()) Serve(pending);
    if (IsSplit(pending.answer->status()) && known.IsLive(pending.shard)) {
      known = map.WithSize(map.founding() + pending.shard + 1);
    }
    pending.on_page(*pending.answer, now);
  }
  // Answers the reads that `chosen` accepts until only polls of unchanged shards remain.
  void Settle(const std::function<bool(const PendingRead&)>& chosen = [](const auto&) { return true; }) {
    for (;;) {
      Flush();
      const auto due = std::ranges::find_if(reads, [&](const PendingRead& each) {
        return chosen(each) &&
               (each.read.wait_ms == 0 || map.IsRetired(each.shard) || each.read.after != shards[each.shard].last());
      });
      if (due == reads.end()) return;
      Deliver(static_cast<size_t>(due - reads.begin()));
    }
  }
  // Each tick answers all reads; with `error` if that is one.
  void RunFor(Duration duration, const absl::Status& error = absl::OkStatus()) {
    for (const Instant end = now + duration; now < end; Flush()) {
      for (size_t count = reads.size(); count > 0; --count) {
        if (!error.ok()) reads.front().answer = error;
        Deliver(0);
      }
      Tick();
    }
  }

  ShardMap map;
  ShardMap known;                  // to the hub's node
  std::vector<ModelShard> shards;  // by ID
  std::deque<PendingRead> reads;
  Instant now;
  WatchHub hub;

 private:
  std::vector<WatcherId> ready_;
  std::map<TestWatcher*, WatcherId> ids_;
  WatcherId last_id_ = 0;
};

bool IsOwnRead(const HubModel::PendingRead& pending) { return pending.read.wait_ms == 0; }

TEST(WatchHubTest, WatchersShareOneReadOfThePositionAndOnePoll) {
  HubModel model(2, {});
  std::list<TestWatcher> watchers;
  for (int i = 0; i < 600; ++i) model.Connect(watchers.emplace_back(absl::StrCat("app/", i, "/")));
  model.Flush();
  EXPECT_THAT(model.reads, SizeIs(2));
  model.Settle();
  ASSERT_THAT(model.reads, SizeIs(2));
  EXPECT_EQ(model.reads[0].read.filter, KeyFilter{"app/"});
  model.Increment({"app/0/a"});
  model.Settle();
  EXPECT_THAT(watchers.front().Events(), ElementsAre("PUT app/0/a=1"));
  EXPECT_THAT(watchers.back().messages, SizeIs(1));

  model.hub.EndAll(absl::CancelledError(""));
  model.RunFor(absl::Seconds(1));
  EXPECT_THAT(model.reads, IsEmpty());
}

TEST(WatchHubTest, ManyWatchersOfOnePrefixGetTheFirstEventAtOnceAndLaterOnesTogether) {
  HubModel model(1, {});
  std::list<TestWatcher> crowd;
  for (size_t i = 0; i < SendPacer::kMinWatchers; ++i) model.Connect(crowd.emplace_back("k"));
  TestWatcher alone("k", /*prefix=*/false);
  model.Connect(alone);
  model.Settle();
  for (int i = 0; i < 3; ++i) {
    model.Increment({"k"});
    model.Settle();
  }
  EXPECT_THAT(alone.Events(), SizeIs(3));
  EXPECT_THAT(crowd.back().Events(), ElementsAre("PUT k=1"));
  ASSERT_LE(model.hub.next_flush(), model.now + SendPacer::kMaxPause);
  model.now = model.hub.next_flush();
  model.Flush();
  for (const TestWatcher& watcher : crowd) {
    EXPECT_THAT(watcher.Events(watcher.messages.size() - 1), ElementsAre("PUT k=2", "PUT k=3"));
  }
  EXPECT_EQ(model.hub.next_flush(), Instant::Never());
}

TEST(WatchHubTest, AWatchFromNowIgnoresAPositionThatWasReadBeforeItArrived) {
  HubModel model(1, {});
  TestWatcher early("k"), late("k");
  model.Connect(early);
  model.Flush();
  model.Serve(model.reads[0]);
  model.Increment({"k"});
  model.Connect(late);
  model.Settle(IsOwnRead);
  model.Increment({"k"});
  model.Settle();
  EXPECT_THAT(early.Events(), ElementsAre("PUT k=1", "PUT k=2"));
  EXPECT_THAT(late.Events(), ElementsAre("PUT k=2"));
}

TEST(WatchHubTest, ThePollWidensForANewWatcherAndNarrowsLater) {
  HubModel model(1, {});
  TestWatcher a("k/a", /*prefix=*/false), b("k/b");
  model.Connect(a);
  model.Settle();
  model.Connect(b);
  model.Settle();
  model.Increment({"k/b"});
  model.Settle();
  EXPECT_THAT(b.Events(), ElementsAre("PUT k/b=1"));
  model.hub.End(2, absl::CancelledError(""));
  model.RunFor(absl::Seconds(5));
  ASSERT_THAT(model.reads, SizeIs(1));
  EXPECT_EQ(model.reads[0].read.filter, (KeyFilter{"k/a", false}));
}

TEST(WatchHubTest, ShortWatchesLeaveFewPollsAtTheLeader) {
  HubModel model(1, {});
  for (size_t length = 100; length > 0; --length) {
    TestWatcher watcher(std::string(length, 'k'));
    model.Connect(watcher);
    model.Settle();
    model.hub.EndAll(absl::CancelledError(""));
  }
  EXPECT_LE(model.reads.size(), 10U);
}

TEST(WatchHubTest, ACompactedFeedEndsOnlyTheWatchersThatLostEvents) {
  HubModel model(1, {});
  TestWatcher behind("k"), ahead("k");
  model.Connect(behind);
  model.Settle();
  model.Increment({"k"});
  model.Connect(ahead);
  model.Settle(IsOwnRead);
  model.shards[0].trimmed = model.shards[0].last();
  model.Increment({"k"});
  model.RunFor(absl::Seconds(1));
  EXPECT_EQ(behind.code(), absl::StatusCode::kOutOfRange);
  EXPECT_EQ(model.hub.stats().compacted_cursors, 1U);
  model.Increment({"k"});
  model.Settle();
  EXPECT_THAT(ahead.Events(), ElementsAre("PUT k=2", "PUT k=3"));
}

TEST(WatchHubTest, ACursorBeyondTheShardIsOutOfRange) {
  HubModel model(1, {});
  TestWatcher watcher("k");
  model.Increment({"k"});
  model.Connect(watcher);
  model.Settle();
  model.shards[0] = {};
  model.Connect(watcher);
  model.Settle(IsOwnRead);
  EXPECT_EQ(watcher.code(), absl::StatusCode::kOutOfRange);
}

TEST(WatchHubTest, AShortOutageIsRetriedAndALongOneEndsTheWatch) {
  HubModel model(2, {});
  TestWatcher watcher("k"), newcomer("k");
  model.Connect(watcher);
  model.Settle();
  model.Increment({"k"});
  model.RunFor(absl::Seconds(7), absl::UnknownError("lost"));
  model.RunFor(absl::Seconds(7), absl::ResourceExhaustedError("busy"));
  model.RunFor(absl::Seconds(1));
  EXPECT_THAT(watcher.Events(), ElementsAre("PUT k=1"));

  model.RunFor(absl::Seconds(10), absl::UnavailableError("no quorum"));
  EXPECT_FALSE(watcher.status.has_value());
  model.Connect(newcomer);
  model.RunFor(absl::Seconds(6), absl::UnavailableError("no quorum"));
  ASSERT_EQ(watcher.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(watcher.status->ToString(), HasSubstr("no quorum"));
  EXPECT_FALSE(newcomer.status.has_value());
  model.RunFor(absl::Seconds(10), absl::UnavailableError("no quorum"));
  EXPECT_EQ(newcomer.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(newcomer.messages, IsEmpty());
}

TEST(WatchHubTest, CatchUpReadsAreLimited) {
  HubModel model(1, {.catch_up_reads = 2});
  model.Increment({"k"});
  std::list<TestWatcher> watchers;
  for (int i = 0; i < 9; ++i) model.Connect(watchers.emplace_back("k", true, /*initial_state=*/true));
  model.Settle([](const HubModel::PendingRead& each) { return !each.read.loaded_through.has_value(); });
  EXPECT_EQ(std::ranges::count_if(model.reads, IsOwnRead), 2);
  model.Settle();
  for (const TestWatcher& watcher : watchers) EXPECT_THAT(watcher.Events(), ElementsAre("initial PUT k=1"));
}

bool IsNotFirstShardsPage(const HubModel::PendingRead& pending) {
  return pending.shard != 0 || !pending.read.loaded_through.has_value();
}

TEST(WatchHubTest, LaterShardsAreReadAheadAndDeliveredInOrder) {
  HubModel model(8, {});
  for (int i = 0; i < 6; ++i) model.Increment({absl::StrCat("k", i)});
  TestWatcher watcher("k", true, /*initial_state=*/true);
  model.Connect(watcher);
  model.Settle(IsNotFirstShardsPage);
  EXPECT_THAT(watcher.Events(), IsEmpty());
  model.Settle(std::not_fn(IsNotFirstShardsPage));
  EXPECT_TRUE(watcher.synced());
  EXPECT_EQ(watcher.cache, model.State(watcher.request));
}

TEST(WatchHubTest, APageThatWasReadAheadLongAgoIsReadAgain) {
  HubModel model(8, {});
  TestWatcher watcher("k", true, /*initial_state=*/true);
  model.Connect(watcher);
  model.Settle(IsNotFirstShardsPage);
  for (int i = 0; i < 20; ++i) model.Increment({absl::StrCat("k", i)});
  model.Settle(IsNotFirstShardsPage);
  model.now = model.now + absl::Minutes(5);
  for (ModelShard& shard : model.shards) shard.trimmed = shard.last();
  model.Settle();
  EXPECT_EQ(watcher.status, std::nullopt);
  EXPECT_EQ(watcher.cache, model.State(watcher.request));
}

TEST(WatchHubTest, ReadingAheadStaysWithinTheBudget) {
  HubModel model(64, {.queued_bytes = 4000});
  for (int i = 0; i < 300; ++i) model.Increment({absl::StrCat("k", i)});
  TestWatcher watcher("k", true, /*initial_state=*/true);
  model.Connect(watcher);
  model.Settle(IsNotFirstShardsPage);
  EXPECT_LE(model.hub.stats().queued_bytes, 4000U);
  model.Settle();
  EXPECT_EQ(watcher.cache, model.State(watcher.request));
}

TEST(WatchHubTest, StalledWatchersGiveTheNodesBudgetBack) {
  HubModel model(1, {.queued_bytes = 4000});
  TestWatcher stalled("k");
  stalled.paused = true;
  model.Connect(stalled);
  model.Settle();
  for (int i = 0; i < 100; ++i) model.Increment({"k"});
  model.Settle();
  EXPECT_GT(model.hub.stats().queued_bytes, 2000U);
  EXPECT_LE(model.hub.stats().queued_bytes, 4100U);
  model.RunFor(absl::Seconds(2));
  EXPECT_EQ(model.hub.stats().queued_bytes, 0U);
  stalled.paused = false;
  stalled.AskForNext();
  model.Settle();
  EXPECT_THAT(stalled.Events(), SizeIs(100));
}

TEST(WatchHubTest, LiveWatchersGoOnInTheChildrenWithoutReadsOfTheirOwn) {
  HubModel model(1, {});
  TestWatcher all("k"), one("k7", /*prefix=*/false);
  model.Connect(all);
  model.Connect(one);
  model.Settle();
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 10; ++i) model.Increment({absl::StrCat("k", i)});
    model.Split();
  }
  model.Settle(std::not_fn(IsOwnRead));
  EXPECT_THAT(model.reads, SizeIs(5));
  EXPECT_THAT(all.Events(), SizeIs(40));
  EXPECT_THAT(one.Events(), ElementsAre("PUT k7=1", "PUT k7=2", "PUT k7=3", "PUT k7=4"));
}

TEST(WatchHubTest, ASplitKeepsTheQueueOfAWatcherWhoseHistoryIsGone) {
  HubModel model(1, {});
  TestWatcher watcher("k");
  watcher.paused = true;
  model.Connect(watcher);
  model.Settle();
  model.Increment({"k"});
  model.Settle();
  model.shards[0].trimmed = model.shards[0].last();
  model.Split();
  model.Settle();
  watcher.AskForNext();
  model.Settle();
  EXPECT_THAT(watcher.Events(), ElementsAre("PUT k=1"));
}

TEST(WatchHubTest, ACursorOfALaterMapWaitsUntilTheNodeKnowsOfTheSplit) {
  HubModel ahead(1, {}), behind(1, {});
  TestWatcher watcher("k");
  ahead.Split();
  ahead.Connect(watcher);
  ahead.Settle();
  behind.Split();
  behind.Increment({"k"});
  behind.Connect(watcher);
  behind.RunFor(absl::Seconds(16));
  ASSERT_EQ(watcher.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(watcher.status->ToString(), HasSubstr("has not heard of"));

  behind.Connect(watcher);
  behind.RunFor(absl::Seconds(10));
  EXPECT_THAT(behind.reads, IsEmpty());
  EXPECT_EQ(behind.hub.stats().watchers, 1U);
  behind.known = behind.map;
  behind.Settle();
  EXPECT_THAT(watcher.Events(), ElementsAre("PUT k=1"));
}

// Loads the first page of 600 keys, and then splits their shard while the watcher is paused.
void SplitDuringInitialState(HubModel& model, TestWatcher& watcher, int shards) {
  for (int i = 0; i < 600; ++i) model.Increment({absl::StrCat("k", i)});
  watcher.paused = true;
  model.Connect(watcher);
  model.Settle();
  ASSERT_THAT(watcher.Events(), SizeIs(3));
  while (model.map.size() < shards) model.Split();
}

TEST(WatchHubTest, BothChildrenContinueTheInitialStateSideBySide) {
  HubModel model(1, {});
  TestWatcher watcher("k", true, /*initial_state=*/true);
  SplitDuringInitialState(model, watcher, 2);
  watcher.paused = false;
  watcher.AskForNext();
  model.Settle([](const HubModel::PendingRead& each) { return each.shard != 1; });
  for (const auto& [key, count] : model.shards[2].counters) EXPECT_TRUE(watcher.cache.contains(key)) << key;
  EXPECT_FALSE(watcher.synced());
  model.Connect(watcher);
  model.Settle();
  EXPECT_TRUE(watcher.synced());
  EXPECT_THAT(watcher.Events(), SizeIs(600));
}

TEST(WatchHubTest, EveryCursorOfAnInitialStateWithManyDescendantsResumes) {
  HubModel model(1, {});
  TestWatcher watcher("k", true, /*initial_state=*/true);
  SplitDuringInitialState(model, watcher, 50);
  for (int i = 0; i < 600 && !watcher.synced(); ++i) {
    model.Connect(watcher);
    model.Settle();
    watcher.AskForNext();
    model.Settle();
  }
  EXPECT_TRUE(watcher.synced());
  EXPECT_THAT(watcher.Events(), SizeIs(600));
}

TEST(WatchTrackerTest, TheInitialStateGoesBackAcrossShards) {
  WatchTracker tracker(WatchScope::Of({}, "cluster", ShardMap::Founding(2)), {.positions = {0, 0}});
  const auto next = [&] { return tracker.NextCatchUp([](ShardId) { return true; }).value(); };
  ASSERT_TRUE(tracker.Place(0, 5, 5) && tracker.Place(1, 5, 5));
  tracker.Apply(next(), {.position = 5, .initial = {{.key = "a"}}}, 5);
  const auto cursor = [&] { return tracker.Cursor([](ShardId) { return uint64_t{5}; }); };
  const std::string saved = cursor();
  tracker.SaveLoading();
  tracker.Apply(next(), {.position = 5, .initial_complete = true}, 5);
  tracker.Apply(next(), {.position = 5, .initial_complete = true}, 5);
  ASSERT_TRUE(tracker.synced());
  tracker.RestoreLoading();
  EXPECT_EQ(cursor(), saved);
  EXPECT_EQ(next(), (WatchTracker::CatchUp{0, 5, "a"}));
}

// Writes come in pairs, so a cache that has both keys of a pair must have them equal.
void ExpectWholeTransactions(const TestWatcher& watcher) {
  for (const auto& [key, value] : watcher.cache) {
    const auto twin = watcher.cache.find(key + "'");
    EXPECT_TRUE(twin == watcher.cache.end() || twin->second == value) << key;
  }
}

void RunRandomSchedule(uint64_t seed, int founding_shards, int splits_per_mille) {
  Random random(seed);
  HubModel model(founding_shards, {.watcher_bytes = 50 + random.Below(600),
                                   .queued_bytes = 1 + random.Below(20'000),
                                   .catch_up_reads = 1 + random.Below(4)});
  const auto write = [&] {
    const std::string key = absl::StrCat(random.PerMille(700) ? "p/{" : "q/{", random.Below(6), "}", random.Below(3));
    model.Increment({key, key + "'"});
  };
  for (int i = 0; i < 20; ++i) write();
  std::deque<TestWatcher> watchers;
  // For a watch from now: the state when its first message came. All later writes must arrive.
  std::map<const TestWatcher*, std::map<std::string, std::string>> at_start;
  const auto add_watcher = [&] {
    const std::vector<std::string> keys = {"p/{1}0", "p/{1}", "p/{2}", "p/", "p/", "q/", ""};
    const size_t which = random.Below(keys.size());
    TestWatcher& watcher = watchers.emplace_back(keys[which], which > 0, random.PerMille(600));
    watcher.counter_prefix = "";
    watcher.paused = random.PerMille(700);
    watcher.after_message = [&, self = &watcher] {
      ExpectWholeTransactions(*self);
      if (self->messages.size() == 1 && !self->request.initial_state()) at_start[self] = model.State(self->request);
    };
    model.Connect(watcher);
  };
  add_watcher();
  for (int step = 0; step < 1500; ++step) {
    if (random.PerMille(splits_per_mille)) model.Split();
    if (random.PerMille(splits_per_mille)) model.known = model.map;
    const uint64_t action = random.Below(100);
    TestWatcher& watcher = watchers[random.Below(watchers.size())];
    const size_t read = model.reads.empty() ? 0 : random.Below(model.reads.size());
    if (action < 15) {
      write();
    } else if (action < 35) {
      model.Flush();
    } else if (action < 45) {
      watcher.AskForNext();
    } else if (action < 47) {
      model.Tick();
    } else if (action < 48) {
      watchers.size() < 8 && random.PerMille(700) ? add_watcher() : model.Connect(watcher);
    } else if (model.reads.empty()) {
      continue;
    } else if (action < 49) {
      model.reads[read].answer = absl::UnavailableError("no leader");
    } else if (action < 70) {
      model.Serve(model.reads[read]);
    } else {
      model.Deliver(read);
    }
  }
  for (TestWatcher& watcher : watchers) {
    watcher.paused = false;
    watcher.AskForNext();
  }
  for (int i = 0; i < 3; ++i) {
    model.RunFor(WatchHub::kTickEvery);
    model.Settle();
  }
  for (TestWatcher& watcher : watchers) {
    EXPECT_EQ(watcher.status, std::nullopt);
    EXPECT_TRUE(watcher.synced());
    watcher.cache.merge(at_start[&watcher]);
    EXPECT_EQ(watcher.cache, model.State(watcher.request));
  }
  model.Tick();
  EXPECT_EQ(model.hub.stats().lagging_watchers, 0U);
  EXPECT_EQ(model.hub.stats().queued_bytes, 0U);
}

TEST(WatchHubTest, NoScheduleCausesAGapOrADuplicate) {
  for (uint64_t seed = 1; seed <= 600 && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunRandomSchedule(seed, /*founding_shards=*/1 + static_cast<int>(seed % 3),
                      /*splits_per_mille=*/seed % 2 == 0 ? 0 : 6);
  }
}

}  // namespace
}  // namespace troupe
