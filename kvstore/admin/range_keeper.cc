#include "kvstore/admin/range_keeper.h"

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "actor/actor.h"
#include "kvstore/service/snapshot_keeper.h"

namespace troupe {

struct KeepRangeViews {
  using Result = uint64_t;
  RangeViews views;
};
struct FindRangeViews {
  using Result = RangeViews;
  uint64_t moment = 0;
};

template <>
struct WireFormat<FindRangeViews> {
  using Proto = kv::v1::ReadShardRequest;
  static constexpr std::string_view kName = "troupe.FindRangeViews";
  static Proto ToProto(FindRangeViews find) {
    Proto proto;
    proto.set_moment(find.moment);
    return proto;
  }
  static absl::StatusOr<FindRangeViews> FromProto(const Proto& proto) { return FindRangeViews{proto.moment()}; }
};

namespace {

// The generation keeps a restarted node from reusing a moment.
constexpr uint64_t RangeMoment(uint64_t node, uint64_t generation, uint64_t sequence) {
  return uint64_t{1} << 62 | node << 38 | (generation & 0xFFFF) << 22 | (sequence & 0x3F'FFFF);
}
constexpr uint32_t KeeperOf(uint64_t moment) { return moment >> 38 & 0xFF'FFFF; }

std::string RangeKeeperName(const std::string& node) { return "backups@" + node; }
absl::Status RangeExpiredError() { return absl::AbortedError("the read snapshot expired; read the shard again"); }

}  // namespace

class RangeKeeper : public Actor<RangeKeeper> {
 public:
  RangeKeeper(Cluster* cluster, Router* router) : cluster_(*cluster), router_(*router) {}

  void Handle(KeepRangeViews keep, Reply<uint64_t> reply, Context& context) {
    const Instant now = context.Now();
    std::erase_if(ranges_, [now](const auto& each) { return now - each.second.renewed > kLifetime; });
    if (ranges_.size() >= kMaxRanges) {
      return reply(absl::ResourceExhaustedError("too many read snapshots are open; try again in a minute"));
    }
    const NodeIdentity self = cluster_.self();
    const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
    const ClusterMap::Node* const node = map->Find(self.id);
    if (node == nullptr) return reply(absl::UnavailableError("this node is not in the cluster map yet; try again"));
    const uint64_t moment = RangeMoment(node->number, self.generation, ++sequence_);
    ranges_[moment] = {std::move(keep.views), now};
    reply(moment);
  }

  void Handle(FindRangeViews find, Reply<RangeViews> reply, Context& context) {
    const auto range = ranges_.find(find.moment);
    if (range == ranges_.end()) return reply(RangeExpiredError());
    if (context.Now() - range->second.renewed >= kRenewalInterval) Renew(range->second, context.Now());
    reply(range->second.views);
  }

 private:
  static constexpr size_t kMaxRanges = 2048;
  static constexpr Duration kLifetime = absl::Minutes(1);
  static constexpr Duration kRenewalInterval = absl::Seconds(2);

  struct KeptRange {
    RangeViews views;
    Instant renewed;
  };

  // The later shards' views would expire while the first is read.
  void Renew(KeptRange& range, Instant now) {
    range.renewed = now;
    for (const kv::v1::HoldShardResponse& held : range.views.shards()) {
      if (held.moment() == 0) continue;
      const ShardId shard = ShardOfView(held.moment());
      (void)router_.ReadPart(shard, ViewRenewal(router_, shard, held.moment()), kRenewalInterval);
    }
  }

  Cluster& cluster_;
  Router& router_;
  std::map<uint64_t, KeptRange> ranges_;
  uint64_t sequence_ = 0;
};

void ExposeRangeKeeper(Cluster& cluster) { cluster.Expose<RangeKeeper, FindRangeViews>(); }

void StartRangeKeeper(Cluster& cluster, Router& router) {
  // This cannot fail: no other actor has the name here yet.
  (void)cluster.Register(RangeKeeperName(cluster.self().name),
                         cluster.system().Spawn<RangeKeeper>(SpawnOptions{}, &cluster, &router));
}

Future<uint64_t> KeepRange(Cluster& cluster, RangeViews views, Duration timeout) {
  const auto keeper = cluster.system().Lookup<RangeKeeper>(RangeKeeperName(cluster.self().name));
  if (!keeper.ok()) return ResolvedFuture<uint64_t>(absl::UnavailableError("this node is stopping; nothing was done"));
  return keeper->Ask(KeepRangeViews{std::move(views)}, timeout);
}

Future<RangeViews> FindRange(Cluster& cluster, const Routes& routes, uint64_t moment, Duration timeout) {
  const std::string node = routes.NodeNameOf(MakeReplicaId(KeeperOf(moment), 0));
  const auto keeper = cluster.Lookup<RangeKeeper>(RangeKeeperName(node));
  return keeper.ok() ? keeper->Ask(FindRangeViews{moment}, timeout) : ResolvedFuture<RangeViews>(RangeExpiredError());
}

}  // namespace troupe
