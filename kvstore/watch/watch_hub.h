// All watchers and feeds of a node, as a state machine without threads, clock or I/O. Inputs only change its state;
// Flush then starts the reads and sends the messages, so whatever arrives together is handled together. A message is
// sent earlier only if a watcher's queue or the node's budget is full.
//
// Each shard has one feed, which polls for changes on behalf of all watchers (shard_feed.h). A watcher is live in a
// shard while the feed's pages are put into its queue (FanOut). If it starts in the past, or its queue or the node's
// budget is full, it lags instead: it reads the shard's history by itself until it has reached the feed (StartCatchUp).
// So a slow watcher holds up nobody else.
//
// Both children of a split continue their parent's history, so they inherit its feed and each watcher's position. The
// parent's outstanding reads are ignored, and callers notice nothing.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_HUB_H_
#define TROUPE_KVSTORE_WATCH_WATCH_HUB_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/watch/send_pacer.h"
#include "kvstore/watch/shard_feed.h"
#include "kvstore/watch/watch_cursor.h"
#include "kvstore/watch/watch_index.h"
#include "kvstore/watch/watch_subscriber.h"
#include "kvstore/watch/watch_types.h"

namespace troupe {

// Neither these functions nor those of a WatchCaller may call into the hub before they return.
struct WatchHubHost {
  using OnPage = std::function<void(const absl::StatusOr<ChangePage>& page, Instant now)>;

  // The shards that the node knows of. It has a split by the time that a read fails because of it.
  std::function<ShardMap()> map;
  // Calls back within the timeout, unless the hub is gone.
  std::function<void(ShardId shard, ReadChanges read, Duration timeout, OnPage on_page)> read;
  // Makes the `next` for WatchCaller::take, which leads to OnCallerReady.
  std::function<std::function<void()>(WatcherId id)> make_next;
};

class WatchHub {
 public:
  // How often Tick must be called while there are watchers. It is also the pause before a retry.
  static constexpr Duration kTickEvery = absl::Milliseconds(250);

  WatchHub(WatchHubHost host, const WatchLimits& limits);

  void Add(WatcherId id, WatchSpec spec, WatchCaller caller, Instant now);
  // These two ignore a watcher that has ended.
  void OnCallerReady(WatcherId id, Instant now);
  void End(WatcherId id, const absl::Status& status);
  void EndAll(const absl::Status& status);
  void Tick(Instant now);

  // Does a bounded amount of work. Returns whether more remains.
  [[nodiscard]] bool Flush(Instant now);
  // When Flush must be called again for the messages that it holds back; never if there are none.
  Instant next_flush() const { return pacer_.due(); }

  // `lagging_watchers` is as of the last tick.
  WatchStats stats() const;

 private:
  struct WatchedShard {
    ShardFeed feed;
    WatchIndex index;  // the watchers that need only this shard
  };

  // A watcher whose cursor is from after a split that this node has not heard of. A client's cursor is no proof of a
  // split, so the watcher waits until the node's own map has it.
  struct EarlyWatcher {
    WatchSpec spec;
    WatchCaller caller;
    Instant arrived_at;
  };

  // What a tick has found out about the feeds.
  struct FeedSummary {
    std::vector<ShardId> silent;  // the shards with watchers that have not answered for too long
    Instant latest_stale_before;  // the latest ShardFeed::stale_before
  };

  void Subscribe(WatcherId id, WatchSpec spec, WatchCaller caller, Instant now);
  void FollowSplits(Instant now);
  void SplitNext(Instant now);
  void SubscribeEarlyWatchers(int map_size, Instant now);
  // Follows the splits, and returns whether the shard still exists. If not, the result of its read must be ignored.
  bool IsStillLive(ShardId shard, Instant now);

