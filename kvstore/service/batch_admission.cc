#include "kvstore/service/batch_admission.h"

#include <cstdint>
#include <set>

#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"

namespace troupe {

std::optional<ReadKey> ProbeOfUnavailableShard(const Router& router, const std::vector<std::string_view>& keys,
                                               const ReadConsistency& consistency) {
  const ShardMap map = router.map();
  std::vector<bool> seen(map.end());
  const Routes& routes = router.routes();
  std::set<uint32_t> reachable;
  for (const std::string_view key : keys) {
    const ShardId shard = map.ShardOf(key);
    if (seen[shard] || !CheckKey(key).ok()) continue;
    seen[shard] = true;
    const raft::ReplicaId leader = routes.LeaderOf(shard);
    // Counting a quorum is too slow for every shard of every batch.
    if (leader != raft::kNobody && (reachable.contains(NodeOf(leader)) || !routes.AddressOf(leader).empty())) {
      reachable.insert(NodeOf(leader));
      continue;
    }
    if (leader == raft::kNobody || !routes.MissingForQuorum(shard).empty())
      return ReadKey{std::string(key), /*max_value_bytes=*/0, consistency.Of(shard)};
  }
  return std::nullopt;
}

Future<ReadReservation> ReserveAfterProbe(Router& router, ReadKey probe, size_t bytes, Instant deadline,
                                          size_t request_bytes) {
  auto [reserved, reply] = MakeFuture<ReadReservation>();
  router.Read(std::move(probe), deadline - router.executor().Now())
      .Then([&router, bytes, deadline, request_bytes,
             reply = std::move(reply)](const absl::StatusOr<KeyReading>& probed) mutable {
        if (!probed.ok()) return reply(AsReadError(probed.status()));
        const ReadBudget& budget = router.read_memory().ForBatch(bytes);
        budget.Reserve(bytes, router.executor(), deadline, request_bytes).Then(std::move(reply));
      });
  return std::move(reserved);
}

}  // namespace troupe
