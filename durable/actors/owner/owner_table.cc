#include "durable/actors/owner/owner_table.h"

#include <algorithm>
#include <utility>

#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/owner/census_taker.h"
#include "durable/actors/owner/shard_owner.h"
#include "durable/actors/rows/actor_rows.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/service/router.h"

namespace troupe::durable {

void OwnerTable::OnLeadershipGained(ShardId shard, SlotRange, raft::Term term) {
  constexpr size_t kOwnerMailbox = 16384;
  OnLeadershipLost(shard);
  const LimitScale scale = env_.router.ScaleOf(shard);
  const SpawnOptions options{.mailbox_capacity = std::min(kOwnerMailbox * scale.requests, kMaxMailboxCapacity)};
  Owned owned{.leads = std::make_shared<std::atomic<bool>>(true),
              .census = std::make_shared<ShardCensus>(shard, term.value(), scale)};
  owned.owner = system_.Spawn<ShardOwner>(options, &env_, settings_, shard, owned.leads, owned.census);
  owned.census_taker = system_.Spawn<CensusTaker>(SpawnOptions{}, &env_, shard, owned.census, owned.owner);
  MutexLock lock(mutex_);
  owners_[shard] = std::move(owned);
}

void OwnerTable::OnLeadershipLost(ShardId shard) {
  ReleasableMutexLock lock(mutex_);
  const auto lost = owners_.extract(shard);
  lock.Unlock();
  if (lost.empty()) return;
  *lost.mapped().leads = false;
  lost.mapped().owner.Tell(ResignShard{});
  lost.mapped().census_taker.Stop();
}

void OwnerTable::OnSystemRowWritten(ShardId shard, const KeyWrite& write) {
  if (write.kind == SystemKind::kActor && write.key.starts_with(HeadPrefix(""))) {
    if (write.value.has_value()) env_.hosts.NoteStored(TypeOfKey(write.key));
    MutexLock lock(mutex_);
    for (const auto& [prefix, observer] : observers_) {
      if (write.key.starts_with(prefix)) observer(shard, write);
    }
  }
  if (write.kind == SystemKind::kActor && ShardCensus::Counts(write.key)) {
    MutexLock lock(mutex_);
    const auto owned = owners_.find(shard);
    if (owned != owners_.end() && owned->second.census->OnRowWritten(write)) {
      owned->second.census_taker.Tell(CensusInexact{});
    }
  }
  if (write.kind != SystemKind::kActorDue) return;
  if (const Address<ShardOwner> owner = Find(shard)) {
    owner.Tell(DueChanged{.due = {write.key, /*is_row=*/true}, .present = write.value.has_value()});
  }
}

Address<ShardOwner> OwnerTable::Find(uint32_t shard) const {
  MutexLock lock(mutex_);
  const auto found = owners_.find(shard);
  return found == owners_.end() ? Address<ShardOwner>() : found->second.owner;
}

void OwnerTable::Forward(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply) const {
  const Address<ShardOwner> owner = Find(call.shard());
  // The caller's node may have no other way to learn of a split.
  const auto shard = static_cast<ShardId>(call.shard());
  if (!owner) return reply(env_.router.routes().HasSplit(shard) ? SplitError(shard) : NotOwnerError());
  owner.Forward(std::move(call), std::move(reply));
}

void OwnerTable::Forward(pb::CycleProbe probe) const {
  if (const Address<ShardOwner> owner = Find(probe.shard())) owner.Tell(std::move(probe));
}

std::vector<ShardId> OwnerTable::Shards() const {
  MutexLock lock(mutex_);
  std::vector<ShardId> shards;
  shards.reserve(owners_.size());
  for (const auto& [shard, owned] : owners_) shards.push_back(static_cast<ShardId>(shard));
  return shards;
}

pb::NodeCounts OwnerTable::Counts() const {
  std::vector<std::shared_ptr<const ShardCensus>> censuses;
  {
    MutexLock lock(mutex_);
    censuses.reserve(owners_.size());
    for (const auto& [shard, owned] : owners_) censuses.push_back(owned.census);
  }
  const absl::Time now = env_.router.executor().WallTime();
  pb::NodeCounts counts;
  for (const std::shared_ptr<const ShardCensus>& census : censuses) *counts.add_shards() = census->Report(now);
  if (const std::optional<uint64_t> spare = env_.spare_disk_bytes()) counts.set_spare_disk_bytes(*spare);
  return counts;
}

void OwnerTable::ObserveCommits(const std::string& type, CommitObserver observer) {
  MutexLock lock(mutex_);
  observers_.emplace_back(HeadPrefix(type), std::move(observer));
}

}  // namespace troupe::durable
