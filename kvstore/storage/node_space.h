// What a node tells the others about its disk: how large its replicas are, how much it can still write, and which work
// waits for space. Its SpaceAccount makes this report, and its heartbeats carry it to the planner and the leaders.
#ifndef TROUPE_KVSTORE_STORAGE_NODE_SPACE_H_
#define TROUPE_KVSTORE_STORAGE_NODE_SPACE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "kvstore/keyspace/ids.h"

namespace troupe {

// An estimate of the disk space that a replica's state takes.
struct StateSize {
  uint64_t bytes = 0;
  uint64_t history_bytes = 0;  // the part of `bytes` that is the history of watches, or change notes

  bool operator==(const StateSize&) const = default;
};

// The most that it takes to write a state of this size: the state itself, and space for the compactions that follow.
uint64_t PeakBytes(uint64_t state_bytes);
// The same for the two children of a split. Each of them gets a row for every change in the parent's history.
uint64_t SplitPeakBytes(const StateSize& parent);

// Heartbeats carry the numbers.
enum class SpaceUse : uint8_t { kTransfer, kSplit, kRestore };

// The space that one piece of background work needs.
struct SpaceClaim {
  SpaceUse use = SpaceUse::kTransfer;
  ShardId shard = 0;  // 0 for a restore
  uint64_t bytes = 0;
  uint64_t missing_bytes = 0;  // set while the work waits

  bool operator==(const SpaceClaim&) const = default;
};

struct NodeSpace {
  // What can be written before the disk reserve is reached. It is negative while the node rejects writes for lack of
  // space, and absent if the node cannot measure its disk.
  std::optional<int64_t> spare_bytes = std::nullopt;
  uint64_t reserved_bytes = 0;                 // what the running work has yet to write
  uint64_t capacity_bytes = 0;                 // how much data the node can hold above its reserve
  std::map<ShardId, StateSize> replicas = {};  // those that have data
  std::set<ShardId> excess_history = {};       // the shards whose leaders should trim their history
  std::vector<SpaceClaim> running = {};
  std::vector<SpaceClaim> waiting = {};  // only work that is not merely waiting for its turn

  // How much more spare space the node needs to reserve `bytes`. 0 if it has enough, or if that is unknown.
  uint64_t MissingFor(uint64_t bytes) const;
  // Zeros if the node has no data of the shard.
  StateSize SizeOf(ShardId shard) const;
  // Null unless a snapshot transfer, or a split, of the shard waits for space.
  const SpaceClaim* WaitingTransferOf(ShardId shard) const;
  const SpaceClaim* WaitingSplitOf(ShardId shard) const;
  // Whether a snapshot transfer of the shard runs or waits.
  bool HasTransferOf(ShardId shard) const;
  bool operator==(const NodeSpace&) const = default;
};

// By node number. No pointer is null.
using SpaceByNode = std::map<uint32_t, std::shared_ptr<const NodeSpace>>;

// The median size of each shard's replicas. One of them may be outdated, or hold many rows that await compaction.
std::map<ShardId, StateSize> TypicalSizes(const SpaceByNode& nodes);
StateSize TypicalSize(const SpaceByNode& nodes, ShardId shard);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_NODE_SPACE_H_
