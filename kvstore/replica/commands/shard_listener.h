// Lets a service do its work for a shard on the node that leads it.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_SHARD_LISTENER_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_SHARD_LISTENER_H_

#include <compare>
#include <string>

#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/raft/types.h"

namespace troupe {

template <typename R>
class Reply;
struct ConfirmedState;
struct ListenerAnswer;
struct ListenerCall;

// An attempt of a transaction across shards that has an intent or a decision in a shard.
struct UnfinishedAttempt {
  std::string name;
  std::string coordinator = {};  // only for an intent with an age
  bool decided = false;

  auto operator<=>(const UnfinishedAttempt&) const = default;
};

// Replicas call these in their own turns, so they must not block. The calls for one shard come in order. Leadership is
// only a hint, because a deposed leader may not know yet: every write needs its own condition.
class ShardListener {
 public:
  virtual ~ShardListener() = default;

  virtual void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) = 0;
  // May also come for a shard that is not led here.
  virtual void OnLeadershipLost(ShardId shard) = 0;
  // Called between those two, after the write was applied. The rows of the history and of transactions are left out.
  virtual void OnSystemRowWritten(ShardId shard, const KeyWrite& write) = 0;
  // The leader stood still, and has now learned from a peer how much time has passed. Or it has refused or held
  // back a renewal. Either way, time has passed in which leases could not be renewed.
  virtual void OnClockJumped(ShardId /*shard*/) {}
  // Called after each second for which the shard has had the attempt.
  virtual void OnAttemptOverdue(ShardId /*shard*/, const UnfinishedAttempt& /*attempt*/) {}
  // An older request, or a snapshot, waits for the attempt's locks. Called again and again while that is so.
  virtual void OnYieldWanted(const UnfinishedAttempt& /*attempt*/) {}
  // One listener answers or takes the reply. `confirmed` is null for a write. The state does not change during this
  // call, so it may be read from memory.
  virtual void OnCall(ShardId /*shard*/, const ConfirmedState* /*confirmed*/, ListenerCall& /*call*/,
                      Reply<ListenerAnswer>& /*reply*/) {}
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_SHARD_LISTENER_H_
