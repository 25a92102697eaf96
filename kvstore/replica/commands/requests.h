// The questions that a shard answers, and its answers.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_REQUESTS_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_REQUESTS_H_

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/time/time.h"
#include "kvstore/keyspace/condition.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/request_id.h"
#include "kvstore/split/split_types.h"

namespace troupe {

// A key as it stood at a revision of its shard.
struct KeyReading {
  std::optional<Record> record;  // none when there is no such key
  size_t left_out_bytes = 0;     // the size of a value that was left out
  ShardId shard = 0;
  uint64_t revision = 0;
  uint64_t ttl_ms = 0;  // the time that the key has left; 0 if it has no end
  uint64_t clock = 0;   // the shard's
  // Without a record: the key has not existed at any revision after this one.
  uint64_t missing_since = 0;
};

// Why a transaction had no effect at all. The numbers are stored, here and in TxnStep.
enum class TxnRefusal : uint8_t {
  kNone,
  kGuardFailed,
  kResultsTooLarge,  // kMaxTxnResultBytes
  kRangeTooLarge,    // kMaxTxnRangeKeys or kMaxTxnRangeKeyBytes
  kCannotAdd,        // a value is no number, or the sum overflows
  // A guard has failed, perhaps only because a cleanup has deleted its row (inheritance_cleanup.h). The request ID is
  // not used up, so the request can be sent again with new guards.
  kGuardOutdated,
  kNotANumber,  // a value that is compared as a number is none
};

// What became of a request that met the locks of transactions across shards. Any but kDone means that no step ran.
enum class TxnProgress : uint8_t {
  kDone,
  kLocked,    // the two outcomes are the shard's vote (transaction.h)
  kConflict,  // another attempt holds a row that the Lock names
  kBusy,      // the Lock has waited too long, the shard has too many intents, or a snapshot is being taken
  kNoIntent,  // there is nothing to commit or finish, or the fence has moved
  kBlocked,   // an ordinary request names a locked row; its caller gets kUnavailable
};

struct WriteOutcome {
  // False when the condition did not hold, so that nothing was written. It is false, too, when a number should grow
  // that is none, or that has no room to.
  bool condition_held = true;
  // The key as it was before the write; when nothing was written, as it is. None when there is no such key, and when
  // the write need not look at the key: it has a value, no condition, and does not ask for this.
  std::optional<Record> before;
  // The size of the key's value. If it has more than kMaxValueBytesInDetails bytes, `before` leaves it out, unless the
  // write asked for it. It is left out all the same if the write came twice and this is the second answer.
  size_t before_bytes = 0;
  // The version that this write gave the key; 0 when nothing was written.
  uint64_t version = 0;
  ShardId shard = 0;
  // The shard's revision after this write.
  uint64_t revision = 0;
  TxnRefusal refusal = TxnRefusal::kNone;  // the same in all outcomes of a transaction
  bool is_read = false;                    // `before` is the result of a read, and has its whole value
  uint32_t deleted = 0;                    // by a range delete
  TxnProgress progress = TxnProgress::kDone;
};

inline std::vector<WriteOutcome> OnlyProgress(TxnProgress progress) { return {WriteOutcome{.progress = progress}}; }

// How new the state must be that a read sees. By default the read is linearizable: it sees every write that was
// answered before the read was asked for. Otherwise any copy may serve it that is as new as this, and one that is not
// refuses.
struct Freshness {
  std::optional<uint64_t> max_age_ms = std::nullopt;
  uint64_t min_revision = 0;

  bool linearizable() const { return !max_age_ms.has_value() && min_revision == 0; }
};

struct ReadKey {
  using Result = KeyReading;
  std::string key;
  size_t max_value_bytes = std::numeric_limits<size_t>::max();  // a larger value is left out
  Freshness freshness = {};
  SystemKind kind = SystemKind::kNone;
  std::string traceparent = {};  // with its tracestate; see trace_context.h
};

struct KeyReadings {
  std::vector<KeyReading> readings;
  // Whether they are known to show one point in time, with no transaction half done.
  bool simultaneous = false;
};
// Reads several keys of one shard. Their own freshness and trace context are ignored.
struct ReadKeyBatch {
  using Result = KeyReadings;
  // The answer must fit a frame. It holds a full batch of values up to this size, and leaves out those beyond that.
  static constexpr size_t kSmallValueBytes = 4 << 10;

