// What a node and the copies of its shards tell each other, and what the node lends them.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_REPLICA_HOST_H_
#define TROUPE_KVSTORE_REPLICA_HOST_REPLICA_HOST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "kvstore/keyspace/key_bounds.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/host/catch_up_host.h"
#include "kvstore/replica/host/cluster_clock.h"
#include "kvstore/replica/host/read_budget.h"
#include "kvstore/replica/host/read_rounds.h"
#include "kvstore/replica/host/shard_clock.h"
#include "kvstore/replica/host/split_host.h"
#include "kvstore/replica/host/term_table.h"
#include "kvstore/split/split_types.h"
#include "kvstore/storage/disk.h"

namespace troupe {

class Tracer;

// Comes from the node, at equal intervals; the core counts them.
struct RaftTick {};
// Messages of other replicas of the shard, in the order in which they were sent.
struct RaftMessages {
  std::vector<raft::Message> messages;
  std::shared_ptr<void> charge;  // what they take of the node's budget for messages that wait
  uint64_t clock = 0;            // the cluster's, when they were sent
  std::optional<ClockReading> shard_clock;
};
// The states are on disk as they were, so logs may be cut up to there.
struct StatesFlushed {
  bool keep_in_memory = false;  // truncate only the log on disk
};

struct FetchedState {
  StateId state;
  AppliedPoint applied;
  std::vector<AnswersRow> answers;
  uint64_t next_expiry = 0;  // the earliest end of a key; 0 if none has one
  std::vector<KeyRecord> txn_rows = {};
  StateHold hold = nullptr;  // without it, the state is dropped unless the log store names it
};
// Fetches the state of a shard from a node. When the answer comes, the state is on this node's disk.
// kResourceExhausted: the state does not fit the disk (space_account.h).
struct FetchState {
  using Result = FetchedState;
  ShardId shard = 0;
  uint32_t from = 0;   // the number of the node
  SlotRange slots;     // a key outside of these fails the transfer
  uint64_t bytes = 0;  // the state's size, which the store fills in if it is known
  // Whether the shard can commit nothing without this replica. The transfer may then use a part of the disk reserve.
  // The store also sets this if too many of the other replicas' nodes are down or full.
  bool needed_for_quorum = false;
};
// A snapshot could not be read from this state.
struct StateDamaged {
  StateId state;
  absl::Status error;
};

// Makes the replica confirm that it leads, as for a linearizable read. The caller then reads the state itself.
struct ConfirmedState {
  StateId state;       // has every acknowledged write, unless it has been dropped since
  uint64_t clock = 0;  // the shard's
  raft::Term term = {};
  std::shared_ptr<const ShardClock> running_clock = nullptr;  // for later readings in this term
};
struct ConfirmRead {
  using Result = ConfirmedState;
  // The rows that the caller will read. The answer waits for their locks.
  std::optional<KeyBounds> bounds = std::nullopt;
  SystemKind kind = SystemKind::kNone;
};
// The same for a caller that reads while the leadership is being confirmed. A follower answers this too, once it has
// applied its leader's commit index. It refuses instead of waiting for entries or locks.
struct TentativeRead {
  ConfirmedState state;
  Future<raft::LogIndex> confirmed;  // what was read must be discarded unless this is OK
};
struct BeginTentativeRead {
  using Result = TentativeRead;
  ConfirmRead read;
};
// Takes one step of the conversion to the ordered layout (storage/layout_conversion.h).
struct ConversionProgress {
  size_t keys = 0;  // moved by this step
  bool complete = false;
};
struct ConvertLayout {
  using Result = ConversionProgress;
};

// The replicas that the cluster's map wants, and the one that should lead.
struct WantedCopies {
  std::vector<raft::ReplicaId> copies;
  raft::ReplicaId leader;
  // The epoch at which the map chose `copies`. It is 0 for a shard that has never moved.
  uint64_t epoch = 0;
  // Replicas on nodes that are draining or being decommissioned. They lead only if no other can.
  std::vector<raft::ReplicaId> drained = {};
  split::SplitOrder split_order = split::SplitOrder::kNone;
  uint32_t split_attempt = 0;    // the attempt that the order belongs to
  raft::ReplicaId standby = {};  // see ClusterMap::Group

