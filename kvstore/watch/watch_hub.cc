#include "kvstore/watch/watch_hub.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/capacity.h"
#include "glog/logging.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

// How long a shard may take to answer a read. A poll gets this in addition to the time that it may wait for changes.
constexpr Duration kShardReadTimeout = absl::Seconds(3);
// A watch that a shard keeps waiting for so long is ended, so that its caller can resume it on another node.
constexpr Duration kMaxShardSilence = absl::Seconds(15);
// When memory is short, a caller that has not been ready for so long loses its queue.
constexpr Duration kStalledAfter = absl::Seconds(1);
// A page that was read ahead is read again after this time, which is far less than a shard retains of its history.
constexpr Duration kMaxReadAheadAge = absl::Seconds(30);
// Bounds one Flush to a few milliseconds.
constexpr size_t kBytesPerFlush = 2 << 20;
// Sending a message costs as much as so many bytes of events in it.
constexpr size_t kBytesPerMessage = 8 << 10;
constexpr Capacity kWatchedShards{.what = "shards that watches cover",
                                  .remedy = "watch prefixes with a {tag}, or spread the watches over more nodes"};

absl::Status ShardIsSilent(ShardId shard, const absl::Status& error) {
  return absl::UnavailableError(absl::StrCat("shard ", shard, " has not answered for ",
                                             absl::FormatDuration(kMaxShardSilence),
                                             error.ok() ? "" : absl::StrCat(" (", error.message(), ")"),
                                             "; resume the watch with its last cursor, on any node"));
}

absl::Status SplitIsUnknown() {
  return absl::UnavailableError(
      "the cursor is from after a shard split that this node has not heard of; resume the watch on another node");
}

absl::Status HistoryIsGone(ShardId shard) {
  return WatchCannotResume(absl::StrCat("shard ", shard, " no longer has the changes after this watch's position: ",
                                        "the cursor is too old, or the watcher was too slow"));
}

}  // namespace

absl::Status TooManyWatchers() {
  return absl::ResourceExhaustedError("this node has too many watchers; close some, or use another node");
}

WatchHub::WatchHub(WatchHubHost host, const WatchLimits& limits) : host_(std::move(host)), limits_(limits) {
  CHECK_LE(limits.watcher_bytes, kMaxPageBytes) << "a watcher's queue must fit into one message";
  CHECK_GT(limits.catch_up_reads, 0U);
}

WatchSubscriber* WatchHub::Find(WatcherId id) {
  const auto found = watchers_.find(id);
  return found == watchers_.end() ? nullptr : &found->second;
}

WatchIndex& WatchHub::IndexOf(const WatchScope& scope) {
  return scope.slot.has_value() ? shards_[scope.first_shard].index : all_shards_index_;
}

void WatchHub::Add(WatcherId id, WatchSpec spec, WatchCaller caller, Instant now) {
  if (shards_.empty()) {
    map_ = host_.map();
    shards_.resize(map_.end());
  }
  FollowSplits(now);
  if (watchers_.size() + early_.size() >= limits_.watchers) return caller.end(TooManyWatchers());
  if (spec.scope.map.size() <= map_.size()) return Subscribe(id, std::move(spec), std::move(caller), now);
  early_.emplace(id, EarlyWatcher{std::move(spec), std::move(caller), now});
}

void WatchHub::Subscribe(WatcherId id, WatchSpec spec, WatchCaller caller, Instant now) {
  const size_t shards = spec.scope.slot.has_value() ? 1 : static_cast<size_t>(map_.size());
  if (watched_shards_ + shards > limits_.watched_shards) return caller.end(TooManyWatchers());
  WatchSubscriber& watcher =
      watchers_.try_emplace(id, id, std::move(spec), std::move(caller), queued_bytes_, now).first->second;
  watcher.tracker.FollowSplits(map_);
  const WatchScope& scope = watcher.tracker.scope();
  watched_shards_ += scope.size();
  IndexOf(scope).Add(scope.filter, id, &watcher);
  for (ShardId shard = scope.first_shard; shard < scope.end_shard; ++shard) {
    shards_[shard].feed.AddWatcher(id, scope.filter, now);
  }
}