  std::vector<ReadKey> reads;
  Freshness freshness = {};
  std::string traceparent = {};
  // If false, the batch fails as soon as one of its keys is locked. This is not sent to other nodes.
  bool waits_for_locks = true;
};

// The part that a WriteKey has in a transaction (transaction.h).
struct TxnStep {
  enum class Role : uint8_t {
    kAlways,     // runs in both branches
    kGuard,      // only tests its condition; if that fails, the transaction is refused
    kCompare,    // only tests its condition; all comparisons together choose the branch
    kOnSuccess,  // runs if all comparisons hold
    kOnFailure,
  };
  enum class Action : uint8_t {
    kWrite,
    kRead,
    kDeletePrefix,  // the key is a prefix with a complete tag
    kReleaseLease,  // the key expires if it is still attached to `lease`
  };
  // How the key's version or value must compare with that of the condition. A missing key has version 0 and no value.
  enum class Relation : uint8_t { kEqual, kNotEqual, kLess, kGreater };

  Role role = Role::kAlways;
  Action action = Action::kWrite;
  Relation relation = Relation::kEqual;
  // The key's value and that of the condition compare as decimal integers. A missing key counts as 0.
  bool as_numbers = false;

  bool only_reads() const { return role == Role::kGuard || role == Role::kCompare || action == Action::kRead; }
  bool operator==(const TxnStep&) const = default;
};

// What is done to one key.
struct WriteKey {
  std::string key;
  // Without a value the key is removed, which writes nothing when there is no such key.
  std::optional<std::string> value;
  Condition condition = {};
  // The value is a whole number, 0 if there is none, and grows by this. The key keeps its end.
  std::optional<int64_t> add = std::nullopt;
  bool return_previous = false;
  // The key ends so long after the write; 0 for never.
  uint64_t ttl_ms = 0;
  // Only the key's end changes, if there is such a key.
  bool keeps_value = false;
  // The key comes back from a backup, with this version; 0 otherwise.
  uint64_t restored_version = 0;
  // With `add`: the TTL of the key if this write creates it.
  uint64_t initial_ttl_ms = 0;
  // A system row has no TTL.
  SystemKind kind = SystemKind::kNone;
  // With a lease instead of a TTL, the key is attached to that.
  uint64_t lease = 0;
  // For a system row: the shard's clock at the write is stored in front of the value, in kStampBytes big-endian bytes.
  bool stamped = false;
  TxnStep step = {};
  // Unless it is 0, the condition has the SHA-256 of a value of this size, in its place.
  uint32_t hashed_bytes = 0;
};
inline constexpr int kStampBytes = 8;

// How a transaction across shards ends.
struct TxnVerdict {
  bool succeeded = false;  // all comparisons hold, or all conditions of a batch
  TxnRefusal refusal = TxnRefusal::kNone;
};

// When a request began. The lesser is the older, and gets its locks first. It never decides an outcome.
struct TxnAge {
  static constexpr uint64_t MicrosAt(uint64_t cluster_clock) { return cluster_clock * 1000; }

  uint64_t micros = 0;           // unique for the coordinator; 0 for no age
  std::string coordinator = {};  // the name of its node

  auto operator<=>(const TxnAge&) const = default;
};

// The last part of its timeout, in which a request no longer waits for locks, so that it ends with a known outcome.
inline absl::Duration TimeToCommit(absl::Duration timeout) { return std::min(timeout / 4, absl::Milliseconds(1500)); }

// Makes a WriteKeys one shard's part in a transaction across shards (kvstore/txn). Each phase is safe to repeat.
struct TxnPart {
  // The numbers are stored. Only a Lock has writes and a request ID.
  enum class Phase : uint8_t {
    // Locks the rows that the writes name, stores the writes in an intent, and votes. If the shard knows the request
    // ID, it locks nothing and returns the stored outcomes.
    kLock = 1,
    // The commit point, in the home shard: unless the fence has moved, stores the decision and does as kFinish.
    kCommit,
    // Runs the intent's writes under the verdict, stores their outcomes under the request ID, and unlocks.
    kFinish,
    kRelease,  // only unlocks
  };