  bool operator==(const WantedCopies&) const = default;
};
// This node is about to stop: another one should lead.
struct GiveUpLead {};
// A node does not answer any more: connections to it are refused.
struct NodeGone {
  uint32_t node = 0;
};

// What the replicas of a node need to know of its cluster map. The store keeps it up to date.
struct MapFacts {
  std::atomic<uint32_t> cluster_version = 0;
  std::atomic<bool> replicated = false;  // whether every shard has more than one replica
};

// As ReadRounds::Begin.
using BeginReadRound = std::function<std::optional<Future<raft::LogIndex>>(ReadQuorum)>;

// The surroundings of the copies of a node.
struct ReplicaHost {
  Disk disk;
  // Carries messages to the replicas that they name. It may lose them, but does not block.
  std::function<void(ShardId, std::vector<raft::Message>)> send;
  // Called when the replica here learns of another leader, or (kNobody) of the loss of one.
  std::function<void(ShardId, raft::ReplicaId leader, raft::Term term)> leader_changed;
  // Called when a change of the shard's members is committed, if the replica here leads.
  std::function<void(ShardId, const raft::Configuration&)> members_changed = [](ShardId, const raft::Configuration&) {};
  raft::Options options;  // the id is each copy's own, and so is the seed
  // Called when the state cannot be read or written: it is damaged, or the disk is full. On any thread.
  std::function<void(const absl::Status&)> state_failed = [](const absl::Status&) {};
  // Called with what has become of a damaged state.
  std::function<void(ShardId, const std::string&)> healed = [](ShardId, const std::string&) {};
  // The numbers of the last state that the replica has found damaged, and of the last that it has begun to drop as
  // outdated; 0 if there is none. The replica's next incarnation replaces such a state, although it may look intact.
  std::shared_ptr<std::atomic<uint64_t>> condemned = std::make_shared<std::atomic<uint64_t>>(0);
  std::shared_ptr<std::atomic<uint64_t>> dropped = std::make_shared<std::atomic<uint64_t>>(0);
  std::shared_ptr<ClusterClock> clock = std::make_shared<ClusterClock>();
  std::shared_ptr<ShardClock> shard_clock = std::make_shared<ShardClock>(clock);
  // Null: each replica ticks all the time, and knows of the others by their messages alone.
  std::shared_ptr<Beats> beats;
  std::shared_ptr<TermTable> terms = std::make_shared<TermTable>();
  BeginReadRound begin_read_round = nullptr;  // null: Raft confirms all reads
  // Copies the state of the shard from another node.
  std::function<Future<FetchedState>(FetchState)> fetch;
  // Logs are cut when those of the node have so many bytes. For followers that are behind, up to three times that is
  // kept.
  size_t max_log_bytes = 64 << 20;
  // The bytes of all logs of the node that are applied and not cut yet.
  std::shared_ptr<std::atomic<size_t>> uncut_bytes = std::make_shared<std::atomic<size_t>>(0);
  LimitScale scale = {};
  std::shared_ptr<const MapFacts> map = std::make_shared<MapFacts>();
  size_t max_unapplied_bytes = 8 << 20;  // see ShardStateMachine::backlogged
  std::shared_ptr<ShardListener> listener = nullptr;
  Tracer* tracer = nullptr;  // null: nothing is traced
  // What all replicas have loaded on other threads and not yet replied with. Bulk reads run at a low priority, so no
  // others wait for them.
  ReadBudget loads{512 << 20};
  ReadBudget bulk_loads{512 << 20};
  SplitHost splits = {};
  CatchUpHost catch_up = {};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_REPLICA_HOST_H_