void WatchHub::FollowSplits(Instant now) {
  const int size = host_.map().size();
  if (shards_.empty() || size <= map_.size()) return;
  while (map_.size() < size) SplitNext(now);
  SubscribeEarlyWatchers(size, now);
}

void WatchHub::SubscribeEarlyWatchers(int map_size, Instant now) {
  for (auto next = early_.begin(); next != early_.end();) {
    const auto early = next++;
    if (early->second.spec.scope.map.size() > map_size) continue;
    Subscribe(early->first, std::move(early->second.spec), std::move(early->second.caller), now);
    early_.erase(early);
  }
}

bool WatchHub::IsStillLive(ShardId shard, Instant now) {
  FollowSplits(now);
  return map_.IsLive(shard);
}

void WatchHub::SplitNext(Instant now) {
  const ShardId parent = map_.next_to_split();
  const ShardFeed inherited = std::exchange(shards_[parent], {}).feed.ForChild();
  map_ = map_.WithSize(map_.size() + 1);
  // The two children have the next IDs, so they are the elements that this adds.
  shards_.resize(map_.end(), {.feed = inherited, .index = {}});
  for (auto& [id, watcher] : watchers_) {
    const WatchScope& scope = watcher.tracker.scope();
    const bool affected = scope.Contains(parent);
    watcher.tracker.FollowSplits(map_);  // from here on, `scope` has the children instead of the parent
    if (!affected) continue;
    if (scope.slot.has_value()) {
      // The parent's index is gone, so the watcher enters that of the child with its slot.
      IndexOf(scope).Add(scope.filter, id, &watcher);
    } else {
      ++watched_shards_;
    }
    for (const ShardId child : map_.ChildrenOf(parent)) {
      if (scope.Contains(child)) shards_[child].feed.InheritWatcher(id, watcher.tracker.IsWaiting(child));
    }
    watcher.reads.Forget(parent);
    Schedule(watcher, now);
  }
}

void WatchHub::OnCallerReady(WatcherId id, Instant now) {
  WatchSubscriber* watcher = Find(id);
  if (watcher == nullptr) return;
  watcher->caller_ready = true;
  TakeHeldPages(*watcher, now);
  Schedule(*watcher, now);
}

void WatchHub::End(WatcherId id, const absl::Status& status) {
  if (const auto early = early_.extract(id); !early.empty()) return early.mapped().caller.end(status);
  const auto ended = watchers_.extract(id);
  if (ended.empty()) return;
  const WatchScope& scope = ended.mapped().tracker.scope();
  watched_shards_ -= scope.size();
  IndexOf(scope).Remove(scope.filter, id);
  for (ShardId shard = scope.first_shard; shard < scope.end_shard; ++shard) shards_[shard].feed.RemoveWatcher();
  if (absl::IsOutOfRange(status)) ++stats_.compacted_cursors;
  ended.mapped().caller.end(status);
}

void WatchHub::EndAll(const absl::Status& status) {
  while (!early_.empty()) End(early_.begin()->first, status);
  while (!watchers_.empty()) End(watchers_.begin()->first, status);
}

void WatchHub::Schedule(WatchSubscriber& watcher, Instant now) {
  if (!watcher.CanSend()) return;
  if (watcher.HasNews(now) && !watcher.awaits_send) {
    watcher.awaits_send = true;
    if (watcher.paced) {
      pacer_.Hold(watcher.id);
    } else {
      to_send_.push_back(watcher.id);
    }
  }
  if (watcher.tracker.lags() && !watcher.backing_off && !watcher.awaits_read) {
    watcher.awaits_read = true;
    to_catch_up_.push_back(watcher.id);
  }
}

