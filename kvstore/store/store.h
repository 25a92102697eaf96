// The store of one node: keeps keys and values in shards, each served by the replica that leads it. The front door of
// this folder.
//
// The way of one `set`: KvService (service/kv_service.h) checks the request; Router (service/router.h) finds the key's
// slot and shard, and asks the replica that leads it, on whatever node; Replica (replica/replica.h) puts the write into
// the shard's Raft log; RaftLinks (replica/raft_links.h) carry it to the other copies, while LogWriter
// (storage/log_writer.h) joins the writes of all shards into one round with one sync; once a majority has it, the
// replica judges the write, changes the state and answers. ARCHITECTURE.md tells it from the keyboard on.
//
// Read next: service/kv_service.h, service/router.h, replica/replica.h, storage/log_writer.h, placement/cluster_map.h.
#ifndef TROUPE_KVSTORE_STORE_STORE_H_
#define TROUPE_KVSTORE_STORE_STORE_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/fitness/fitness_monitor.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/local_plan.h"
#include "kvstore/placement/version_raise.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/host/read_budget.h"
#include "kvstore/replica/links/beat_sender.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/replica/links/shard_clocks.h"
#include "kvstore/replica/links/snapshots.h"
#include "kvstore/replica/links/term_exchange.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/split/early_messages.h"
#include "kvstore/storage/disk_meter.h"
#include "kvstore/storage/state_sweeper.h"
#include "kvstore/store/layout_converter.h"
#include "kvstore/store/node_scan.h"
#include "kvstore/store/provisioner.h"
#include "kvstore/store/routes.h"
#include "kvstore/store/split_reservations.h"
#include "kvstore/store/store_budget.h"
#include "kvstore/store/store_health.h"

namespace troupe {

// The answer comes when each replica of this node has a leader, or after 2 s without one: too few of the others may be
// there.
struct AwaitStore {};
struct GetStorageStats {
  using Result = StateStats;
  std::set<ShardId> shards = {};  // those to count; all that this node holds if empty
};
// Asks for the problems that only this node knows of.
struct GetOwnProblems {
  using Result = std::vector<Problem>;
};
// Reads all files of this node's stores. kDataLoss says what is damaged.
struct CheckFiles {};
// This node is about to stop. The answer comes when other nodes lead the shards, or will not.
struct HandOver {};
// The store creates the replicas that the map wants here, and erases those that have moved away.
struct CarryOutMap {
  ClusterMap map;
};
// A frame of Raft messages from another node.
struct RaftFrameIn {
  std::string peer;
  std::string frame;
  std::shared_ptr<void> charge;  // what the frame takes of the budget for frames that wait
};
// A connection for Raft messages has broken, or could not be made.
struct PeerLost {
  std::string peer;
};

struct StoreSurroundings {
  Cluster& cluster;
  Routes& routes;
  LaneMeter& transport;
  std::shared_ptr<RaftLinks> links;
  std::shared_ptr<TermExchange> terms;
  std::shared_ptr<Beats> beats;
  std::shared_ptr<ClusterClock> clock;
  Address<Snapshots> snapshots;
  Disk disk;
  uint64_t seed = 0;  // decides about the chances of elections
  DiskMeter::ReadVolumes look_at_disk = [](Measurement) { return DiskRoom::kEnough; };
  // The logs are in memory, too, and a start reads them all. ReplicaHost says what this limits.
  size_t max_log_bytes = 64 << 20;
  // The store keeps this up to date: whether this node leads the map group.
  std::shared_ptr<std::atomic<bool>> leads_map = std::make_shared<std::atomic<bool>>(false);
  StoreBudget budget = {};
  std::shared_ptr<ShardListener> listener = nullptr;  // hears of every shard but the map's
  // Gets the names of the live nodes that this one is cut off from, at each tick while there are any and once after.
  std::function<void(std::set<std::string>)> cut_off = [](const std::set<std::string>&) {};
  uint64_t copy_rate = 64 << 20;  // the bytes that a split copies in a second
  // Gives StateStats::keyspace_keys, from rows that only a higher module can read. May block.
  std::function<uint64_t(StateStore&, const std::vector<StateId>&)> count_keyspace_keys = nullptr;
  // Says which of the replicas on disk may run yet.
  std::shared_ptr<const VersionRaise> raise = std::make_shared<VersionRaise>(/*needed=*/false);
};

// Supervises the replicas of this node, which it registers in the cluster; gives them their ticks, and the messages of
// other nodes. A replica that fails is restarted alone, after a pause that grows.
class Store : public Actor<Store> {
 public:
  using Control = ControlMessages<RaftTick, RaftFrameIn, PeerLost, CarryOutMap, DivideReplica>;