  Phase phase = Phase::kLock;
  std::string attempt = {};  // TxnAttempt::Name
  bool waits = false;        // has no effect, but is part of the stored intents without an age
  bool only_reads = false;   // a Lock that will never be committed, so that reads need not wait for it
  TxnVerdict verdict = {};
  std::vector<ShardId> other_shards = {};  // for kCommit
  // Only Locks that were stored below cluster version 12 lack an age. They share no rows, not even those that they
  // only read. A Release that
  // names a coordinator also cancels all Locks that this one has waiting.
  TxnAge age = {};
};

// The answer comes once the writes are durable: an outcome for each, in their order.
// Errors: kResourceExhausted and kUnavailable, nothing was done; kUnknown, the outcome is unknown; kAlreadyExists,
//         nothing was done, because the ID belongs to another write or has been acknowledged.
struct WriteKeys {
  using Result = std::vector<WriteOutcome>;
  std::vector<WriteKey> writes;
  // Whether nothing is written when one of the writes cannot be.
  bool all_or_none = false;
  RequestId id = {};
  std::string traceparent = {};  // with its tracestate; see trace_context.h
  // Set by an actor's owner, which knows better than the writes show whether they need disk space. It is not sent to
  // other nodes.
  std::optional<bool> adds_data = std::nullopt;
  std::shared_ptr<const TxnPart> part = nullptr;

  bool Is(TxnPart::Phase phase) const { return part != nullptr && part->phase == phase; }
  bool HasAge() const { return part != nullptr && part->age.micros != 0; }
};

// A request that has `adds_data` gets this payload when it is refused for lack of disk space.
inline constexpr char kDiskFullPayload[] = "troupe/disk-full";
inline bool IsDiskFull(const absl::Status& error) { return error.GetPayload(kDiskFullPayload).has_value(); }

inline WriteKeys OneWrite(WriteKey write) {
  WriteKeys request;
  request.writes.push_back(std::move(write));
  return request;
}

// Rows that a shard may leave out of a scan, so that they cost no round trips. The caller must still filter:
// a scan that has skipped much ends with such a row, after which the next one continues.
struct SkipHint {
  static constexpr int kMaxItems = 8;  // in each list

  std::vector<std::string> key_prefixes = {};
  // Values are protobuf messages, and are skipped unless they have this field: a path of field numbers through nested
  // messages. Not with `keys_only`.
  std::vector<uint32_t> required_field = {};
};

struct ScanShard {
  using Result = ScanResult;
  ScanRequest request;  // its shard is ignored
  // Whether the moment is held, for up to a minute, so that later requests can scan on in it. Those name it. When it
  // has ended, or its replica has stopped, they get kAborted.
  bool hold_view = false;
  uint64_t view = 0;
  Freshness freshness = {};
  // Also finds out whether the shard has system rows. If so, `hold_view` holds the view even if no keys remain.
  bool checks_system_rows = false;
  // Lists the first keys that the expiry index has for this lease instead, without values and within the request's two
  // limits. A key that has since been detached or deleted has version 0.
  uint64_t lease = 0;
  // Also waits for the writes that the leader has proposed, so that a write and a scan that should see it can be sent
  // together. This is a hint: the caller must check the result's revision.
  bool after_proposals = false;
  // Part of a listing, so it runs at a low priority. Scans that locks, leases or actors wait for do not.
  bool bulk = false;
  SkipHint skip = {};
};

// Whether a scan with `hold_view` has more to read. If its view is 0 all the same, the shard holds too many.
inline bool NeedsView(const ScanResult& result) {
  return result.more || result.has_system_rows ||
         std::ranges::any_of(result.entries, [](const KeyRecord& row) { return row.left_out_bytes > 0; });
}

// One step of a snapshot of the whole cluster (barrier.h). kHold returns the revision and the view.
// After kDrain and kHold, the next step must come before the deadline of the request.
// Errors: kAborted, the barrier has lapsed; kResourceExhausted, another one is running or has just run.
struct BarrierStep {
  using Result = ScanResult;
  enum class Kind : uint8_t { kDrain, kHold, kResume, kDrop };

