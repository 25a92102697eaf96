#include "kvstore/admin/verification.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

// Answers come on many threads.
struct Comparing {
  Comparing(const Routes& known, ShardId of, std::vector<std::string> on, uint64_t at, Reply<VerifiedShard> to)
      : routes(known),
        id(of),
        nodes(std::move(on)),
        place(at),
        outstanding(nodes.size()),
        answers(nodes.size()),
        reply(std::move(to)) {}

  void Take(size_t copy, absl::StatusOr<CopyContent> content) {
    ReleasableMutexLock lock(mutex);
    answers[copy] = std::move(content);
    if (--outstanding > 0) return;
    VerifiedShard shard = Compare();
    Reply<VerifiedShard> to_caller = std::move(reply);
    lock.Unlock();
    // Its replicas may have been erased before they answered.
    if (routes.shard_map().IsRetired(id)) return to_caller(SplitError(id));
    if (shard.copies.empty()) {
      return to_caller(absl::UnavailableError(absl::StrCat(ShardName(id), " moved while it was verified; try again")));
    }
    to_caller(std::move(shard));
  }

  VerifiedShard Compare() TROUPE_REQUIRES(mutex) {
    VerifiedShard shard{.place = place};
    std::vector<CopyContent> contents;
    std::vector<size_t> places;
    const std::vector<std::string> staying = routes.StayingNodesOf(id);
    for (size_t i = 0; i < nodes.size(); ++i) {
      // A replica that has begun to leave meanwhile may never reach the mark, and no write waits for a standby.
      if (!answers[i].ok() && std::ranges::count(staying, nodes[i]) == 0) continue;
      shard.copies.push_back({nodes[i], answers[i].status()});
      if (!answers[i].ok()) continue;
      places.push_back(shard.copies.size() - 1);
      contents.push_back(*std::move(answers[i]));
    }
    std::vector<std::vector<int>> differs_in;
    CompareCopies(contents, differs_in);
    for (size_t i = 0; i < places.size(); ++i) shard.copies[places[i]].differs_in = std::move(differs_in[i]);
    if (contents.empty()) return shard;
    for (const ContentHash& bucket : contents.front().buckets) {
      shard.total.keys += bucket.keys;
      shard.total.bytes += bucket.bytes;
    }
    return shard;
  }

  const Routes& routes;
  const ShardId id;
  const std::vector<std::string> nodes;
  const uint64_t place;
  Mutex mutex;
  size_t outstanding TROUPE_GUARDED_BY(mutex);
  std::vector<absl::StatusOr<CopyContent>> answers TROUPE_GUARDED_BY(mutex);
  Reply<VerifiedShard> reply TROUPE_GUARDED_BY(mutex);
};

}  // namespace

void CompareCopies(const std::vector<CopyContent>& contents, std::vector<std::vector<int>>& differs_in) {
  differs_in.assign(contents.size(), {});
  const size_t buckets = contents.empty() ? 0 : contents.front().buckets.size();
  for (size_t bucket = 0; bucket < buckets; ++bucket) {
    const auto votes_for = [&](const CopyContent& one) {
      return std::count_if(contents.begin(), contents.end(), [&](const CopyContent& other) {
        return bucket < other.buckets.size() && bucket < one.buckets.size() &&
               other.buckets[bucket] == one.buckets[bucket];
      });
    };
    for (size_t i = 0; i < contents.size(); ++i) {
      const bool with_most = static_cast<size_t>(votes_for(contents[i])) > contents.size() / 2;
      if (!with_most) differs_in[i].push_back(contents.front().first_bucket + static_cast<int>(bucket));
    }
  }
}

Future<VerifiedShard> VerifyShard(Cluster& cluster, Router& router, ShardId shard, uint64_t place, Duration timeout) {
  const Instant deadline = router.executor().Now() + timeout;
  auto [verified, reply] = MakeFuture<VerifiedShard>(router.executor(), deadline + absl::Milliseconds(100));
  Future<uint64_t> mark = place == 0 ? router.Mark(shard, timeout) : ResolvedFuture<uint64_t>(place);
  std::move(mark).Then(
      [&cluster, &router, shard, deadline, reply = std::move(reply)](absl::StatusOr<uint64_t> index) mutable {
        if (!index.ok()) return reply(index.status());
        std::vector<std::string> asked = router.routes().StayingNodesOf(shard);
        const std::shared_ptr<const ClusterMap> map = router.routes().shared_map();
        const ClusterMap::Group* const group = map->GroupFor(shard);
        if (group != nullptr && group->standby != raft::kNobody) {
          asked.push_back(router.routes().NodeNameOf(group->standby));
        }
        if (router.map().IsRetired(shard)) return reply(SplitError(shard));
        const auto comparing =
            std::make_shared<Comparing>(router.routes(), shard, std::move(asked), *index, std::move(reply));
        const std::vector<std::string>& nodes = comparing->nodes;
        for (size_t i = 0; i < nodes.size(); ++i) {
          const absl::StatusOr<Address<Replica>> copy = cluster.Lookup<Replica>(ReplicaName(shard, nodes[i]));
          if (!copy.ok()) {
            comparing->Take(i, copy.status());
            continue;
          }
          copy->Ask(GetContent{*index}, deadline - router.executor().Now())
              .Then([comparing, i](absl::StatusOr<CopyContent> content) { comparing->Take(i, std::move(content)); });
        }
      });
  return std::move(verified);
}

}  // namespace troupe
