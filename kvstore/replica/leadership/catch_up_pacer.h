// Keeps a leader's writes from outrunning a follower that catches up by snapshot.
//
// The follower will need every entry after its snapshot, so those are pinned in the log. Logs are in memory, and all
// pins of a node share one budget. To stay within it, writes spend credit that the follower earns:
//
//   at first          up to half of the free budget, so that moderate load never waits
//   for each piece    as much as spreads the free budget over the rest of the transfer
//   for each entry    half of its size, so that the follower gains on the leader
//
// write_bytes.h divides that credit, so that a large value delays neither a lease nor a small write.
//
// Availability comes first. No write waits for a follower that is unresponsive or stalled, and there is a minimum rate.
// If pins exceed the budget by half as a result, the largest are released. `status` reports that while the
// writes continue.
//
// An operator can turn pacing off. No write waits then, but the pins and their limit stay: a follower still catches up
// if the writes fit the budget, and is reported as outrun if they do not.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_CATCH_UP_PACER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_CATCH_UP_PACER_H_

#include <cstdint>
#include <map>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/writes/write_bytes.h"

namespace troupe::replica {

// A follower's claim on the entries after an index. It counts in the node's totals while it exists.
class LogPin {
 public:
  LogPin(PinnedLogs& totals, raft::LogIndex after);
  LogPin(const LogPin&) = delete;
  LogPin& operator=(const LogPin&) = delete;
  ~LogPin();

  // Adds the log's new entries, and releases those up to `match`. Returns the released bytes.
  int64_t Advance(const raft::Log& log, raft::LogIndex match);

  raft::LogIndex after() const { return after_; }
  int64_t bytes() const { return bytes_; }

 private:
  PinnedLogs& totals_;
  raft::LogIndex after_;
  raft::LogIndex last_;
  int64_t bytes_ = 0;
};

class CatchUpPacer {
 public:
  CatchUpPacer(const ReplicaHost& host, const PeerTracker& peers);

  // Call these in any role.
  void OnTransferProgress(const raft::Raft& raft, const TransferProgress& snapshot);
  void Tick(const raft::Raft& raft, Instant now);

  // What may be proposed now.
  WriteBytes allowance() const;
  void Spend(const WriteBytes& bytes);
  // A write had to wait for lack of credit. The next tick reports the followers that caused it.
  void OnWritesHeld();
  // Lowers `index` to the last entry that is not pinned.
  raft::LogIndex LimitTruncation(raft::LogIndex index) const;
  bool idle() const { return followers_.empty(); }

 private:
  struct Follower {
    Follower(PinnedLogs& totals, raft::LogIndex snapshot) : pin(totals, snapshot) {}

    void Earn(int64_t bytes);
    void LimitCredit(int64_t bytes);

    LogPin pin;
    WriteBytes credit;  // negative after a write that was larger
    int ticks_without_progress = 0;
    bool reported = false;
    bool holds_writes = false;  // since the last tick
  };

  bool Paces(const Follower& follower) const;
  void ForgetEarlierLeadership(const raft::Raft& raft);
  bool IsCatchingUp(const raft::Raft& raft, raft::ReplicaId id, Instant now) const;
  // Returns whether the follower keeps its pin.
  bool TickFollower(const raft::Raft& raft, raft::ReplicaId id, Follower& follower, Instant now);
  // One follower's part of the budget that is not in use.
  int64_t FreeBytes() const;

  const CatchUpHost& host_;
  const PeerTracker& peers_;
  const int64_t budget_;
  raft::Term led_term_;
  std::map<raft::ReplicaId, Follower> followers_;
  std::map<raft::ReplicaId, raft::LogIndex> outrun_;  // where the released pins began
  int64_t recent_bytes_ = 0;                          // written beyond the minimum rate; a leaky bucket
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_CATCH_UP_PACER_H_
