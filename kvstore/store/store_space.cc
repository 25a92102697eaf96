// A store's part in planning its disk (kvstore/storage/space_account.h): it measures, reports, and frees what it can.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/placement/local_plan.h"
#include "kvstore/storage/reclaim_policy.h"
#include "kvstore/store/store.h"

namespace troupe {
namespace {

// A transfer ends by itself when it makes no progress, so this deadline should never be reached.
constexpr Duration kTransferTimeout = absl::Hours(12);

// Without a quorum, a shard serves no reads, and cannot even commit the deletes that would free space.
bool IsNeededForQuorum(const ClusterMap& map, ShardId shard, uint32_t self, const Beats& beats, Instant now) {
  const ClusterMap::Group* const group = map.GroupFor(shard);
  if (group == nullptr || std::ranges::count(group->members, self, NodeOf) == 0) return false;
  // A node that has just returned would take all others for down, and fill its reserve with the first snapshot.
  if (!beats.KnowsLiveNodes(now)) return false;
  const auto others = std::ranges::count_if(group->members, [&](raft::ReplicaId voter) {
    return beats.Heard(NodeOf(voter), now) && beats.DiskOf(NodeOf(voter), now).room < DiskRoom::kNone;
  });
  return others <= std::ssize(group->members) / 2;
}

bool IsTight(const SpaceAccount& account) {
  const std::optional<VolumeSpace> volumes = account.volumes();
  return volumes.has_value() && std::cmp_less(volumes->spare_bytes, kTightSpareBytes);
}

}  // namespace

void Store::MeasureDiskIfDue(bool routine_is_due, Context& context) {
  if (routine_is_due) meter_.AskForRoutine();
  const std::optional<Measurement> due = meter_.Begin(around_.beats->own_disk().room);
  if (!due.has_value()) return;
  // The meter is copied, because the measurement may outlive this actor.
  auto measure = [meter = meter_, kind = *due]() -> absl::StatusOr<DiskRoom> { return meter.Measure(kind); };
  context.RunBlocking(std::move(measure), [this, context, kind = *due](absl::StatusOr<DiskRoom> room) mutable {
    meter_.End();
    if (!room.ok()) return;  // no blocking thread was free
    if (kind == Measurement::kRoutine) return OnDiskMeasured(*room, context);
    Beats::DiskNews news = around_.beats->own_disk();
    if (std::exchange(news.room, *room) == *room) return;
    around_.beats->SetDisk(news);
    meter_.AskForRoutine();  // which does all else that a full disk needs
    for (const auto& [shard, replica] : replicas_) replica.Tell(RaftTick{});
  });
}

void Store::DropUnownedStates(bool retry, Context& context) {
  for (const StateId state : sweeper_.TakeUnowned(retry)) {
    context.RunBlocking([&states = around_.disk.states, state] { return states.Drop(state); },
                        [this, state](const absl::Status& dropped) { sweeper_.OnDropped(state, dropped.ok()); });
  }
}

void Store::OnDiskMeasured(DiskRoom room, Context& context) {
  ExpectNextSplit();
  EraseParentsForSpace(context);
  around_.beats->SetSpace(around_.disk.space->Report());
  const Beats::DiskNews before = around_.beats->own_disk();
  const Beats::DiskNews news = fitness_.CheckDisk(room, context.Now());
  health_.LookAtDisk(news);
  // A full disk flushes the states by itself (storage/space_reclaimer.h).
  const DiskRoom worst = std::max(before.room, room);
  if (worst != DiskRoom::kEnough && worst != DiskRoom::kLost && *uncut_bytes_ > 0) {
    for (const auto& [shard, replica] : replicas_) replica.Tell(StatesFlushed{});
  } else if (worst == DiskRoom::kEnough && IsTight(*around_.disk.space) && *uncut_bytes_ > 0) {
    // The states are flushed more often on such a disk, so its logs can be shorter.
    for (const auto& [shard, replica] : replicas_) replica.Tell(StatesFlushed{.keep_in_memory = true});
  }
  // Quiescent leaders hand over, too.
  if (before.fit() == news.fit()) return;
  for (const auto& [shard, replica] : replicas_) replica.Tell(RaftTick{});
}

// The planner has chosen this node by the typical size. The sender's replica may be larger only because of rows that
// await compaction, and a transfer that reserved more than was planned would be cancelled and planned again.
std::function<Future<FetchedState>(FetchState)> Store::SizedFetch() const {
  return [&cluster = around_.cluster, &routes = around_.routes, beats = around_.beats,
          snapshots = around_.snapshots](FetchState what) {
    const Instant now = cluster.system().executor().Now();
    const std::shared_ptr<const ClusterMap> map = routes.shared_map();
    // The other nodes erase a parent, so its replica here would ask them for ever, and keep space from its heirs.
    if (SplitOrderOf(*map, what.shard) == split::SplitOrder::kPublished) {
      return ResolvedFuture<FetchedState>(absl::FailedPreconditionError("the shard has split"));
    }
    SpaceByNode others;
    for (const ClusterMap::Node& node : map->nodes) {
      if (auto space = beats->SpaceOf(node.number, now)) others[node.number] = std::move(space);
    }
    what.bytes = TypicalSize(others, what.shard).bytes;
    if (others.contains(what.from) && others.at(what.from)->replicas.contains(what.shard)) {
      what.bytes = std::min(what.bytes, others.at(what.from)->SizeOf(what.shard).bytes);
    }
    const ClusterMap::Node* const self = map->Find(cluster.self().id);
    what.needed_for_quorum |= self != nullptr && IsNeededForQuorum(*map, what.shard, self->number, *beats, now);
    return snapshots.Ask(what, kTransferTimeout);
  };
}

// A split that does not fit is not ordered, so no replica asks for its space. The account must know of it all the same,
// to have the history trimmed and deleted rows compacted.
void Store::ExpectNextSplit() {
  if (wanted_.ShardsPlanned() == wanted_.shards() || wanted_.SplittingShard().has_value() || wanted_.paused) return;
  const ShardId shard = wanted_.shard_map().next_to_split();
  if (!replicas_.contains(shard) || around_.routes.HasSplit(shard)) return;
  SpaceAccount& account = *around_.disk.space;
  const StateSize size = account.SizeOf(around_.disk.logs.Copies().at(shard).state);
  account.Expect({.use = SpaceUse::kSplit, .shard = shard, .bytes = SplitPeakBytes(size)});
}

// A split is published only after each child has committed an entry. If this node's replica of a child waits for a
// snapshot, a quorum of other replicas is ahead of it, and so has a newer state than the parent here.
void Store::EraseParentsForSpace(Context& context) {
  if (replicas_.empty() || !around_.routes.HasSplit(replicas_.begin()->first)) return;
  for (const auto& [shard, replica] : around_.disk.logs.Copies()) {
    if (SplitOrderOf(wanted_, shard) != split::SplitOrder::kPublished) continue;
    const auto needs_its_space = [&, state = replica.state](ShardId heir) {
      return around_.disk.space->ShouldDropParent(heir, state) || around_.disk.space->ShouldDropForHistory(state);
    };
    if (std::ranges::any_of(wanted_.shard_map().LiveShardsOf(shard), needs_its_space)) EraseUnlessInUse(shard, context);
  }
}

}  // namespace troupe
