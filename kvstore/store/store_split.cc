// A store's steps in the split of a shard (kvstore/split): it creates the children, and later erases the parent.
#include <algorithm>
#include <utility>
#include <vector>

#include "kvstore/store/store.h"

namespace troupe {
namespace {

// These steps wait only for the disk, which has a deadline of its own.
constexpr Duration kSplitStepTimeout = absl::Hours(12);

}  // namespace

SplitHost Store::SplitHostFor(ShardId shard, bool takes_over, Context& context) const {
  const Address<Store> store = context.self();
  return {.reserve = [store](ReserveChildStates request) { return store.Ask(request, kSplitStepTimeout); },
          .divide = [store](DivideReplica request) { return store.Ask(std::move(request), kSplitStepTimeout); },
          .sealed = [&routes = around_.routes, shard] { routes.LearnSplit(shard); },
          .now = [&executor = context.system().executor()] { return executor.Now(); },
          .copy_rate = around_.copy_rate,
          .import_bytes = around_.budget.snapshot_import_bytes,
          .takes_over = takes_over};
}

// A replica that took the place of another would have forgotten its votes.
bool Store::HasOrHadReplica(ShardId shard) const {
  return on_disk_.contains(shard) || changing_.contains(shard) || around_.disk.logs.Tombstones().contains(shard);
}

void Store::Handle(ReserveChildStates request, Reply<ChildStates> reply, Context& context) {
  // Without a saved map, a start would count the replicas to find the number of shards.
  if (wanted_.epoch == 0) return reply(absl::UnavailableError("this node has no cluster map yet"));
  const ShardMap map = wanted_.shard_map();
  if (std::ranges::all_of(map.ChildrenOf(request.parent), [this](ShardId child) { return HasOrHadReplica(child); })) {
    return reply(absl::AlreadyExistsError("the replica has divided"));
  }
  early_messages_.clear();
  for (const ShardId child : map.ChildrenOf(request.parent)) early_messages_.try_emplace(child);
  context.Then(
      provisioner_.Ask(TakeChildStates{request.parent}, kSplitStepTimeout),
      [this, map, parent = request.parent, reply = std::move(reply)](const absl::StatusOr<StateId>& first) mutable {
        first.ok() ? reply(reservations_.Add(map, parent, *first, *around_.disk.holds)) : reply(first.status());
      });
}

void Store::Handle(DivideReplica request, Reply<void> reply, Context& context) {
  CreateChildren create{.parent = std::move(request), .children = {}};
  for (const split::ChildState& child : *create.parent.children) {
    if (HasOrHadReplica(child.shard)) continue;
    changing_.insert(child.shard);
    reservations_.Adopt(child.state);
    create.children.push_back(child);
  }
  context.Then(provisioner_.Ask(create, kSplitStepTimeout),
               [this, context, create, reply = std::move(reply)](const absl::Status& made) mutable {
                 reply(made);
                 if (!made.ok()) return;
                 for (const split::ChildState& child : create.children) {
                   changing_.erase(child.shard);
                   Spawn(child.shard, create.parent.id, context, /*takes_over=*/create.parent.led);
                 }
                 FollowMap(context);
               });
}

// A parent stays for one more call, and so tells the requests that are on their way that they had no effect.
void Store::EraseSplitParents(Context& context) {
  if (replicas_.empty() || !around_.routes.HasSplit(replicas_.begin()->first)) return;
  for (const ShardId shard :
       std::exchange(superseded_, SupersededReplicas(wanted_, number_, around_.disk.logs.Copies()))) {
    EraseUnlessInUse(shard, context);
  }
}

}  // namespace troupe
