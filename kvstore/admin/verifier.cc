#include "kvstore/admin/verifier.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

constexpr Duration kVerifyTimeout = absl::Seconds(30);
constexpr Duration kLasts = absl::Hours(1);
// A replacement that takes longer is reported as under-replication.
constexpr Duration kReplacementTime = absl::Minutes(1);
// Comparisons should take no more than a hundredth of the time.
constexpr int kIntervalPerComparisonTime = 100;

// The epoch of the shard's placement; none while it moves.
std::optional<uint64_t> SettledEpoch(const Routes& routes, ShardId shard) {
  const std::shared_ptr<const ClusterMap> map = routes.shared_map();
  const ClusterMap::Group* group = map->GroupFor(shard);
  if (group == nullptr) return 0;
  return group->Moving() ? std::nullopt : std::optional(group->epoch);
}

bool MayStillBeHashing(const VerifiedCopy& replica) { return absl::IsDeadlineExceeded(replica.status); }

Problem DifferenceProblem(const std::string& replica, bool can_heal) {
  return {.summary = absl::StrCat("the replica ", replica, " differs from the others"),
          .remedy = can_heal ? "it is being replaced; look at the disk of that node"
                             : "run `troupe verify` to compare them, and restore a backup into a "
                               "new cluster, since no majority of the replicas agrees",
          .own = true};
}

LaterWarning ReplacedReplicaWarning(const std::string& replica) {
  return {.warning = {.summary = absl::StrCat("the replica ", replica, " differed from the others in the last hour"),
                      .remedy = "it was told to fetch the others' data; look at the disk of that node"},
          .lasts = kLasts};
}

}  // namespace

void Verifier::Handle(VerifyNext, Context& context) {
  // The timer is not exact, so a pause ends with the nearest tick.
  if (context.Now() + kPeriod / 2 < paused_until_) return;
  const std::string self = cluster_.self().name;
  const ShardMap shards = router_.map();
  for (int tries = 0; tries < shards.size(); ++tries) {
    if (!shards.IsLive(++last_)) last_ = shards.next_to_split();
    const raft::ReplicaId leader = router_.routes().LeaderOf(last_);
    if (leader == raft::kNobody || router_.routes().NodeNameOf(leader) != self) continue;
    // During a move too few replicas are compared to outvote a bad one.
    const std::optional<uint64_t> epoch = SettledEpoch(router_.routes(), last_);
    if (!epoch.has_value()) continue;
    const Duration allowance = kPeriod * LimitScale::Of(shards.RangeOf(last_)).requests;
    paused_until_ = context.Now() + allowance;
    // A single copy has nothing to be compared with, but it is read, which finds damage.
    return Compare({last_, *epoch, context.Now(), allowance}, context);
  }
}

void Verifier::Compare(const Comparison& comparison, Context& context) {
  context.Then(VerifyShard(cluster_, router_, comparison.shard, comparison.place, kVerifyTimeout),
               [this, context, comparison](const absl::StatusOr<VerifiedShard>& verified) mutable {
                 OnCompared(comparison, verified, context);
               });
}

void Verifier::OnCompared(Comparison comparison, const absl::StatusOr<VerifiedShard>& verified, Context& context) {
  if (!verified.ok() || SettledEpoch(router_.routes(), comparison.shard) != comparison.epoch) {
    paused_until_ = context.Now();
    return;
  }
  const Duration elapsed = context.Now() - comparison.began;
  if (std::ranges::any_of(verified->copies, MayStillBeHashing) &&
      elapsed + kVerifyTimeout <= comparison.allowance / 2) {
    comparison.place = verified->place;
    return Compare(comparison, context);
  }
  paused_until_ = comparison.began + std::min(comparison.allowance, kIntervalPerComparisonTime * elapsed);
  Judge(comparison.shard, *verified, context.Now());
}

void Verifier::Judge(ShardId shard, const VerifiedShard& verified, Instant now) {
  const auto differs = [](const VerifiedCopy& copy) { return !copy.differs_in.empty(); };
  const auto different = std::count_if(verified.copies.begin(), verified.copies.end(), differs);
  if (different == 0) return;
  // Without a majority nobody knows who is right.
  const bool can_heal = static_cast<size_t>(different) * 2 < verified.copies.size();
  for (const VerifiedCopy& copy : verified.copies) {
    if (!differs(copy)) continue;
    const std::string name = ReplicaName(shard, copy.node);
    const std::string subject = absl::StrCat("copy ", name);
    const absl::StatusOr<Address<Replica>> replica = cluster_.Lookup<Replica>(name);
    if (!can_heal || !replica.ok()) {
      cluster_.health().Report(now, subject, DifferenceProblem(name, can_heal), kLasts);
      continue;
    }
    cluster_.health().Report(now, subject, DifferenceProblem(name, can_heal), kReplacementTime,
                             ReplacedReplicaWarning(name));
    replica->Tell(Distrust{});
  }
}

}  // namespace troupe
