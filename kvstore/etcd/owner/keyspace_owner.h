// The actor that drives an OwnerCore: it evaluates each batch, and commits or checks it.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_OWNER_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_OWNER_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "actor/actor.h"
#include "actor/base/random.h"
#include "kvstore/etcd/owner/owner_core.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/service/router.h"
#include "kvstore/storage/space_account.h"

namespace troupe::etcd {

struct KeyspaceAssignment {
  Cluster& cluster;
  Router& router;
  ShardId shard = 0;
  raft::Term term;
  RowSource source;  // without its state
  std::shared_ptr<const SpaceAccount> space = std::make_shared<SpaceAccount>();
  Duration purge_delay;
  uint64_t seed = 0;
  std::function<void()> on_finished;
};

struct ResignKeyspace {
  static constexpr bool kControl = true;
};
struct ShardClockJumped {
  static constexpr bool kControl = true;
};
struct MaintainKeyspace {};

class KeyspaceOwner : public Actor<KeyspaceOwner> {
 public:
  static constexpr size_t kMaxBatch = 256;

  explicit KeyspaceOwner(KeyspaceAssignment assignment) : assignment_(std::move(assignment)) {}

  void Started(Context& context) { Advance(context); }
  void Handle(Batch<OwnerRequest>& requests, Context& context);
  void Handle(ResignKeyspace, Context& context);
  void Handle(ShardClockJumped, Context& context);
  void Handle(MaintainKeyspace, Context& context);

 private:
  void Advance(Context& context);
  // The steps of a batch, in order. Only a fence needs the first.
  void Confirm(std::shared_ptr<const BatchPlan> plan, Context& context);
  void Evaluate(std::shared_ptr<const BatchPlan> plan, Context& context);
  void Commit(BatchResult result, Context& context);
  void CheckHead(BatchResult result, Context& context);
  void Succeed(BatchResult result, uint64_t head_version, Context& context);
  void Fail(const absl::Status& error, const BatchResult* attempted, Context& context);

  const KeyspaceAssignment assignment_;
  OwnerCore core_{assignment_.term.value(), assignment_.purge_delay};
  Random random_{assignment_.seed};
  ConfirmedState confirmed_;
  std::optional<TimerId> timer_;
  Instant timer_due_ = Instant::Never();
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_OWNER_H_
