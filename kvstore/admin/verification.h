// Compares the copies of a shard.
#ifndef TROUPE_KVSTORE_ADMIN_VERIFICATION_H_
#define TROUPE_KVSTORE_ADMIN_VERIFICATION_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/router.h"

namespace troupe {

struct VerifiedCopy {
  std::string node;
  absl::Status status;               // why there is nothing to compare
  std::vector<int> differs_in = {};  // the buckets in which this copy is not like most others
};
struct VerifiedShard {
  std::vector<VerifiedCopy> copies;
  ContentHash total;   // the sums over all buckets; its hash means nothing
  uint64_t place = 0;  // that of the mark in the log
};

// Marks a place in the shard's log, unless one is given, and compares the hashes that all copies take there.
// Replicas that are joining or leaving are left out. A shard that splits meanwhile gives SplitError.
Future<VerifiedShard> VerifyShard(Cluster& cluster, Router& router, ShardId shard, uint64_t place, Duration timeout);

// Finds out who differs. Where no majority of copies agrees, all differ.
void CompareCopies(const std::vector<CopyContent>& contents, std::vector<std::vector<int>>& differs_in);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_VERIFICATION_H_
