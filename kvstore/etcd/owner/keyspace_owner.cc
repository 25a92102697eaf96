#include "kvstore/etcd/owner/keyspace_owner.h"

#include <vector>

#include "kvstore/etcd/owner/local_replica.h"
#include "kvstore/keyspace/limits.h"
#include "support/invariants.h"

namespace troupe::etcd {
namespace {

constexpr Duration kEvaluationTime = absl::Milliseconds(20);

absl::StatusOr<BatchResult> EvaluateFrom(StateStore::ReadFrom from, const BatchPlan& plan, BatchEnv& env,
                                         Executor& executor) {
  env.source.from = from;
  env.has_time = [&executor, end = executor.Now() + kEvaluationTime] { return executor.Now() < end; };
  return EvaluateBatch(plan, env);
}

}  // namespace

void KeyspaceOwner::Handle(Batch<OwnerRequest>& requests, Context& context) {
  for (auto& [request, reply] : requests) core_.Add(std::move(request), std::move(reply));
  Advance(context);
}

void KeyspaceOwner::Handle(ResignKeyspace, Context& context) {
  core_.Resign();
  Advance(context);
}

void KeyspaceOwner::Handle(ShardClockJumped, Context& context) {
  core_.OnClockJumped(context.Now());
  Advance(context);
}

void KeyspaceOwner::Handle(MaintainKeyspace, Context& context) {
  timer_due_ = Instant::Never();
  Advance(context);
}

void KeyspaceOwner::Advance(Context& context) {
  const Instant now = context.Now();
  if (std::shared_ptr<const BatchPlan> plan = core_.Begin(now)) {
    plan->kind == BatchPlan::Kind::kFence ? Confirm(std::move(plan), context) : Evaluate(std::move(plan), context);
  } else if (core_.finished()) {
    assignment_.on_finished();
    context.Stop();
  } else if (const Instant due = core_.NextDue(); due < timer_due_) {
    if (timer_.has_value()) context.Cancel(*timer_);
    timer_ = context.After(due - now, MaintainKeyspace{});
    timer_due_ = due;
  }
  if (Invariants::enabled()) core_.CheckInvariants();
}

void KeyspaceOwner::Confirm(std::shared_ptr<const BatchPlan> plan, Context& context) {
  const absl::StatusOr<Address<Replica>> replica = FindLocalReplica(assignment_.cluster, assignment_.shard);
  // Without the cluster's ID, the head would seem foreign.
  if (!replica.ok() || assignment_.cluster.self().cluster_id.empty()) {
    return Fail(NotOwner(), nullptr, context);
  }
  context.Then(replica->Ask(ConfirmRead{}, kMaxTimeout),
               [this, context, plan = std::move(plan)](absl::StatusOr<ConfirmedState> confirmed) mutable {
                 if (!confirmed.ok() || confirmed->term != assignment_.term) return Fail(NotOwner(), nullptr, context);
                 confirmed_ = *std::move(confirmed);
                 Evaluate(std::move(plan), context);
               });
}

void KeyspaceOwner::Evaluate(std::shared_ptr<const BatchPlan> plan, Context& context) {
  Executor& executor = context.system().executor();
  BatchEnv env{.source = assignment_.source,
               .cluster_id = assignment_.cluster.self().cluster_id,
               .clock = confirmed_.running_clock->Now(context.Now()),
               .seed = random_.Next(),
               .number_floor = assignment_.router.routes().shared_map()->number_floor};
  env.source.state = confirmed_.state;
  if (const auto volumes = assignment_.space->volumes()) env.source.limits.reserve_bytes = volumes->usable_reserve;
  if (plan->kind == BatchPlan::Kind::kRequests) {
    absl::StatusOr<BatchResult> result = EvaluateFrom(StateStore::ReadFrom::kMemory, *plan, env, executor);
    if (result.ok()) return Commit(*std::move(result), context);
  }
  context.RunBlocking([plan = std::move(plan), env = std::move(env),
                       &executor]() mutable { return EvaluateFrom(StateStore::ReadFrom::kDisk, *plan, env, executor); },
                      [this, context](absl::StatusOr<BatchResult> result) mutable {
                        ReportIfDamaged(assignment_.cluster, assignment_.shard, confirmed_.state, result.status());
                        result.ok() ? Commit(*std::move(result), context) : Fail(result.status(), nullptr, context);
                      });
}

void KeyspaceOwner::Commit(BatchResult result, Context& context) {
  // The replica may lead again, and this commit would then disturb the next owner.
  if (core_.resigned()) return Fail(NotOwner(), nullptr, context);
  if (!result.writes.changed) return CheckHead(std::move(result), context);
  auto written =
      assignment_.router.WriteLocally(assignment_.shard, TakeCommit(assignment_.source.keyspace, result), kMaxTimeout);
  context.Then(std::move(written), [this, context, result = std::move(result)](
                                       const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
    if (!outcomes.ok()) return Fail(outcomes.status(), &result, context);
    if (!outcomes->front().condition_held) return Fail(NotOwner(), &result, context);
    Succeed(std::move(result), outcomes->front().version, context);
  });
}

void KeyspaceOwner::CheckHead(BatchResult result, Context& context) {
  ReadKey read{.key = RowKeys(assignment_.source.keyspace).Head(), .max_value_bytes = 0, .kind = SystemKind::kEtcd};
  context.Then(assignment_.router.Read(std::move(read), kDefaultTimeout),
               [this, context, result = std::move(result)](const absl::StatusOr<KeyReading>& head) mutable {
                 if (!head.ok()) return Fail(head.status(), nullptr, context);
                 const uint64_t version = head->record.has_value() ? head->record->version : 0;
                 if (version != result.head_version) return Fail(NotOwner(), nullptr, context);
                 Succeed(std::move(result), version, context);
               });
}

void KeyspaceOwner::Succeed(BatchResult result, uint64_t head_version, Context& context) {
  core_.Succeed(std::move(result), head_version, context.Now());
  Advance(context);
}

void KeyspaceOwner::Fail(const absl::Status& error, const BatchResult* attempted, Context& context) {
  core_.Fail(error, attempted, context.Now());
  Advance(context);
}

}  // namespace troupe::etcd
