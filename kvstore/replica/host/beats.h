// What the leaders of a node say together, several times a second, in place of heartbeats of their own. So a shard in
// which nothing happens costs next to nothing, and a shard does not lose its leader because heartbeats stand behind a
// lot of data: beats have the control lane.
//
// A leader puts its row into the beat at each of its own ticks. A row that its replica has not touched for kTouched is
// left out, so a replica that hangs or has failed is not covered for by its node, which goes on beating.
//
//   Awake:   the replicas of the shard tick as Raft wants it. When a beat has its leader's row, a follower does not
//            count the tick towards an election.
//   Resting: when all replicas have the whole log and nobody asks for anything, the leader says so in its row. Then
//            nobody ticks, and no message passes. A follower rests only if the row names the end of its own log. It
//            wakes when the row is missing. A leader wakes when a node with a copy is silent, and looks around once a
//            second.
//
// A beat also has the cluster's clock (cluster_clock.h), and lists the nodes that its sender hears (kvstore/fitness).
// It names the leaders that are stalled (progress_monitor.h), and says whether the sender's worker threads hang.
//
// Raft's safety does not rest on any of this: whoever is wrong here campaigns without need, or late.
//
//   Threads: any.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_BEATS_H_
#define TROUPE_KVSTORE_REPLICA_HOST_BEATS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/raft/types.h"
#include "kvstore/replica/host/cluster_clock.h"
#include "kvstore/split/split_types.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/node_space.h"

namespace troupe {

// What a heartbeat says about one shard.
struct BeatRow {
  // What a leader has been unable to do with its entries for some seconds.
  enum class Stall : uint8_t { kNone, kCommit, kApply };

  raft::Term term;
  // The end of the leader's log if the shard rests.
  std::optional<raft::LogIndex> rests_at;
  Stall stall = Stall::kNone;

  bool operator==(const BeatRow&) const = default;
};

// Counts for the Raft lane and for the actor lane.
using FramesByLane = std::array<uint64_t, 2>;

class Beats {
 public:
  explicit Beats(std::shared_ptr<ClusterClock> clock) : clock_(std::move(clock)) {}

  // The time from one beat to the next is well below kFresh.
  static constexpr Duration kFresh = absl::Milliseconds(450);
  static constexpr Duration kTouched = absl::Seconds(3);
  static constexpr Duration kLeaderRests = absl::Seconds(1);

  using Row = BeatRow;
  using Stall = BeatRow::Stall;

  // What the others should know of a node's disk and links.
  struct DiskNews {
    DiskRoom room = DiskRoom::kEnough;
    bool slow = false;
    uint64_t round_micros = 0;  // LogWriter::round_micros
    bool partitioned = false;   // whether it and another live node cannot reach each other on every lane
    bool reads_hang = false;    // other nodes hear of this as `slow`

    // Whether the node should lead shards.
    bool fit() const { return room == DiskRoom::kEnough && !slow && !partitioned && !reads_hang; }
  };
  // Leaves `partitioned` and `reads_hang` as they are.
  void SetDisk(const DiskNews& own);
  void SetReadsHang(bool hang);
  DiskNews own_disk() const;
  // That of another node; one that was not heard of late counts as well.
  DiskNews DiskOf(uint32_t node, Instant now) const;
  std::vector<DiskNews> OtherDisks(Instant now) const;

  // The report of this node's SpaceAccount, and that of another node. Null if there is none: the node was not heard of
  // late. The pointer stays the same while the report does.
  void SetSpace(const NodeSpace& own);
  std::shared_ptr<const NodeSpace> own_space() const;
  std::shared_ptr<const NodeSpace> SpaceOf(uint32_t node, Instant now) const;
  // Heartbeats say which of the `watched` nodes are heard. The `removed` nodes are forgotten and ignored.
  void SetNodes(std::set<uint32_t> watched, std::set<uint32_t> removed);
  // Whose heartbeats a node says that it receives, and whose not.
  struct Hearing {
    std::vector<uint32_t> heard;
    std::vector<uint32_t> unheard;
    std::vector<uint32_t> stuck = {};  // as in SetStuckLanes
  };
  // That of each node that was heard of late.
  std::map<uint32_t, Hearing> Hearings(Instant now) const;
  // The live nodes that this one is cut off from. They and this node then count as partitioned, and so does
  // this node if it is `to_blame` for a stuck lane.
  void SetUnreachable(std::set<uint32_t> nodes, bool to_blame = false);
  // The nodes to which a lane from this node is stuck.
  void SetStuckLanes(std::set<uint32_t> nodes);
  // What the node says that it has received from this one. Empty if it does not say so, or was not heard of late.
  std::optional<FramesByLane> FramesReceivedBy(uint32_t node, Instant now) const;

  // Whether this node's worker threads hang, and the other nodes that say so of theirs.
  void SetWorkersHung(bool hung) { workers_hung_ = hung; }
  std::vector<uint32_t> HungNodes(Instant now) const;

  struct Leadership {
    uint32_t node = 0;  // 0 for this node
    Row row;
  };
  // The shards that this node, or one that was heard of late, says that it leads. The highest term counts.
  std::map<ShardId, Leadership> Leaderships(Instant now) const;