std::optional<ShardId> WatchHub::OverdueShard(const WatchSubscriber& watcher, const std::vector<ShardId>& silent,
                                              Instant now) {
  // A new watcher gets the full time, even if the shard was silent before it arrived.
  if (now < watcher.arrived_at + kMaxShardSilence) return std::nullopt;
  const WatchScope& scope = watcher.tracker.scope();
  for (const ShardId shard : silent) {
    if (scope.Contains(shard)) return shard;
  }
  // A shard may answer polls, and still fail the read of its position that the watcher waits for.
  if (!watcher.tracker.waits()) return std::nullopt;
  for (ShardId shard = scope.first_shard; shard < scope.end_shard; ++shard) {
    if (watcher.tracker.IsWaiting(shard)) return shard;
  }
  return std::nullopt;
}

void WatchHub::Tick(Instant now) {
  kWatchedShards.Report(watched_shards_, limits_.watched_shards);
  // IDs are in the order of arrival, so the first early watcher has waited longest.
  while (!early_.empty() && now >= early_.begin()->second.arrived_at + kMaxShardSilence) {
    End(early_.begin()->first, SplitIsUnknown());
  }
  const FeedSummary feeds = TickFeeds(now);
  stats_.lagging_watchers = 0;
  for (auto next = watchers_.begin(); next != watchers_.end();) {
    WatchSubscriber& watcher = (next++)->second;  // the iterator moves on first, because the watcher may be erased
    TickWatcher(watcher, feeds, now);
  }
}

WatchHub::FeedSummary WatchHub::TickFeeds(Instant now) {
  FeedSummary summary;
  for (size_t shard = map_.next_to_split(); shard < shards_.size(); ++shard) {
    ShardFeed& feed = shards_[shard].feed;
    feed.AllowRetry();
    summary.latest_stale_before = std::max(summary.latest_stale_before, feed.stale_before());
    if (feed.has_watchers() && now >= feed.answered_at() + kMaxShardSilence) {
      summary.silent.push_back(static_cast<ShardId>(shard));
    }
  }
  return summary;
}

void WatchHub::TickWatcher(WatchSubscriber& watcher, const FeedSummary& feeds, Instant now) {
  if (const std::optional<ShardId> shard = OverdueShard(watcher, feeds.silent, now)) {
    return End(watcher.id, ShardIsSilent(*shard, shards_[*shard].feed.error()));
  }
  // Stalled callers must not keep the budget from those that only need a moment.
  const bool stalled = !watcher.CanSend() && now >= watcher.sent_at + kStalledAfter;
  if (stalled && MemoryIsShort()) watcher.Rewind();
  if (watcher.tracker.lags()) ++stats_.lagging_watchers;
  // Writes to other keys use up the history too, so a quiet watcher of a busy shard needs a new cursor sooner.
  const WatchScope& scope = watcher.tracker.scope();
  watcher.stale_before = scope.size() == 1 ? shards_[scope.first_shard].feed.stale_before() : feeds.latest_stale_before;
  watcher.backing_off = false;
  Schedule(watcher, now);
}

bool WatchHub::Flush(Instant now) {
  FollowSplits(now);
  for (size_t shard = map_.next_to_split(); shard < shards_.size(); ++shard) {
    StartFeedReads(static_cast<ShardId>(shard), now);
  }
  StartScheduledCatchUps(now);
  SendScheduledMessages(now);
  return !to_send_.empty();
}

void WatchHub::StartScheduledCatchUps(Instant now) {
  while (!to_catch_up_.empty() && catch_up_reads_ < limits_.catch_up_reads) {
    if (WatchSubscriber* watcher = Find(to_catch_up_.front())) StartCatchUp(*watcher, now);
    to_catch_up_.pop_front();
  }
}

void WatchHub::SendScheduledMessages(Instant now) {
  for (const WatcherId id : pacer_.Release(now)) to_send_.push_back(id);
  for (size_t bytes = 0; !to_send_.empty() && bytes < kBytesPerFlush; to_send_.pop_front()) {
    WatchSubscriber* watcher = Find(to_send_.front());
    if (watcher == nullptr) continue;
    watcher->awaits_send = false;
    // Its queue may have been sent since it was scheduled, to make room or to stay within the budget.
    if (!watcher->CanSend() || !watcher->HasNews(now)) continue;
    bytes += kBytesPerMessage + watcher->queue.bytes();
    Send(*watcher, now);
  }
}