  explicit Store(StoreSurroundings surroundings)
      : around_(std::move(surroundings)),
        health_(around_.cluster, around_.routes, *around_.beats, around_.disk, around_.budget.queued_log_bytes),
        fitness_(*around_.beats, around_.disk),
        meter_(around_.disk, around_.look_at_disk),
        sweeper_(around_.disk),
        shard_clocks_(around_.clock, around_.disk.logs) {}

  void Started(Context& context);

  void Handle(AwaitStore, Reply<void> reply, Context&);
  void Handle(GetOwnProblems, Reply<std::vector<Problem>> reply, Context&);
  void Handle(HandOver, Reply<void> reply, Context& context);
  void Handle(const GetStorageStats& request, Reply<StateStats> reply, Context& context);
  void Handle(CheckFiles, Reply<void> reply, Context& context);
  void Handle(ScanShards scan, Reply<ShardScans> reply, Context& context);
  void Handle(RaftTick, Context& context);
  void Handle(RaftFrameIn in, Context& context);
  void Handle(PeerLost lost, Context& context);
  void Handle(CarryOutMap wanted, Context& context);
  void Handle(const Terminated& terminated, Context& context);
  void Handle(ReserveChildStates request, Reply<ChildStates> reply, Context& context);
  void Handle(DivideReplica request, Reply<void> reply, Context& context);

 private:
  void StartReplicasOnDisk(Context& context);
  void Spawn(ShardId shard, raft::ReplicaId id, Context& context, bool takes_over = false);
  CatchUpHost CatchUpHostFor(ShardId shard);
  void EraseUnlessInUse(ShardId shard, Context& context);
  void StopAndErase(ShardId shard, Context& context);
  void TakeNumber(uint32_t number, Context& context);
  void FollowMap(Context& context);
  void TellWanted(ShardId shard);
  // For the event log. The replicas call these, in their own turns.
  void TellOfElection(ShardId shard, raft::Term term) const;
  void TellOfMembers(ShardId shard, const raft::Configuration& members) const;
  // Returns whether there is a replica that does not rest. With `again` it is told what is wanted.
  bool TickReplicas(Instant now, bool again);
  void CutLogsIfLong(Context& context);
  void KeepClock(Context& context);
  void CheckFitness(Instant now, bool again);
  void TellOfLeaders(Instant now);
  void TellOfHandOver();

  // store_space.cc
  void MeasureDiskIfDue(bool routine_is_due, Context& context);
  void DropUnownedStates(bool retry, Context& context);
  void OnDiskMeasured(DiskRoom room, Context& context);
  // Fills in the last two fields of FetchState. The result may be called on any thread.
  std::function<Future<FetchedState>(FetchState)> SizedFetch() const;
  void ExpectNextSplit();
  void EraseParentsForSpace(Context& context);

  // store_split.cc
  SplitHost SplitHostFor(ShardId shard, bool takes_over, Context& context) const;
  bool HasOrHadReplica(ShardId shard) const;
  void EraseSplitParents(Context& context);

