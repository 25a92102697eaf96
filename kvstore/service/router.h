// Brings a request to the replica that leads its key's shard, whichever node that is on.
//
// After a refusal the request goes to the shard's other replicas at once; when all have refused, it waits and is tried
// again. When the leader changes while another replica has the request, it is sent to the new one. A write is done once
// all the same, since it has an id (keyspace/request_id.h).
//
// A method that finds its shards by key follows their splits. One that is given a shard returns a SplitError once that
// has split, and belongs in a pass of the loop in replan.h. A view that is open stays readable.
//
// Read next: kv_service.h, key_listing.h, cluster_service.h.
#ifndef TROUPE_KVSTORE_SERVICE_ROUTER_H_
#define TROUPE_KVSTORE_SERVICE_ROUTER_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/key_listing.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/store/node_scan.h"
#include "kvstore/store/routes.h"
#include "kvstore/store/store_budget.h"

namespace troupe {

//   Threads:  any thread; nothing blocks.
//   Limits:   the budget's listings at once, each with up to 4 MiB of keys and small values, and a page;
//             1,024 more listings wait, and any beyond those get kResourceExhausted.
//   Errors:   every future ends by its timeout. kUnavailable says that nobody served the shard; nothing was done. With
//             it comes a NoQuorum (kv.proto) if too few copies can be reached. kAlreadyExists says that no try of a
//             write was applied, because its request ID is in use.
//   Lifetime: cluster and routes must outlive the router, and the futures that it gives.
class Router {
 public:
  Router(Cluster& cluster, Routes& routes, Random random, const StoreBudget& budget = {});
  ~Router();

  Future<KeyReading> Read(ReadKey read, Duration timeout);
  // Up to kMaxBatchKeys keys, which may be anywhere. Those of a shard go in one message, with the freshness of the
  // first. It fails if any shard does, also with StuckLockError.
  Future<KeyReadings> ReadEach(std::vector<ReadKey> reads, Duration timeout);
  // Only through this node's replica, without retries: kUnavailable if another node leads.
  Future<KeyReadings> ReadLocally(ShardId shard, ReadKeyBatch batch, Duration timeout);
  // All keys are in one bucket, as those with one tag are. So no split can part them.
  Future<std::vector<WriteOutcome>> Write(WriteKeys request, Duration timeout);
  // All keys are in this shard. If the request's ID is from an earlier pass, see OutcomesOfPart (shard_steps.h).
  Future<std::vector<WriteOutcome>> WriteToShard(ShardId shard, WriteKeys request, Duration timeout);
  // For kvstore/txn. The request gets no ID, and one with a TxnPart may have fewer outcomes than writes.
  Future<std::vector<WriteOutcome>> WritePart(ShardId shard, WriteKeys request, Duration timeout);
  // Gives the request an ID unless it has one. The ID counts as acknowledged when the result is destroyed.
  std::shared_ptr<void> AssignId(WriteKeys& request);
  // Only through this node's replica, without an ID or retries: kUnavailable if another node leads.
  Future<std::vector<WriteOutcome>> WriteLocally(ShardId shard, WriteKeys request, Duration timeout);
  // The keys may be anywhere. Each write is done for itself, and has its own end.
  using Ends = std::vector<absl::StatusOr<WriteOutcome>>;
  Future<Ends> WriteEach(WriteKeys request, Duration timeout);
  // Scans a part of one shard. Here and in ReadPart, a pinned view is read from its holder: kAborted if that is gone.
  Future<ScanResult> Scan(ShardId shard, ScanShard scan, Duration timeout);
  // Scans the shard that has the tag of the scan's prefix. Not with views.
  Future<ScanResult> ScanByTag(ScanShard scan, Duration timeout);
  // Scans the replicas of the node with this number. It is tried once.
  Future<ShardScans> ScanNode(uint32_t node, ScanShards scan, Duration timeout);
  // Asks the leader of a shard something else.
  Future<ChangePage> Changes(ShardId shard, ReadChanges read, Duration timeout);
  // A write runs at most once unless it is repeatable. After kUnknown and kDeadlineExceeded, it may have run.
  Future<ListenerAnswer> CallListener(ListenerCall call, Duration timeout);
  Future<uint64_t> Mark(ShardId shard, Duration timeout);
  Future<uint64_t> Track(ShardId shard, const TrackChanges& track, Duration timeout);
  Future<BucketPart> ReadPart(ShardId shard, ReadBucketPart read, Duration timeout);
  // Goes to the holder of `view`, or with 0 to the leader.
  Future<ScanResult> Barrier(ShardId shard, BarrierStep step, uint64_t view, Duration timeout);
  // Gives one page over all shards, in byte order.
  Future<Page> List(PageRequest request, Duration timeout);
  // Begins a scan over all shards, which gives its pages one after the other. ScanTable limits their number.
  absl::StatusOr<std::shared_ptr<KeyListing>> BeginScan(PageRequest request);
  // For the cluster map (placement/cluster_map.h), and for one group, which may be the map's.
  Future<KeyReading> ReadMapRow(Duration timeout);
  Future<std::vector<WriteOutcome>> WriteMapRow(std::string row, uint64_t if_epoch, Duration timeout);
  Future<ShardState> State(ShardId shard, Duration timeout);
  // Gives the states of all shards in slot order; none for a shard that does not answer in time. Their number
  // identifies the map: map().WithSize(states.size()).
  Future<std::vector<std::optional<ShardState>>> States(Duration timeout);
  // The same for the shards that this node leads; none for the others.
  Future<std::vector<std::optional<ShardState>>> StatesHere(Duration timeout);
  // For the shard count that a client's token claims. Gives map() once that has at least `size` shards, and
  // kInvalidArgument if the cluster has fewer: the shard that would have split next tells which is the case.
  Future<ShardMap> ConfirmShardCount(int64_t size, Duration timeout);