void WatchHub::StartFeedReads(ShardId shard, Instant now) {
  ShardFeed& feed = shards_[shard].feed;
  if (feed.StartPositionRead()) {
    host_.read(shard, {}, kShardReadTimeout, [this, shard](const absl::StatusOr<ChangePage>& page, Instant then) {
      if (IsStillLive(shard, then)) OnPosition(shard, page, then);
    });
  }
  std::optional<ShardFeed::Poll> poll = feed.StartPoll(now, [&] {
    std::optional<KeyFilter> needed;
    all_shards_index_.Widen(needed);
    shards_[shard].index.Widen(needed);
    return *std::move(needed);
  });
  if (!poll.has_value()) return;
  const Duration timeout = absl::Milliseconds(poll->read.wait_ms) + kShardReadTimeout;
  host_.read(shard, std::move(poll->read), timeout,
             [this, shard, number = poll->number](const absl::StatusOr<ChangePage>& page, Instant then) {
               if (IsStillLive(shard, then) && shards_[shard].feed.EndPoll(number)) OnPoll(shard, page, then);
             });
}

void WatchHub::OnPosition(ShardId shard, const absl::StatusOr<ChangePage>& page, Instant now) {
  ShardFeed& feed = shards_[shard].feed;
  if (!page.ok()) return feed.OnPositionFailed(page.status(), [this](WatcherId id) { return watchers_.contains(id); });
  for (const WatcherId id : feed.OnPosition(page->position, now)) {
    WatchSubscriber* watcher = Find(id);
    if (watcher == nullptr) continue;
    if (watcher->tracker.Place(shard, page->position, feed.position())) {
      Schedule(*watcher, now);
    } else {
      End(id, WatchCannotResume(absl::StrCat("the cursor is ahead of shard ", shard, ", which has lost that data")));
    }
  }
}

void WatchHub::OnPoll(ShardId shard, const absl::StatusOr<ChangePage>& page, Instant now) {
  if (absl::IsOutOfRange(page.status())) return OnFeedCompacted(shard, now);
  if (!page.ok()) return shards_[shard].feed.OnPollFailed(page.status());
  for (const WatchIndex* index : {&all_shards_index_, &shards_[shard].index}) {
    for (const WatchIndex::Match& match : index->Find(page->changes)) FanOut(shard, match, page->position, now);
  }
  // The feed advances only after the fan-out. A cursor that is sent meanwhile would otherwise cover events that its
  // watcher has not got yet, and a watch that resumed from it would miss them.
  shards_[shard].feed.OnPage(*page, now);
}

// The shard's history no longer reaches back to the feed, so the watchers that stand there have lost events.
void WatchHub::OnFeedCompacted(ShardId shard, Instant now) {
  const uint64_t lost = FeedPosition(shard);
  shards_[shard].feed.LosePosition();
  for (auto next = watchers_.begin(); next != watchers_.end();) {
    WatchSubscriber& watcher = (next++)->second;
    if (!watcher.tracker.scope().Contains(shard) || !watcher.tracker.IsLive(shard)) continue;
    const uint64_t position = watcher.tracker.PositionIn(shard, lost);
    if (position == lost) {
      End(watcher.id, HistoryIsGone(shard));
    } else {
      // It was ahead of the feed, so its own read may still succeed.
      watcher.tracker.FallBack(shard, position);
      Schedule(watcher, now);
    }
  }
}

