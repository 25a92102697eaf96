#include "kvstore/service/verifier.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

constexpr Duration kVerifyTimeout = absl::Seconds(30);
constexpr Duration kLasts = absl::Hours(1);

}  // namespace

void Verifier::Handle(VerifyNext, Context& context) {
  const std::string self = cluster_.self().name;
  const int shards = router_.map().size();
  for (int tries = 0; tries < shards; ++tries) {
    last_ = static_cast<ShardId>((last_ + 1) % shards);
    const raft::ReplicaId leader = router_.routes().LeaderOf(last_);
    if (leader == raft::kNobody || router_.routes().NodeNameOf(leader) != self) continue;
    // A single copy has nothing to be compared with, but it is read, which finds damage.
    context.Then(VerifyShard(cluster_, router_, last_, /*place=*/0, kVerifyTimeout),
                 [this, context, shard = last_](const absl::StatusOr<VerifiedShard>& verified) mutable {
                   if (verified.ok()) Judge(shard, *verified, context.Now());
                 });
    return;
  }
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
    cluster_.health().Report(
        now, absl::StrCat("copy ", name),
        {.summary = absl::StrCat("the copy ", name, " differs from the others"),
         .remedy = can_heal ? "it is being replaced; look at the disk of that node"
                            : "nobody knows which copy is right: compare them (troupe verify), and restore a backup",
         .own = true},
        kLasts);
    const absl::StatusOr<Address<Replica>> replica = cluster_.Lookup<Replica>(name);
    if (can_heal && replica.ok()) replica->Tell(Distrust{});
  }
}

}  // namespace troupe