  Kind kind = Kind::kDrain;
  // Random; names the barrier. kDrop also takes the ID of a plain scan's view.
  uint64_t token = 0;
};

// A view outlasts a split, so its ID ends with its shard.
inline constexpr int kViewShardBits = 11;
constexpr ShardId ShardOfView(uint64_t view) { return static_cast<ShardId>(view % (1 << kViewShardBits)); }
constexpr uint64_t LeaderView(ShardId shard, uint64_t term, uint64_t sequence) {
  return term << 32 | static_cast<uint32_t>(sequence << kViewShardBits) | shard;
}
// The view of a cluster's snapshot is pinned: its ID names the node that holds it, and it is read there whoever leads.
constexpr uint64_t PinnedView(ShardId shard, uint32_t node, uint64_t token) {
  return uint64_t{1} << 63 | uint64_t{node} << 39 | token >> (25 + kViewShardBits) << kViewShardBits | shard;
}
// A token that names the same view, which is enough to drop that.
constexpr uint64_t TokenOfPinnedView(uint64_t view) { return view >> kViewShardBits << (25 + kViewShardBits); }
constexpr bool IsPinned(uint64_t view) { return view >> 63 != 0; }
constexpr uint32_t HolderOf(uint64_t pinned_view) { return pinned_view >> 39 & 0xFF'FFFF; }

// A request for the ShardListener on the shard's leader. The replica passes it on unread.
struct ListenerAnswer {
  std::string payload;
};
struct ListenerCall {
  using Result = ListenerAnswer;
  std::string payload;
  // A read is confirmed first, like any linearizable one. A write has no request ID, so the router retries it only
  // after kUnavailable, which must mean that it had no effect.
  bool writes = false;
  bool repeatable = false;  // the write may run twice, so it is retried like a read; not sent to other nodes
  uint16_t slot = 0;        // selects the shard; not sent either
};

struct CopyState {
  uint32_t node = 0;  // the number of the copy's node
  bool voter = false;
  bool in_sync = false;         // FollowerSync::kInSync
  bool needs_snapshot = false;  // FollowerSync::kNeedsSnapshot
  // Whether the replica could take over at once: it is in sync, and no membership change is pending.
  bool ready = false;
  uint64_t entries_behind = 0;
  troupe::split::CopyStatus split = {};
};
// What a shard knows of the cluster's backup.
struct BackupProgress {
  uint64_t age_ms = 0;       // of the newest restore point, or without one of the backup itself
  uint64_t interval_ms = 0;  // 0 unless the backup is continuous
  bool has_point = false;

  bool late() const { return interval_ms != 0 && age_ms > 60'000 + 3 * interval_ms; }
};
// Only the replica that leads the shard answers.
struct ShardState {
  ShardId shard = 0;
  uint64_t revision = 0;
  uint32_t leader = 0;  // the number of its node
  std::vector<CopyState> copies;
  uint64_t term = 0;
  uint64_t reads = 0;  // those that the leader has served since it began
  // The epoch of the shard's target, if its committed members are exactly that target; otherwise 0.
  uint64_t settled_epoch = 0;
  // The transactions across shards that hold locks here, and the requests that wait for them.
  uint32_t intents = 0;
  uint32_t lock_waiters = 0;
  uint64_t oldest_intent_ms = 0;
  ShardId oldest_intent_home = 0;
  uint64_t split_copied_bytes = 0;  // by the leader, while the shard prepares its split
  uint32_t split_attempt = 0;       // as in AppliedPoint
  std::optional<BackupProgress> backup = std::nullopt;
};
struct GetShardState {
  using Result = ShardState;
};

// A shard as people see it: "shard/17"; the map group is "map".
std::string ShardName(ShardId shard);
// The name under which the replica on a node is registered: "shard/17@n2".
std::string ReplicaName(ShardId shard, std::string_view node);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_REQUESTS_H_