  WatchSubscriber* Find(WatcherId id);
  WatchIndex& IndexOf(const WatchScope& scope);
  uint64_t FeedPosition(ShardId shard) const { return shards_[shard].feed.position(); }
  // Beyond the budget, no events are kept for later. From half of it on, the hub stops reading ahead, and takes the
  // queues of stalled watchers back.
  bool OverBudget() const { return queued_bytes_ > limits_.queued_bytes; }
  bool MemoryIsShort() const { return queued_bytes_ > limits_.queued_bytes / 2; }
  // Lists the watcher for Flush if it has something to send or to read. One that cannot send does not read either.
  void Schedule(WatchSubscriber& watcher, Instant now);
  // The first shard that has kept the watcher waiting for too long. `silent` lists the candidates among the feeds.
  static std::optional<ShardId> OverdueShard(const WatchSubscriber& watcher, const std::vector<ShardId>& silent,
                                             Instant now);

  FeedSummary TickFeeds(Instant now);
  // May end the watcher.
  void TickWatcher(WatchSubscriber& watcher, const FeedSummary& feeds, Instant now);
  void StartScheduledCatchUps(Instant now);
  void SendScheduledMessages(Instant now);

  void StartFeedReads(ShardId shard, Instant now);
  void OnPosition(ShardId shard, const absl::StatusOr<ChangePage>& page, Instant now);
  void OnPoll(ShardId shard, const absl::StatusOr<ChangePage>& page, Instant now);
  void OnFeedCompacted(ShardId shard, Instant now);
  void FanOut(ShardId shard, const WatchIndex::Match& match, uint64_t page_position, Instant now);

  void StartCatchUp(WatchSubscriber& watcher, Instant now);
  void OnCatchUp(WatchSubscriber& watcher, const WatchTracker::CatchUp& read, const absl::StatusOr<ChangePage>& page,
                 Instant now);
  void HoldPage(WatchSubscriber& watcher, const WatchTracker::CatchUp& read, const ChangePage& page, Instant now);
  void TakeHeldPages(WatchSubscriber& watcher, Instant now);
  // Queues the page's events, or gives the page up. Returns false if it must be held longer.
  bool TakePage(WatchSubscriber& watcher, const HeldPage& page, Instant now);

  // Sends what is queued if the batch does not fit beside it. Returns whether it fits then.
  bool MakeRoom(WatchSubscriber& watcher, const WatchBatch& batch, Instant now);
  // Beyond the node's budget, only what can be sent at once is accepted.
  bool BudgetAllows(const WatchSubscriber& watcher) const { return !OverBudget() || watcher.CanSend(); }
  void SendIfOverBudget(WatchSubscriber& watcher, Instant now);
  void Send(WatchSubscriber& watcher, Instant now);

  const WatchHubHost host_;
  const WatchLimits limits_;
  // The memory of all queued events and held pages. They subtract themselves when they are destroyed, so this field
  // must be declared before the watchers.
  size_t queued_bytes_ = 0;
  size_t watched_shards_ = 0;                      // the sum of the shards in the watchers' scopes; splits raise it too
  std::map<WatcherId, WatchSubscriber> watchers_;  // from Subscribe to End; the indexes point to them
  WatchIndex all_shards_index_;                    // the watchers that need every shard
  std::map<WatcherId, EarlyWatcher> early_;        // until the node knows of their split, or they time out
  // The map that the feeds and all watchers go by. FollowSplits brings it up to the node's map.
  ShardMap map_ = ShardMap::Founding(1);
  std::vector<WatchedShard> shards_;  // by ID; empty until the first watcher arrives, since the node may have no map
  // Schedule lists watchers in these three, and Flush takes them out. They may name watchers that have ended.
  SendPacer pacer_;                    // those whose message waits for the next round
  std::deque<WatcherId> to_send_;      // those whose message is due
  std::deque<WatcherId> to_catch_up_;  // those that lag, and wait for their turn to read
  size_t catch_up_reads_ = 0;          // the reads in flight, also those of watchers that have ended
  kv::v1::WatchResponse response_;     // reused for its buffers
  WatchStats stats_;
};

// kResourceExhausted.
absl::Status TooManyWatchers();

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_HUB_H_
