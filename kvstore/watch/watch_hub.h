// All watchers and feeds of a node, as a state machine without threads, clock or I/O. Inputs only change its state;
// Flush then starts the reads and sends the messages, so whatever arrives together is handled together.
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

  // Its cursor is from a node that knew of a later split. That is no proof, so it waits until this node does too.
  struct EarlyWatcher {
    WatchSpec spec;
    WatchCaller caller;
    Instant arrived_at;
  };

  void Subscribe(WatcherId id, WatchSpec spec, WatchCaller caller, Instant now);
  void FollowSplits(Instant now);
  void SplitNext(Instant now);
  // For the result of a read. It follows the splits first.
  bool IsStillLive(ShardId shard, Instant now);

  WatchSubscriber* Find(WatcherId id);
  WatchIndex& IndexOf(const WatchScope& scope);
  uint64_t FeedPosition(ShardId shard) const { return shards_[shard].feed.position(); }
  bool OverBudget() const { return queued_bytes_ > limits_.queued_bytes; }
  bool MemoryIsShort() const { return queued_bytes_ > limits_.queued_bytes / 2; }
  // Lists the watcher for Flush if it has something to send or to read.
  void Schedule(WatchSubscriber& watcher, Instant now);
  // The first shard that has kept the watcher waiting for too long. `silent` lists the candidates among the feeds.
  static std::optional<ShardId> OverdueShard(const WatchSubscriber& watcher, const std::vector<ShardId>& silent,
                                             Instant now);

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
  size_t queued_bytes_ = 0;  // outlives the watchers, whose queues count in it
  size_t watched_shards_ = 0;
  std::map<WatcherId, WatchSubscriber> watchers_;
  WatchIndex all_shards_index_;
  std::map<WatcherId, EarlyWatcher> early_;
  ShardMap map_ = ShardMap::Founding(1);  // that of all watchers
  std::vector<WatchedShard> shards_;  // by ID; empty until the first watcher arrives, since the node may have no map
  // These three may name watchers that have ended.
  SendPacer pacer_;
  std::deque<WatcherId> to_send_;
  std::deque<WatcherId> to_catch_up_;
  size_t catch_up_reads_ = 0;
  kv::v1::WatchResponse response_;  // reused for its buffers
  WatchStats stats_;
};

// kResourceExhausted.
absl::Status TooManyWatchers();

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_HUB_H_
