// Counts one shard's backlog, dead letters, suspended, blocked and retrying actors, and unschedulable reminders by
// type, for one term of its leader.
//
// A CensusTaker counts the rows once. From then on each write of such a row adjusts a counter, so an idle shard and a
// shard with only keys cost nothing. A count that has overlapped with writes may be off by those, and is repeated.
//
// The deletion of a row does not show its size. So the bytes of the backlog are kept for each inbox: the count finds
// them, and the owner replaces them whenever it loads or commits the actor.
//
// Stored counters would make all actors of a shard write one row, and periodic scans would step over many tombstones.
//
// Read next: census_taker.h, inspect/type_reporter.h.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_SHARD_CENSUS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_SHARD_CENSUS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/keyspace/record.h"

namespace troupe::durable {

// Retries are normal operation, so a message is reported only once it has been failing or put off for this long.
inline constexpr Duration kReportedRetryAge = absl::Minutes(5);

// The size of the inbox if no worker could take its first message now, and otherwise 0.
uint32_t StuckMessages(const pb::ActorHead& head);

// Thread-safe.
class ShardCensus {
 public:
  struct RowCounts {
    int64_t inbox = 0;
    int64_t dead_letters = 0;
    int64_t suspended = 0;
    bool inbox_capped = false;  // the last count has left out some of the queued messages
  };
  struct Rows {
    // Returns the counter of this key's type and kind; null if such rows are not counted.
    int64_t* CounterOf(std::string_view key);
    // Counts a row that a scan has found. The rows must come in the order of their keys.
    void AddScanned(const KeyRecord& row);
    // Counts the rest of the inbox whose row was added last, so that the scan can skip it.
    void AddRestOfLastInbox(const pb::ActorHead& head);

    std::vector<std::pair<std::string, uint64_t>> inbox_bytes;  // by actor; only a scan fills it
    uint64_t rows_of_last_inbox = 0;                            // likewise
    std::map<std::string, RowCounts, std::less<>> by_type;
    uint64_t revision = 0;  // they include no newer write
    uint64_t writes = 0;    // since the term began; a restored row may have an old revision
    bool capped = false;    // a type has more rows than were counted
  };
  struct State {
    Rows rows;
    bool counted = false;
    bool inexact = false;
  };

  // What only an actor's head shows. Such an actor is in the due index, so each new owner loads it.
  // The CensusTaker wakes those with stuck messages, which may not be due for an hour.
  struct Waiting {
    static Waiting Of(const pb::ActorHead& head, int64_t now_ms, size_t queue_limit);

    uint32_t overdue_reminders = 0;
    bool blocked = false;
    bool flooded = false;
    uint16_t unschedulable_reminders = 0;
    std::string_view reminder_error = {};  // points into the head
    int64_t retrying_since_ms = 0;
    uint32_t stuck_messages = 0;  // not 0 if the inbox is blocked or retried

    bool any() const { return overdue_reminders > 0 || flooded || unschedulable_reminders > 0 || stuck_messages > 0; }
  };

  ShardCensus(ShardId shard, uint64_t term, LimitScale scale) : shard_(shard), scale_(scale), term_(term) {}

  // Whether rows of SystemKind::kActor with such a key are counted.
  static bool Counts(std::string_view key);
  // For such a row. Returns true if that has made the counts inexact.
  bool OnRowWritten(const KeyWrite& write);
  // For the owner. Returns whether any actor is waiting.
  bool SetWaiting(const std::string& actor, Waiting waiting);

  // For the owner: the size of an actor's inbox, and of a feed's outbox, whose messages go to actors of `target_type`.
  void SetInboxBytes(const std::string& actor, uint64_t bytes);
  void SetFeedBytes(const std::string& feed, std::string_view target_type, uint64_t bytes);

  uint64_t term() const { return term_; }
  State state() const;
  // `before` is from state(), just before the scans that have found `scanned`.
  void OnCounted(const Rows& before, const Rows& scanned);

  // Leaves out the types that have nothing to count, and the reserved ones.
  pb::ShardCounts Report(absl::Time now) const;

 private:
  struct WaitingCounts {
    uint32_t overdue_reminders = 0;
    bool blocked = false;
    uint16_t unschedulable_reminders = 0;
    int64_t retrying_since_ms = 0;
    uint32_t stuck_messages = 0;
  };
  struct WaitingOfType {
    std::unordered_map<uint64_t, WaitingCounts> by_actor;  // by the hash of its name
    uint64_t overdue_reminders = 0;
    uint64_t blocked = 0;
    uint64_t stuck_messages = 0;
    uint64_t unschedulable_reminders = 0;
    std::string reminder_error;  // the latest
    std::string flooded;         // likewise; its senders retry, so each is noted again
  };

  struct InboxesOfType {
    std::unordered_map<uint64_t, uint64_t> bytes_by_actor;  // by the hash of its name
    uint64_t bytes = 0;
  };
  struct FeedOutbox {
    std::string target_type;
    uint64_t bytes = 0;
  };

  void NoteInbox(const std::string& actor, uint64_t bytes) TROUPE_REQUIRES(mutex_);
  uint64_t StuckBytes(const std::string& type, const WaitingOfType& waiting) const TROUPE_REQUIRES(mutex_);

  const ShardId shard_;
  const LimitScale scale_;
  const uint64_t term_;
  mutable Mutex mutex_;
  State state_ TROUPE_GUARDED_BY(mutex_);
  uint64_t scanned_revision_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<std::string, WaitingOfType, std::less<>> waiting_ TROUPE_GUARDED_BY(mutex_);
  size_t waiting_actors_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool waiting_capped_ TROUPE_GUARDED_BY(mutex_) = false;
  std::map<std::string, InboxesOfType, std::less<>> inboxes_ TROUPE_GUARDED_BY(mutex_);  // by type
  std::map<std::string, FeedOutbox> feeds_ TROUPE_GUARDED_BY(mutex_);  // those whose outbox is not empty
};

// Adds the shard's counts to those of its types.
void AddShardCounts(const pb::ShardCounts& shard, std::map<std::string, pb::TypeCounts>& by_type);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_SHARD_CENSUS_H_
