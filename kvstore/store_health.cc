#include "kvstore/store_health.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/requests.h"

namespace troupe {
namespace {

// A problem that comes and goes, such as a full disk, is one problem until it was away for so long.
constexpr Duration kLasts = absl::Seconds(10);
// Damage shows only when it is read. So the problem ends when nobody has met it for so long.
constexpr Duration kDamageLasts = absl::Hours(1);

}  // namespace

void StoreHealth::Look(const std::vector<ShardId>& shards) {
  const Instant now = Now();
  size_t without = 0, silent = 0;
  ShardId first = 0;
  std::erase_if(leaderless_, [&](const auto& each) { return !std::ranges::binary_search(shards, each.first); });
  for (ShardId shard : shards) {
    if (routes_.IsLed(shard)) {
      leaderless_.erase(shard);
      continue;
    }
    ++without;
    if (now - leaderless_.try_emplace(shard, now).first->second < kWithoutLeader) continue;
    if (silent++ == 0) first = shard;
  }
  Health& health = cluster_.health();
  health.SetStoreServes(shards.empty() ? routes_.ReachesCopies() : without < shards.size());
  if (silent > 0) {
    health.Report(now, kShardsSubject,
                  {.summary = "shards have no leader, so they serve nobody",
                   .remedy = "start the nodes that are missing; if there are none, look into the nodes' logs",
                   .details = absl::StrCat(silent, " of ", shards.size(), "; ", routes_.Describe(first))},
                  absl::Seconds(3));
  }
  const size_t waiting = disk_.writer.queued_bytes();
  if (waiting > max_queued_log_bytes_) {
    health.Report(
        now, "log disk",
        {.summary = absl::StrCat("the disk of node ", cluster_.self().name, " does not keep up with the writes"),
         .remedy = "look at what else uses the disk, or send less",
         .details = absl::StrCat(waiting >> 20, " MiB wait"),
         .own = true},
        kLasts);
  }
}

void StoreHealth::LookAtDisk(const Beats::DiskNews& disk) {
  const std::string node = cluster_.self().name;
  if (disk.room != DiskRoom::kEnough) {
    cluster_.health().Report(Now(), "disk room",
                             {.summary = absl::StrCat("the disk of node ", node, " is nearly full"),
                              .remedy = "make room on it, or remove keys; the node goes on by itself",
                              .details = disk.room == DiskRoom::kNone ? "it takes no writes at all"
                                                                      : "it takes no writes that need more room",
                              .own = true},
                             kLasts);
  }
  if (disk.slow) {
    cluster_.health().Report(
        Now(), "disk speed",
        {.summary = absl::StrCat("the disk of node ", node, " is far slower than those of the others"),
         .remedy = "look at what else uses the disk, or replace it; other nodes lead its shards",
         .details = absl::StrCat(disk.round_micros / 1000, " ms for a write with its sync"),
         .own = true},
        kLasts);
  }
}

void StoreHealth::LookAtLinks(const std::set<uint32_t>& unreachable) {
  for (const uint32_t number : unreachable) {
    const std::string self = cluster_.self().name;
    const std::string peer = routes_.NodeNameOf(MakeReplicaId(number, 0));
    cluster_.health().Report(
        Now(), absl::StrCat("link to ", peer),
        {.summary = absl::StrCat("node ", self, " and node ", peer, " are both up, but cannot reach each other"),
         .remedy = "check the network and firewalls between them, in both directions; other nodes lead their shards",
         .own = true},
        absl::Seconds(1));
  }
}

void StoreHealth::Healed(ShardId shard, const std::string& text) {
  const std::string copy = ReplicaName(shard, cluster_.self().name);
  LOG(WARNING) << "the copy " << copy << " " << text;
  cluster_.health().events().Add({NodeEvent::Kind::kCopy, copy, text});
}

void StoreHealth::Failed(const absl::Status& error) {
  const std::string node = cluster_.self().name;
  if (absl::IsDataLoss(error)) {
    cluster_.health().Report(
        Now(), "store files",
        {.summary = absl::StrCat("the store of node ", node, " has damaged data"),
         .remedy =
             "look at the disk; while others have copies, start the node again, with --replace-copy if it refuses; "
             "without other replicas, keep the directory and restore a backup into a new cluster",
         .details = std::string(error.message()),
         .own = true},
        kDamageLasts);
  } else if (absl::IsResourceExhausted(error)) {
    cluster_.health().Report(Now(), "state disk",
                             {.summary = absl::StrCat("the disk of node ", node, " is full"),
                              .remedy = "make room on it; the node goes on by itself",
                              .details = std::string(error.message()),
                              .own = true},
                             kLasts);
  }
}

}  // namespace troupe
