// The words that the log store and the state store share.
#ifndef TROUPE_KVSTORE_STORAGE_COPY_H_
#define TROUPE_KVSTORE_STORAGE_COPY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actor/base/strong_int.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/raft/types.h"

namespace troupe {

// Names the data of one copy on this node. A number is never given twice on a node: if a crash left half of a snapshot
// under a number, a second snapshot under the same one would bring deleted keys back. (A fetch that goes on compares
// what is there, and replaces the rest.)
using StateId = StrongInt<struct StateTag>;

// The id of a replica names its node, so that a message finds its way by itself: 24 bits are the number that the
// cluster gave the node, which is never given again, and 40 bits set the copies of a shard apart that a node has had.
inline constexpr int kCopyBits = 40;
inline raft::ReplicaId MakeReplicaId(uint32_t node, uint64_t copy) {
  return raft::ReplicaId(uint64_t{node} << kCopyBits | copy);
}
inline uint32_t NodeOf(raft::ReplicaId replica) { return static_cast<uint32_t>(replica.value() >> kCopyBits); }

// The first node of a cluster has the first copy of each shard.
inline constexpr uint32_t kFounder = 1;
// The only voter that an empty replica of a split's child knows, until it gets a snapshot. No node has this ID.
inline constexpr raft::ReplicaId kNoVoter{1};

// What the log store knows of a shard's copy on this node.
struct Copy {
  raft::ReplicaId replica;  // who the copy is in the shard's group
  StateId state;            // where its data lies in the state store
  raft::LogPoint start;     // the point that the first entry of its log follows

  bool operator==(const Copy&) const = default;
};

// The voters that a shard should have, as of one epoch of the cluster map.
struct ShardTarget {
  uint64_t epoch = 0;
  std::vector<raft::ReplicaId> voters;

  bool operator==(const ShardTarget&) const = default;
};

// The part of a shard's changes that is retained for watches (replica/history.h). Changes are numbered without gaps.
struct HistoryExtent {
  bool enabled = false;
  uint64_t renewed_at = 0;  // by the shard's clock
  uint64_t trimmed = 0;     // the changes up to this position are gone
  uint64_t last = 0;
  // The next trim removes the changes up to `mark`, which was the last position at the time `marked_at`.
  uint64_t mark = 0;
  uint64_t marked_at = 0;
  uint64_t bytes_since_mark = 0;

  bool operator==(const HistoryExtent&) const = default;
};

// What a shard keeps for backups (replica/commands/change_notes.h). Times are by the shard's clock.
struct ChangeTracking {
  bool enabled = false;  // whether changes are noted
  // Always `trimmed <= stored <= last.offset`.
  ChangePosition last = {};
  uint64_t stored = 0;   // a restore point has the changes up to this offset
  uint64_t trimmed = 0;  // the notes up to this offset are gone
  uint64_t trimmed_at = 0;

  uint64_t repository = 0;    // where the backup stores its points; 0 if there is no backup
  uint64_t interval_ms = 0;   // 0 unless the backup is continuous
  uint64_t backed_up_at = 0;  // the time of its newest point, or without one that of its start
  bool has_point = false;

  uint64_t note_bytes() const { return last.offset - trimmed; }
  bool operator==(const ChangeTracking&) const = default;
};

// How far a child of a split has got with dropping what it has inherited for other keys
// (replica/commands/inheritance_cleanup.h).
struct CleanupProgress {
  uint64_t history_through = 0;       // the changes up to this position have been examined
  uint64_t history_end = 0;           // the last position when the cleanup began; later changes are the shard's own
  std::string last_participant = {};  // the key of the last participant row that was examined
  uint64_t leases_dropped_at = 0;     // the revision at which it last deleted such a row; 0 if it never has
  bool done = false;

  bool operator==(const CleanupProgress&) const = default;
};

// How far a state has got. It changes together with the data, so that no entry is applied twice or left out.
struct AppliedPoint {
  raft::LogPoint point;
  uint64_t revision = 0;  // the shard's count of writes
  // These two belong to replica/answered_requests.h.
  uint64_t clock = 0;
  raft::LogIndex forgotten;
  ShardTarget target = {};  // the newest in the log; its epoch is 0 if there was none
  HistoryExtent history = {};
  bool has_stamped_rows = false;  // whether any row was ever written with WriteKey::stamped; release 0.7 reads it
  // Whether the limits of history, intents and deduplication follow the shard's width. Set by command format 9.
  bool scaled_limits = false;
  // So many requests of the entry after `point` are applied too. Only stored logs of release 0.3 have entries that are
  // too costly to apply at once.
  uint64_t partial_requests = 0;
  // The Seal entry, once the shard has split. From then on only `point` changes.
  std::optional<raft::LogPoint> sealed = std::nullopt;
  // The state's shard if a split has made that, otherwise 0. Without the log, rows cannot tell a child from its parent.
  ShardId shard = 0;
  // The number of attempts to split the shard that were withdrawn. The Seal of any of those is void.
  uint32_t split_attempt = 0;
  CleanupProgress cleanup = {};  // changes only in a child of a split
  ChangeTracking tracking = {};

  bool operator==(const AppliedPoint&) const = default;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_COPY_H_
