// The reads and writes of lease rows that several parts of this module need.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_TABLE_H_
#define TROUPE_KVSTORE_LEASES_LEASE_TABLE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "cluster/cluster.h"
#include "kvstore/leases/lease_rows.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/recent_cache.h"

namespace troupe::leases {

// A write of a row of SystemKind::kLease. Without a value it deletes.
WriteKey LeaseRowWrite(std::string key, std::optional<std::string> value, Condition condition = {});
// Writes the lease's row, with the shard's clock as the time of its renewal.
WriteKey StampedLease(uint64_t lease, const LeaseTerms& terms, Condition condition);
// Ends a lease, and deletes its own key if it has one. The first outcome says whether the row met the condition.
WriteKeys LeaseRemoval(uint64_t lease, const std::string& own_key, Condition condition);
// A request for a page of lease rows.
ScanShard LeaseRowScan(std::string prefix);
ScanShard ShardRecordScan(uint64_t lease);
// The live shards that these records stand for, each once. For a shard that `map` does not have yet, that is its
// ancestor, whose reply then tells of the split.
std::vector<ShardId> LiveShardsOfRecords(const std::vector<ShardId>& recorded, const ShardMap& map);

// Thread-safe. Reads are linearizable.
class LeaseTable {
 public:
  LeaseTable(Cluster& cluster, Router& router) : cluster_(cluster), router_(router) {}

  Task<KeyReading> Read(std::string key, Instant deadline) const;
  // A participant row belongs to its `shard`, and gets a SplitError once that has split. Others take kShardOfTag.
  Task<WriteOutcome> Write(std::optional<ShardId> shard, WriteKey write, Instant deadline) const;

  struct WrittenAndScanned {
    WriteOutcome outcome;  // that of the first write
    absl::StatusOr<ScanResult> page;
  };
  // Writes, and scans the same shard at that write's revision or later. Both usually share their round trips.
  Task<WrittenAndScanned> WriteAndScan(std::optional<ShardId> shard, WriteKeys request, ScanShard scan,
                                       Instant deadline) const;

  struct LiveLease {
    StoredLease lease;
    uint64_t clock = 0;  // the home shard's, at the read
  };
  // kNotFound if the lease has ended, or if `owner` is given and is not the lease's.
  Task<LiveLease> Find(uint64_t lease, std::string owner, Instant deadline) const;
  // The shards that may have keys of the lease. After the lease has ended, none is added.
  Task<std::vector<ShardId>> RecordedShards(uint64_t lease, Instant deadline) const;
  // The same for a caller who has the result of ShardRecordScan.
  Task<std::vector<ShardId>> RecordedShards(uint64_t lease, absl::StatusOr<ScanResult> page, Instant deadline) const;
  // Whether the shard or an ancestor has a record.
  Task<bool> IsRecorded(uint64_t lease, ShardId shard, Instant deadline) const;
  // kNotFound if the lease has ended.
  Task<absl::Status> RecordShard(uint64_t lease, ShardId shard, Instant deadline) const;

  // The leases of this cluster that this node has seen alive. They may have ended since, so an entry only saves the
  // read before a conditional write.
  struct SeenLease {
    uint64_t version = 0;      // that of its row
    std::string owner = {};    // empty if it has none, or if that is not known
    std::string own_key = {};  // as in LeaseTerms
  };
  RecentCache<uint64_t, SeenLease>& seen() const { return seen_; }

  std::string ParticipantIn(ShardId shard, uint64_t lease) const {
    return ParticipantKey(lease, router_.map().RangeOf(shard));
  }
  std::string cluster_id() const { return cluster_.self().cluster_id; }
  Instant Now() const { return router_.executor().Now(); }
  Router& router() const { return router_; }

 private:
  Future<std::vector<WriteOutcome>> Send(std::optional<ShardId> shard, WriteKeys request, Instant deadline) const;

  Cluster& cluster_;
  Router& router_;
  mutable RecentCache<uint64_t, SeenLease> seen_;
};

absl::Status LeaseEnded(uint64_t lease);

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_TABLE_H_
