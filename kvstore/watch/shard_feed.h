// The reads of one shard that all of a node's watchers share: a long poll for changes, and a linearizable read of the
// shard's position for those that have just arrived. It decides what to read, and does no I/O.
#ifndef TROUPE_KVSTORE_WATCH_SHARD_FEED_H_
#define TROUPE_KVSTORE_WATCH_SHARD_FEED_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "actor/base/time.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/watch/watch_index.h"

namespace troupe {

class ShardFeed {
 public:
  struct Poll {
    uint64_t number;
    ReadChanges read;
  };

  // Every page that is accepted from now on includes the changes for `filter`.
  void AddWatcher(WatcherId id, const KeyFilter& filter, Instant now);
  // A poll in flight is kept, so that short watches do not pile up polls at the leader.
  void RemoveWatcher() { --watchers_; }

  // The feed of a child of this shard, which continues from the same position. It has no watchers until it inherits
  // them. One that `waits` has not been returned by OnPosition yet.
  ShardFeed ForChild() const;
  void InheritWatcher(WatcherId id, bool waits);

  // Whether to read the position now. One such read runs at a time.
  bool StartPositionRead();
  // Returns the watchers that arrived before the read began.
  std::vector<WatcherId> OnPosition(uint64_t position, Instant now);
  void OnPositionFailed(const absl::Status& error, absl::FunctionRef<bool(WatcherId)> exists);

  // `needed` gives the narrowest filter that serves all watchers.
  std::optional<Poll> StartPoll(Instant now, absl::FunctionRef<KeyFilter()> needed);
  // Returns false if a wider poll has replaced this one, whose answer must then be ignored.
  bool EndPoll(uint64_t number);
  void OnPage(const ChangePage& page, Instant now);
  void OnPollFailed(const absl::Status& error);
  // The history no longer reaches back to position(). The feed starts again from the present.
  void LosePosition() { position_ = 0; }

  // After a failure, no read starts until this is called.
  void AllowRetry() { backing_off_ = false; }

  // Live watchers have all changes up to here; 0 while it is unknown.
  uint64_t position() const { return position_; }
  bool healthy() const { return position_ != 0 && error_.ok(); }
  const absl::Status& error() const { return error_; }
  Instant answered_at() const { return answered_at_; }
  // Cursors that were sent before this time have used up a good part of the history.
  Instant stale_before() const { return stale_before_; }
  bool has_watchers() const { return watchers_ > 0; }

 private:
  void Advance(uint64_t position, Instant now);
  size_t EstimateHistoryBytes(const ChangePage& page, Instant now) const;

  size_t watchers_ = 0;
  uint64_t position_ = 0;
  Instant answered_at_;
  absl::Status error_;
  bool backing_off_ = false;

  bool reads_position_ = false;
  std::vector<WatcherId> served_by_read_;
  std::vector<WatcherId> awaiting_read_;

  bool polls_ = false;
  uint64_t poll_number_ = 0;
  Instant poll_waits_until_;
  bool shard_is_busy_ = false;
  KeyFilter filter_;
  Instant narrow_at_;
  int widenings_ = 0;  // since the filter was last narrowed

  size_t bytes_since_mark_ = 0;
  Instant marked_at_;
  Instant stale_before_;  // the previous mark
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_SHARD_FEED_H_
