// The owner's part of GetActorStatus. It loads no actor, so it also works at the limit of busy actors.
#include <optional>
#include <string>
#include <utility>

#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

constexpr Duration kWaiterSweepInterval = absl::Seconds(1);
// After a change of leader all waiters arrive at once, and must not fill the shard's queue of reads.
constexpr size_t kMaxWaiterReads = 128;

}  // namespace

actor::v1::Reply ShardOwner::ReportActivity(const std::string& name, Context& context) const {
  pb::ActorActivity activity;
  activity.set_wall_ms(TimeOf(context).wall_ms);
  if (const auto busy = table_.busy().find(name); busy != table_.busy().end()) {
    const Activation& activation = busy->second->activation;
    activity.set_has_calls(activation.has_calls());
    activity.set_running(activation.running());
    if (activation.has_turns_at_host() && !activation.running()) activity.set_sent_to(busy->second->target.node);
  }
  actor::v1::Reply reply;
  reply.set_protobuf(activity.SerializeAsString());
  return reply;
}

// An actor commits only while it is busy, and Advance then checks its waiters. So all that needs a check here is
// whether it has committed since the caller read its head.
void ShardOwner::AwaitStatusChange(const pb::OwnerCall& call, Reply<actor::v1::Reply> reply, Context& context) {
  const std::string& name = call.call().actor();
  const bool awaits_commit = call.kind() != pb::OwnerCall::AWAIT_IDLE;
  const bool is_first = waiters_.Add(name, call.kind(), call.number(), std::move(reply));
  if (!sweeps_waiters_) SweepWaiters(context);
  if (!is_first) return;
  if (const auto busy = table_.busy().find(name); busy != table_.busy().end()) {
    return waiters_.Check(busy->second->activation, TimeOf(context));
  }
  const bool calls_have_ended = !awaits_commit && call.number() == 0;
  if (calls_have_ended || waiter_reads_ >= kMaxWaiterReads * scale_.requests) return waiters_.Release(name);
  ++waiter_reads_;
  ReadKey read{.key = ActorKeys(name).Head(), .max_value_bytes = 0, .kind = SystemKind::kActor};
  context.Then(env_.router.Read(std::move(read), kDefaultTimeout),
               [this, name, version = call.number()](const absl::StatusOr<KeyReading>& head) {
                 --waiter_reads_;
                 if (!head.ok() || (head->record.has_value() ? head->record->version : 0) != version) {
                   waiters_.Release(name);
                 }
               });
}

void ShardOwner::SweepWaiters(Context& context) {
  waiters_.DropExpired();
  sweeps_waiters_ = !waiters_.empty();
  if (!sweeps_waiters_) return;
  context.After(kWaiterSweepInterval, OwnerTimer{[this, context]() mutable { SweepWaiters(context); }});
}

}  // namespace troupe::durable
