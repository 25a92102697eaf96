// A shard's time, in milliseconds. The leader stamps log entries with it, and TTLs and deduplication are measured
// against these stamps.
//
// Invariant: between any two entries of a log, the stamp advances no more than real time did. So no key expires early.
//
// A replica's clock is the last stamp in its log plus time that has certainly passed since that entry was proposed. The
// replica counts that time while it runs, and learns more from the readings of its peers and of its own previous run. A
// reading is only valid for the log that it was taken against. A replica that counted an hour alone, while a quorum
// that knew nothing of that hour accepted writes, therefore advances nobody's clock, and its own goes back when those
// writes arrive.
//
// Readings travel with votes and heartbeats. Logging them would keep every shard with a TTL from becoming quiescent.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_SHARD_CLOCK_H_
#define TROUPE_KVSTORE_REPLICA_HOST_SHARD_CLOCK_H_

#include <cstdint>
#include <memory>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "kvstore/raft/log.h"
#include "kvstore/replica/host/cluster_clock.h"

namespace troupe {

// A lower bound of the shard's time, for every log that is a prefix of the one that ends at (term, index).
struct ClockReading {
  raft::Term term;
  raft::LogIndex index;
  uint64_t time = 0;
  // Taken over from a data directory of release 0.2, whose clock may be ahead of the shard's. It stands only until a
  // proper reading or stamp arrives, or the replica leads.
  bool provisional = false;

  // The reading in a directory of release 0.2, which stores one clock for all shards, whatever their logs.
  static ClockReading OfLegacyDirectory(uint64_t time) { return {kAnyTerm, raft::LogIndex(UINT64_MAX), time, true}; }
  static constexpr raft::Term kAnyTerm{UINT64_MAX};

  bool Covers(raft::Term entry_term, raft::LogIndex entry_index) const {
    return (term == entry_term || term == kAnyTerm) && index >= entry_index;
  }
  bool operator==(const ClockReading&) const = default;
};

// Only the replica changes its clock. Any thread may read it.
class ShardClock {
 public:
  // Resumes from `saved`, at this uptime of the node.
  explicit ShardClock(std::shared_ptr<ClusterClock> node_clock, ClockReading saved = {}, Duration uptime = {});

  ClockReading Read(Instant now) const;
  uint64_t Now(Instant now) const { return Read(now).time; }

  // To be called after the log has changed, before the next stamp or Merge. `applied` is the stamp that the state has
  // reached. `led` is the term that this replica leads, or 0: the entries of that term were stamped by this clock.
  void Follow(const raft::Log& log, uint64_t applied, raft::Term led, Instant now);
  // Advances to a peer's reading, if that is valid for the log here. Returns by how much.
  Duration Merge(const ClockReading& reading, Instant now);

 private:
  // Sets the time that the clock shows at `uptime`.
  void Set(uint64_t time, Duration uptime) TROUPE_REQUIRES(mutex_);
  void Advance(uint64_t time, Duration uptime) TROUPE_REQUIRES(mutex_);
  uint64_t TimeAt(Duration uptime) const TROUPE_REQUIRES(mutex_);

  const std::shared_ptr<ClusterClock> node_clock_;
  mutable Mutex mutex_;
  ClockReading base_ TROUPE_GUARDED_BY(mutex_);
  Duration base_uptime_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_SHARD_CLOCK_H_
