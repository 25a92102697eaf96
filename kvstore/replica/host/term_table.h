// The Raft term of each replica of a node, and the commit index of each leader. Replicas on other nodes read them to
// confirm their reads (read_rounds.h).
#ifndef TROUPE_KVSTORE_REPLICA_HOST_TERM_TABLE_H_
#define TROUPE_KVSTORE_REPLICA_HOST_TERM_TABLE_H_

#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "actor/base/mutex.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/raft/types.h"

namespace troupe {

struct ReplicaTerm {
  raft::ReplicaId replica;
  raft::Term term;

  bool operator==(const ReplicaTerm&) const = default;
};
using ReplicaTerms = absl::btree_map<ShardId, ReplicaTerm>;
using CommitIndexes = absl::btree_map<ShardId, raft::LogIndex>;

struct TermRequest {
  uint64_t number = 0;
  uint64_t known_version = 0;  // that of the sender's table; 0 if it has none
  bool wants_commits = false;
};
struct TermResponse {
  uint64_t number = 0;  // the request's
  uint64_t version = 0;
  std::optional<ReplicaTerms> terms = std::nullopt;  // left out if the request named this version
  CommitIndexes commits = {};  // if the request wants them; they change too often to be part of the version
};

// Where a counter begins in a run of a node, so that two runs use different values. `seed` is random.
uint64_t FirstNumberOfRun(uint64_t seed);

//   Threads: any.
class TermTable {
 public:
  explicit TermTable(uint64_t seed = 0) : version_(FirstNumberOfRun(seed)) {}

  // A replica must replace or remove its entry before it sends or stores anything of a higher term.
  void Set(ShardId shard, const std::optional<ReplicaTerm>& entry);
  // For a leader that has an entry, and has committed in its term. It must call this before it applies up to the index,
  // or tells a follower of it. Set removes the index.
  void SetCommit(ShardId shard, raft::LogIndex commit);
  TermResponse Respond(const TermRequest& request);

 private:
  Mutex mutex_;
  ReplicaTerms terms_ TROUPE_GUARDED_BY(mutex_);
  CommitIndexes commits_ TROUPE_GUARDED_BY(mutex_);
  uint64_t version_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_TERM_TABLE_H_
