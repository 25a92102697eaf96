// Creates, configures, loads, opens, replaces and deletes a keyspace, as part of one batch.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_LIFECYCLE_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_LIFECYCLE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "actor/base/random.h"
#include "kvstore/etcd/model/evaluator.h"
#include "kvstore/etcd/owner/owner_batch.h"

namespace troupe::etcd {

class KeyspaceLifecycle {
 public:
  KeyspaceLifecycle(const BatchEnv& env, Evaluator& evaluator, RowBatch& writes, Random& random)
      : env_(env), evaluator_(evaluator), writes_(writes), head_(writes.head), random_(random) {}

  // Gives a missing keyspace the head that it will have if this batch changes anything.
  void PrepareHead();
  absl::Status Change(const EtcdAdminChange& change, bool exists);
  // Whether Change made only a step, and must be repeated in the next batch.
  bool unfinished() const { return unfinished_; }
  // Begins a new incarnation, after a restore, an import or a recovery.
  absl::Status Open(int64_t above_revision);
  // Once only the head remains: ends the deletion, or lets the replacement be loaded.
  void FinishErasing();

 private:
  absl::Status Configure(const EtcdAdminChange& change);
  absl::Status Replace(const EtcdAdminChange& change);
  void Close(EtcdHead::Closed reason);
  absl::Status Load(const EtcdAdminChange& change);
  absl::Status FinishLoading(const EtcdAdminChange& change);
  uint64_t NewId() { return 1 + random_.Below(UINT64_MAX); }

  const BatchEnv& env_;
  Evaluator& evaluator_;
  RowBatch& writes_;
  EtcdHead& head_;
  Random& random_;
  bool unfinished_ = false;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_LIFECYCLE_H_