void WatchHub::FanOut(ShardId shard, const WatchIndex::Match& match, uint64_t page_position, Instant now) {
  // The watchers that need all of the changes share one batch, which is made for the first of them.
  std::shared_ptr<WatchBatch> shared_with_values;
  std::shared_ptr<WatchBatch> shared_keys_only;
  for (const auto& [id, watcher] : *match.group) {
    if (!watcher->tracker.IsLive(shard)) continue;
    const uint64_t position = watcher->tracker.PositionIn(shard, FeedPosition(shard));
    // A watcher may be ahead of the feed, and must not get a change twice.
    std::span<const KeyChange* const> changes = match.changes;
    while (!changes.empty() && changes.front()->position <= position) changes = changes.subspan(1);
    if (changes.empty()) continue;
    std::shared_ptr<WatchBatch> partial;
    std::shared_ptr<WatchBatch>& shared = watcher->keys_only ? shared_keys_only : shared_with_values;
    std::shared_ptr<WatchBatch>& batch = changes.size() < match.changes.size() ? partial : shared;
    if (batch == nullptr) {
      batch =
          std::make_shared<WatchBatch>(shard, changes, std::span<const KeyRecord>(), watcher->keys_only, queued_bytes_);
    }
    if (MakeRoom(*watcher, *batch, now) && BudgetAllows(*watcher)) {
      watcher->Enqueue(batch, position);
      watcher->paced = match.group->size() >= SendPacer::kMinWatchers;
      watcher->tracker.Advance(shard, page_position);
      SendIfOverBudget(*watcher, now);
    } else {
      // The feed waits for nobody. This watcher will read these changes from the history by itself.
      watcher->tracker.FallBack(shard, position);
    }
    Schedule(*watcher, now);
  }
}

void WatchHub::StartCatchUp(WatchSubscriber& watcher, Instant now) {
  CHECK_LT(catch_up_reads_, limits_.catch_up_reads);
  watcher.awaits_read = false;
  if (watcher.backing_off) return;
  // Each read brings a page into memory. While that is short, a watcher reads only one shard at a time.
  if (MemoryIsShort() && !watcher.reads.running.empty()) return;
  // Reads of a shard that is down would use up the limit on concurrent reads, and hold up all other shards.
  const auto readable = [&](ShardId shard) { return shards_[shard].feed.healthy() && !watcher.reads.Has(shard); };
  std::optional<WatchTracker::CatchUp> read = watcher.tracker.NextCatchUp(readable);
  if (!read.has_value() && !MemoryIsShort() && watcher.reads.HeldBytes() < limits_.watcher_bytes) {
    read = watcher.tracker.NextReadAhead(readable);
  }
  if (!read.has_value()) return;
  watcher.reads.running.insert(read->shard);
  ++catch_up_reads_;
  host_.read(read->shard,
             {.filter = watcher.tracker.scope().filter, .after = read->after, .loaded_through = read->loaded_through},
             kShardReadTimeout,
             [this, id = watcher.id, read = *read](const absl::StatusOr<ChangePage>& page, Instant now) {
               --catch_up_reads_;
               if (!IsStillLive(read.shard, now)) return;
               if (WatchSubscriber* reader = Find(id)) OnCatchUp(*reader, read, page, now);
             });
  // The watcher may lag in further shards. It goes to the end of the line, so that the others get their turn.
  Schedule(watcher, now);
}

void WatchHub::OnCatchUp(WatchSubscriber& watcher, const WatchTracker::CatchUp& read,
                         const absl::StatusOr<ChangePage>& page, Instant now) {
  watcher.reads.running.erase(read.shard);
  if (page.ok()) {
    watcher.failing_since = Instant::Never();
    HoldPage(watcher, read, *page, now);
    TakeHeldPages(watcher, now);
  } else if (absl::IsOutOfRange(page.status())) {
    // If the watcher was set back since the read began, the error is about a position that it no longer has.
    if (watcher.tracker.IsCurrent(read)) return End(watcher.id, HistoryIsGone(read.shard));
  } else {
    watcher.failing_since = std::min(watcher.failing_since, now);
    if (now >= watcher.failing_since + kMaxShardSilence)
      return End(watcher.id, ShardIsSilent(read.shard, page.status()));
    watcher.backing_off = true;  // until the next tick
  }
  Schedule(watcher, now);
}