  // The epoch of this node's cluster map, which its heartbeats announce.
  void SetMapEpoch(uint64_t epoch) { map_epoch_ = epoch; }
  uint64_t map_epoch() const { return map_epoch_; }
  // The live node with the newest map, if that is newer than this node's.
  std::optional<uint32_t> NodeWithNewerMap(Instant now) const;

  // How far a replica has copied for its shard's split: the one here, and that of a node which was heard of late.
  void SetCopyStatus(ShardId shard, split::CopyStatus status);
  split::CopyStatus own_copy_status(ShardId shard) const;
  split::CopyStatus CopyStatusOf(uint32_t node, ShardId shard, Instant now) const;

  // This node's leaders.
  void Lead(ShardId shard, const Row& row, Instant now);
  void LeadNoMore(ShardId shard);
  // What this node, whose number is given, has to say to the others.
  std::string Encode(const std::string& cluster_id, uint32_t node, Instant now) const;
  // Appending this to the result of Encode tells one node how many of its frames have arrived here.
  static std::string EncodeReceipt(const FramesByLane& received);

  // The shards that a node says it leads, with their terms.
  struct Leaders {
    uint32_t node = 0;
    std::vector<std::pair<ShardId, raft::Term>> shards;
  };
  // Takes the beat of another node. Junk is dropped, and names no leaders.
  Leaders Take(const std::string& cluster_id, std::string_view beat, Instant now);
  // The connection to the node has ended, so its last beat means nothing any more.
  void Lost(uint32_t node);
  // Whether the node was heard of late, and its worker threads run.
  bool Heard(uint32_t node, Instant now) const;
  // False for a moment after this node's start, when the heartbeats of some live nodes may not have arrived yet.
  bool KnowsLiveNodes(Instant now) const;
  // What the node said of the shard in its last beat, if it was heard of late.
  std::optional<Row> RowOf(uint32_t node, ShardId shard, Instant now) const;

  // Lets the leader here rest until it has to look around again, or until `at_latest`.
  void BeginRest(ShardId shard, Instant now, Instant at_latest);
  // Lets a follower rest for as long as its leader's node says this. Returns false if it does not say so now.
  bool BeginRest(ShardId shard, uint32_t leader, const Row& row, Instant now);
  // Returns when the node of a follower's leader last said that the shard rests, or Instant().
  Instant EndRest(ShardId shard);
  // The replicas here that rest, ascending.
  std::vector<ShardId> Resting(Instant now);

 private:
  struct Node {
    Instant heard;
    Instant sure;         // the last time that it was heard and the beat had not waited for this node
    bool silent = false;  // whether it was not heard for kFresh, and all have been woken for that
    std::string beat;     // most are the same as the last one
    DiskNews disk;
    std::string encoded_space;
    std::shared_ptr<const NodeSpace> space;
    Hearing hearing;
    std::optional<FramesByLane> frames_received;
    bool workers_hung = false;
    uint64_t map_epoch = 0;
    std::map<ShardId, Row> rows;
    std::map<uint32_t, split::CopyStatus> splits;  // by shard
  };
  std::optional<Row> RowOfLocked(uint32_t node, ShardId shard, Instant now) const TROUPE_REQUIRES(mutex_);

  const std::shared_ptr<ClusterClock> clock_;
  std::atomic<uint64_t> map_epoch_ = 0;
  std::atomic<bool> workers_hung_ = false;
  mutable Mutex mutex_;
  absl::btree_map<ShardId, std::pair<Row, Instant>> own_ TROUPE_GUARDED_BY(mutex_);  // with the time of the last touch
  std::map<uint32_t, Node> nodes_ TROUPE_GUARDED_BY(mutex_);
  std::optional<Instant> first_heartbeat_ TROUPE_GUARDED_BY(mutex_);  // when one first arrived, from any node
  DiskNews own_disk_ TROUPE_GUARDED_BY(mutex_);
  std::string own_encoded_space_ TROUPE_GUARDED_BY(mutex_);
  std::shared_ptr<const NodeSpace> own_space_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, split::CopyStatus> own_splits_ TROUPE_GUARDED_BY(mutex_);
  std::set<uint32_t> watched_ TROUPE_GUARDED_BY(mutex_);
  std::set<uint32_t> removed_ TROUPE_GUARDED_BY(mutex_);
  std::set<uint32_t> unreachable_ TROUPE_GUARDED_BY(mutex_);
  std::set<uint32_t> stuck_ TROUPE_GUARDED_BY(mutex_);
  struct Rest {
    Instant until;        // Instant() once the replica has been woken
    uint32_t leader = 0;  // the leader's node; 0 if the leader is here
    Instant sure;         // when that node last said that the shard rests; known once the replica has been woken
  };
  void SetRows(Node& node, std::map<ShardId, Row> rows) TROUPE_REQUIRES(mutex_);
  void Wake(Rest& rest) const TROUPE_REQUIRES(mutex_);
  void WakeAll() TROUPE_REQUIRES(mutex_);
  // Until EndRest. It is read at each tick, so it is small.
  absl::btree_map<ShardId, Rest> resting_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_BEATS_H_