  // Names the shard of a key and its node, for people: "shard/17 on n1". Without a leader, says what is known of that.
  std::string WhereIs(const std::string& key) const { return routes_.Describe(map().ShardOf(key)); }
  const StoreBudget& budget() const { return budget_; }
  LimitScale ScaleOf(ShardId shard) const { return LimitScale::Of(map().RangeOf(shard), budget_.shard_queue_bytes); }
  const ReadMemory& read_memory() const { return read_memory_; }
  Routes& routes() { return routes_; }
  const Routes& routes() const { return routes_; }
  // Grows with each split. It is a guess until the first cluster map arrives, so listings are refused until then.
  ShardMap map() const { return routes_.shard_map(); }
  Executor& executor() const { return cluster_.system().executor(); }
  Tracer& tracer() const { return cluster_.tracer(); }

 private:
  class OwnId;
  // A request that a new leader should get at once.
  struct Away {
    virtual ~Away() = default;
    virtual void TryNewLeader() = 0;
  };
  template <typename M>
  class Request;
  using ShardStates = std::vector<std::optional<ShardState>>;
  Future<ShardStates> StatesOf(const std::vector<ShardId>& asked, const ShardMap& shards, Duration timeout);
  Future<KeyReadings> ReadEachOnce(const std::vector<ReadKey>& reads, const ShardMap& shards, Duration timeout);
  Future<KeyReadings> ReadBatch(ShardId shard, ReadKeyBatch batch, Duration timeout);

  // With kReplan, a get or set enters the loop of replan.h when it meets a split, and pays nothing for it before.
  enum class AtSplit { kFail, kReplan };
  Future<ListenerAnswer> AskByKey(ListenerCall&& call, const ShardMap& shards, Duration timeout, AtSplit at_split);
  Future<KeyReading> AskByKey(ReadKey&& read, const ShardMap& shards, Duration timeout, AtSplit at_split);
  Future<std::vector<WriteOutcome>> AskByKey(WriteKeys&& request, const ShardMap& shards, Duration timeout,
                                             AtSplit at_split);
  template <typename M>
  Future<ResultOf<M>> AskShard(ShardId shard, M message, Duration timeout, AtSplit at_split = AtSplit::kFail,
                               std::shared_ptr<void> id = nullptr);
  template <typename M>
  Future<ResultOf<M>> AskLocalLeader(ShardId shard, M message, Duration timeout);
  // Asks one copy after the other; if none is new enough, the leader.
  template <typename M>
  Future<ResultOf<M>> AskAnyCopy(ShardId shard, M message, Duration timeout, AtSplit at_split = AtSplit::kFail);
  template <typename M>
  Future<ResultOf<M>> AskHolderOrLeader(ShardId shard, uint64_t view, M message, Duration timeout);
  // For a view that is not pinned. Its replica may have split or moved, and so be in no map: all nodes are asked.
  template <typename M>
  Future<ResultOf<M>> AskUnknownHolder(ShardId shard, const M& message, Duration timeout);
  void WaitForNewLeader(ShardId shard, const std::shared_ptr<Away>& request);
  void OnNewLeader(ShardId shard);
  absl::Status NobodyServed(ShardId shard, const absl::Status& why) const;
  std::shared_ptr<void> PlaceOfListing();
  void ListingEnded();

  Cluster& cluster_;
  Routes& routes_;
  const StoreBudget budget_;
  const ReadMemory read_memory_{budget_.read_bytes};

  Mutex mutex_;
  Random random_ TROUPE_GUARDED_BY(mutex_);
  RequestIds ids_ TROUPE_GUARDED_BY(mutex_);
  // Many of them have ended; these are left out when the list has doubled.
  struct AwayFromHere {
    std::vector<std::weak_ptr<Away>> requests;
    size_t look_at = 64;
  };
  std::map<ShardId, AwayFromHere> away_ TROUPE_GUARDED_BY(mutex_);
  size_t listings_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::deque<std::function<void()>> listings_waiting_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_ROUTER_H_
