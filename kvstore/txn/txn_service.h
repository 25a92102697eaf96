// Transactions, atomic reads and snapshots across shards. The main header of kvstore/txn.
//
// A transaction locks its keys in every shard, commits in one, its home, and then finishes in the others: two-phase
// commit with locks and a replicated decision. Every phase is an entry in a shard's log (TxnPart). The node
// that has the request coordinates it, and keeps nothing that must survive. If it dies, the shards' leaders resolve
// what it has left. Clocks decide when that happens, but never the outcome.
//
// Read next: coordinator.h, locker.h, resolver.h, atomic_reader.h, snapshot_taker.h,
// kvstore/replica/commands/lock_table.h.
#ifndef TROUPE_KVSTORE_TXN_TXN_SERVICE_H_
#define TROUPE_KVSTORE_TXN_TXN_SERVICE_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "actor/base/random.h"
#include "kvstore/service/cross_shard.h"

namespace troupe {

class Cluster;
class ClusterClock;
class Router;
class ShardListener;

// Since the node started.
struct TxnCounters {
  uint64_t committed = 0;  // the transactions that it has coordinated to a verdict
  uint64_t retries = 0;    // their attempts after the first, and those of atomic reads
  uint64_t resolved = 0;   // the overdue intents and decisions that it has cleared
  uint64_t snapshots = 0;
};

// Thread-safe, and never blocks. Cluster, router and clock must outlive it, and their actor system must stop before it
// is destroyed.
class TxnService final : public CrossShardCalls {
 public:
  // Must be made before the cluster's Start, and started after it.
  TxnService(Cluster& cluster, Router& router, ClusterClock& clock, Random random);
  ~TxnService() override;
  void Start();

  // For StoreSurroundings::listener.
  std::shared_ptr<ShardListener> listener() const;
  TxnCounters counters() const;

  Future<std::vector<WriteOutcome>> Commit(WriteKeys request, const ShardMap& map, Duration timeout) override;
  Future<std::vector<KeyReading>> ReadAtomically(std::vector<ReadKey> reads, Duration timeout) override;
  Future<ClusterSnapshot> OpenSnapshot(Duration timeout) override;
  Future<SharedSnapshot> ShareSnapshot(Duration timeout) override;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_TXN_TXN_SERVICE_H_