  const StoreSurroundings around_;
  Address<Provisioner> provisioner_;
  Address<BeatSender> beat_sender_;
  StoreHealth health_;
  FitnessMonitor fitness_;
  DiskMeter meter_;
  StateSweeper sweeper_;
  ShardClocks shard_clocks_;
  uint32_t number_ = 0;  // the number of this node; 0 while it is unknown
  ClusterMap wanted_;
  absl::btree_map<ShardId, Address<Replica>> replicas_;  // small, since each tick goes through it
  const std::shared_ptr<std::atomic<size_t>> uncut_bytes_ = std::make_shared<std::atomic<size_t>>(0);
  const std::shared_ptr<PinnedLogs> pinned_logs_ = std::make_shared<PinnedLogs>();
  const std::shared_ptr<MapFacts> map_facts_ = std::make_shared<MapFacts>();
  const std::shared_ptr<std::atomic<bool>> paces_catch_up_ = std::make_shared<std::atomic<bool>>(true);
  const ReadBudget loads_{around_.budget.read_bytes};
  const ReadBudget bulk_loads_{around_.budget.read_bytes};
  size_t kept_bytes_ = 0;       // the part of `uncut_bytes_` that was there at the last truncation in memory
  size_t flushed_bytes_ = 0;    // the same, at the last flush
  bool holds_replicas_ = true;  // until all replicas on disk have been started
  bool flushing_ = false;
  bool keeping_clock_ = false;
  Instant started_;
  Instant last_told_;  // when the replicas were told again what is wanted
  std::vector<Reply<void>> waiting_for_leaders_;
  std::vector<Reply<void>> waiting_for_hand_over_;
  std::set<ShardId> handed_over_;  // those that another node has led since
  int ticks_since_hand_over_ = 0;
  bool handing_over_ = false;
  bool cut_off_ = false;              // from any live node, at the last tick
  std::set<std::string> lost_peers_;  // the addresses of those who were not heard since their connection ended
  ReplicasByShard on_disk_;
  std::set<ShardId> changing_;           // the shards whose replicas are being created or erased
  std::map<ActorId, ShardId> stopping_;  // the replicas that are erased once they have terminated
  std::set<ShardId> moved_away_;         // those that are erased once nobody reads them

  SplitReservations reservations_;
  std::map<ShardId, EarlyMessages> early_messages_;  // for the children of the latest reservation
  std::vector<ShardId> superseded_;                  // at the last EraseSplitParents
  // Counting may take the disk a while, so one count answers all callers that ask for the same shards.
  std::map<std::set<ShardId>, std::vector<Reply<StateStats>>> waiting_for_stats_;
  std::vector<Reply<void>> waiting_for_check_;
  std::optional<std::pair<absl::Status, Instant>> files_checked_;  // the last result, and its time
};

// The name under which the store of a node registers itself: "store@n2".
std::string StoreName(std::string_view node);

// Receives beats and term frames at once, and passes Raft messages to the store's actor.
//   Limits: `max_waiting_bytes` of frames wait at the replicas; what is above is dropped, which Raft takes for a loss.
class RaftInbox final : public FrameReceiver {
 public:
  // The cluster and the routes must outlive the inbox.
  RaftInbox(Address<Store> store, Cluster& cluster, Routes& routes, std::shared_ptr<Beats> beats,
            std::shared_ptr<TermExchange> terms, size_t max_waiting_bytes = StoreBudget().raft_inbox_bytes)
      : store_(std::move(store)),
        cluster_(cluster),
        routes_(routes),
        beats_(std::move(beats)),
        terms_(std::move(terms)),
        max_waiting_bytes_(max_waiting_bytes) {}

  void OnFrame(const std::string& peer, Lane lane, std::string frame) override;
  void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) override;

 private:
  const Address<Store> store_;
  Cluster& cluster_;
  Routes& routes_;
  const std::shared_ptr<Beats> beats_;
  const std::shared_ptr<TermExchange> terms_;
  const size_t max_waiting_bytes_;
  const std::shared_ptr<std::atomic<size_t>> waiting_ = std::make_shared<std::atomic<size_t>>(0);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_STORE_H_