void WatchHub::HoldPage(WatchSubscriber& watcher, const WatchTracker::CatchUp& read, const ChangePage& page,
                        Instant now) {
  const bool ahead = watcher.tracker.IsAhead(read.shard);
  // A page that was read ahead cannot be sent yet, so it would only take memory. It is read again in its turn.
  if (ahead && MemoryIsShort()) return;
  std::vector<const KeyChange*> changes;
  changes.reserve(page.changes.size());
  for (const KeyChange& change : page.changes) changes.push_back(&change);
  HeldPage held{
      .read = read,
      .batch = std::make_shared<WatchBatch>(read.shard, changes, page.initial, watcher.keys_only, queued_bytes_),
      .extent = {.position = page.position, .initial_complete = page.initial_complete},
      .read_ahead_at = ahead ? now : Instant::Never()};
  // The tracker needs only the last key, to know where the initial state continues.
  if (!page.initial.empty()) held.extent.initial.push_back({page.initial.back().key, {}});
  watcher.reads.held.emplace(read.shard, std::move(held));
}

void WatchHub::TakeHeldPages(WatchSubscriber& watcher, Instant now) {
  const auto take = [&](const auto& held) {
    return !watcher.tracker.IsAhead(held.first) && TakePage(watcher, held.second, now);
  };
  // Taking a page may give the turn to a shard with a lower ID, which this pass has visited already.
  size_t taken = 0;
  do {
    taken = std::erase_if(watcher.reads.held, take);
  } while (taken > 0);
}

bool WatchHub::TakePage(WatchSubscriber& watcher, const HeldPage& page, Instant now) {
  const ShardId shard = page.read.shard;
  // The watcher continues from the page's position, and would fail if the history no longer reached back to that. So a
  // page that was read ahead long ago is given up, and read again.
  const bool stale = page.read_ahead_at < std::max(shards_[shard].feed.stale_before(), now + -kMaxReadAheadAge);
  if (stale || !watcher.tracker.IsCurrent(page.read)) return true;
  if (!page.batch->events().empty()) {
    const bool fits = MakeRoom(watcher, *page.batch, now);
    // A held page counts in the node's budget, so it is given up when that is exceeded. If only the watcher's own queue
    // is full, the page waits for the caller.
    if (!BudgetAllows(watcher)) return true;
    if (!fits) return false;
    watcher.Enqueue(page.batch, page.read.after);
  }
  watcher.tracker.Apply(page.read, page.extent, FeedPosition(shard));
  SendIfOverBudget(watcher, now);
  return true;
}

bool WatchHub::MakeRoom(WatchSubscriber& watcher, const WatchBatch& batch, Instant now) {
  // An empty queue takes any batch, or one that is larger than the limit could never be delivered.
  if (watcher.queue.empty() || watcher.queue.bytes() + batch.bytes() <= limits_.watcher_bytes) return true;
  if (watcher.CanSend()) Send(watcher, now);
  return watcher.queue.empty();
}

void WatchHub::SendIfOverBudget(WatchSubscriber& watcher, Instant now) {
  if (OverBudget() && watcher.CanSend() && !watcher.queue.empty()) Send(watcher, now);
}

void WatchHub::Send(WatchSubscriber& watcher, Instant now) {
  CHECK(watcher.CanSend()) << "a caller gets one message at a time, and each has a cursor";
  watcher.caller_ready = false;
  watcher.paced = false;
  watcher.established = true;
  watcher.sent_at = now;
  watcher.told_synced = watcher.tracker.synced();
  response_.set_synced(watcher.told_synced);
  response_.set_cursor(watcher.tracker.Cursor([this](ShardId shard) { return FeedPosition(shard); }));
  watcher.queue.Send(response_, [&] {
    stats_.events_sent += static_cast<uint64_t>(response_.events_size());
    watcher.caller.take(response_, host_.make_next(watcher.id));
  });
}

WatchStats WatchHub::stats() const {
  WatchStats stats = stats_;
  stats.watchers = watchers_.size() + early_.size();
  stats.queued_bytes = queued_bytes_;
  return stats;
}

}  // namespace troupe
