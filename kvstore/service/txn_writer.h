// Commits transactions, atomic batches across slots, and keys with a lease.
#ifndef TROUPE_KVSTORE_SERVICE_TXN_WRITER_H_
#define TROUPE_KVSTORE_SERVICE_TXN_WRITER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cluster/operators/done.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/cross_shard.h"
#include "kvstore/service/lease_guards.h"
#include "kvstore/service/router.h"

namespace troupe {

// kInvalidArgument unless a key may be written with both. Either may be 0.
absl::Status CheckLeaseAndTtl(uint64_t lease, uint64_t ttl_ms);

bool HasOneTag(const WriteKeys& request);

// Thread-safe. The router and the guards must outlive the calls.
class TxnWriter {
 public:
  explicit TxnWriter(Router& router) : router_(router) {}

  // Must be called before any write names a lease.
  void UseLeases(LeaseGuards& guards) { guards_ = &guards; }
  LeaseGuards& lease_guards() const { return *guards_; }
  // Must be called before any request.
  void UseCrossShardCalls(CrossShardCalls& calls) { cross_shard_ = &calls; }
  CrossShardCalls& cross_shard() const { return *cross_shard_; }

  // Adds a guard for each lease and shard that the writes name. There is an outcome for each write, and a refusal is an
  // error.
  void Write(WriteKeys request, Duration timeout, Done<std::vector<WriteOutcome>> done);

 private:
  // One pass (replan.h). It sends the request again if a guard was outdated.
  Future<std::vector<WriteOutcome>> CommitWithCurrentGuards(const std::shared_ptr<const WriteKeys>& request,
                                                            const ShardMap& map, Duration timeout);
  // Guards and keys are placed by the same map, so that each key is in the shard of its guard.
  Future<std::vector<WriteOutcome>> GuardAndCommit(WriteKeys request, const ShardMap& map, Duration timeout);
  // The request has its guards.
  Future<std::vector<WriteOutcome>> Commit(WriteKeys request, const ShardMap& map, Duration timeout);

  Router& router_;
  LeaseGuards* guards_ = nullptr;
  CrossShardCalls* cross_shard_ = nullptr;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_TXN_WRITER_H_
