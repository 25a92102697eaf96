#include "durable/actors/owner/shard_owner.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/health/capacity.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/turn_spans.h"
#include "durable/actors/owner/tell_sender.h"
#include "durable/actors/owner/virtual_router.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"
#include "support/invariants.h"

namespace troupe::durable {
namespace {

// Beyond this, the owner takes no further calls.
constexpr size_t kMaxBusyActors = 16384;
// A feed's request is small, but its turn reads a page of the topic, and decodes it.
constexpr size_t kFeedTurnBytes = 2 * kMaxPageBytes;
constexpr Duration kCacheTickInterval = absl::Seconds(5);
constexpr Capacity kBusyActors{
    .what = "busy actors", .of = "shard", .remedy = "add workers or nodes, or call fewer actors at once"};

// What the callers of an actor get when its storage fails. Routers retry HOST_UNAVAILABLE.
absl::Status StorageFailure(const std::string& actor, const absl::Status& cause) {
  CallError::Reason reason = CallError::HOST_UNAVAILABLE;
  // On a full disk, the retries of reads and deletes succeed.
  if (absl::IsResourceExhausted(cause) && !IsDiskFull(cause)) reason = CallError::OVERLOADED;
  if (absl::IsDataLoss(cause)) reason = CallError::SUSPENDED;
  return Undelivered(reason, absl::StrCat("the shard of ", actor, " cannot serve it (", cause.message(), ")"));
}

// The node that has admitted a call may just have started, with a saved map from before a restore or an upgrade.
void RaiseExcerpt(const ClusterMap& map, pb::MapExcerpt& excerpt) {
  excerpt.set_version(std::max(excerpt.version(), map.version));
  excerpt.set_number_floor(std::max(excerpt.number_floor(), map.number_floor));
}

}  // namespace

ShardOwner::ShardOwner(const OwnerEnv* env, OwnerSettings settings, ShardId shard,
                       std::shared_ptr<const std::atomic<bool>> leads, std::shared_ptr<ShardCensus> census)
    : env_(*env),
      shard_(shard),
      scale_(env->router.ScaleOf(shard)),
      leads_(std::move(leads)),
      census_(std::move(census)),
      table_(env->new_token(), settings, env->stats, env->memory, env->backlog_memory) {}

ActorTime ShardOwner::TimeOf(Context& context) const {
  const auto elapsed_ms = static_cast<uint64_t>((context.Now().nanos() - shard_clock_read_.nanos()) / 1'000'000);
  return {absl::ToUnixMillis(env_.router.executor().WallTime()), shard_clock_ + elapsed_ms};
}

void ShardOwner::Handle(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply, Context& context) {
  if (!*leads_) return reply(NotOwnerError());
  table_.AdoptDirect(call.call().actor());
  if (call.kind() == pb::OwnerCall::ACTIVITY) return reply(ReportActivity(call.call().actor(), context));
  if (call.kind() == pb::OwnerCall::AWAIT_IDLE || call.kind() == pb::OwnerCall::AWAIT_COMMIT ||
      call.kind() == pb::OwnerCall::AWAIT_END) {
    return AwaitStatusChange(call, std::move(reply), context);
  }
  const bool cancels = call.kind() == pb::OwnerCall::DELETE && table_.busy().contains(call.call().actor());
  if (kBusyActors.IsFull(table_.at_work(), kMaxBusyActors * scale_.memory, shard_) && !cancels) {
    return reply(
        Undelivered(CallError::OVERLOADED, absl::StrCat("shard ", shard_, " has too many busy actors: retry later")));
  }
  if (call.has_map()) RaiseExcerpt(*env_.router.routes().shared_map(), *call.mutable_map());
  if (TryRunDirectly(call, reply, context)) return;
  const ActivationTable::Found found = table_.Use(call.call().actor(), call.durable());
  if (found.actor->activation.durable() != call.durable()) {
    return reply(Undelivered(CallError::HOST_UNAVAILABLE, "the nodes disagree on whether the actor is durable"));
  }
  const TraceSpan load =
      found.needs_load ? env_.router.tracer().Start(TraceContextOf(call.call()), "actor.load") : TraceSpan();
  if (!call.callers().empty()) {
    Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
    newly_asked_.insert(found.actor->name());
  }
  found.actor->activation.Add({std::move(call), std::move(reply)});
  found.needs_load ? Load(found.actor, SIZE_MAX, {}, load, context) : Advance(found.actor, context);
}

void ShardOwner::Poll(Context& context) {
  SearchCycles(context);
  const auto changed = [this](const auto& type) { return env_.hosts.VersionOf(type.first) != type.second; };
  if (std::erase_if(awaited_hosts_, changed) > 0) due_.Rescan();
  WakeDue(context);
  for (const std::string& name : congestion_.BeginChecks()) {
    pb::OwnerCall nothing;
    nothing.set_kind(pb::OwnerCall::DELIVER);
    nothing.mutable_call()->set_actor(name);
    context.Then(env_.calls.Route(std::move(nothing), kDefaultTimeout), [this, context, name](const CallResult& reply) {
      congestion_.OnChecked(name, /*drained=*/reply.ok() && reply->json() != name, context.Now());
    });
  }
  if (newly_asked_.empty() && awaited_hosts_.empty() && congestion_.empty()) return;
  Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
}

void ShardOwner::Advance(const ActorPtr& actor, Context& context) {
  const bool durable = actor->activation.durable();
  if (durable && !*leads_) return Abort(actor, NotOwnerError(), context);
  if (!actor->activation.loaded()) return;
  const ActorTime now = TimeOf(context);
  const HostsVersion hosts = HostsOf(*actor);
  const std::string_view type = TypeOfActor(actor->name());
  const OwnerSettings& settings = table_.settings();
  const Backlog* const backlog = durable ? &BacklogOf(type) : nullptr;
  const bool backlogged = durable && actor->stage != InboxStage::kAwaitsPlace && !backlog->open();
  ActorConditions conditions{shortage_, hosts, backlogged, !*leads_};
  conditions.number_floor = env_.router.routes().number_floor();
  conditions.short_of_memory = durable && backlog->short_of_memory();
  if (durable && env_.hosts.FindLocal(type) == nullptr) {
    conditions.workflow_keep_ms = env_.hosts.catalog().WorkflowKeepOf(type);
  }
  // One subject with a full inbox must not make a topic refuse appends. A feed pauses by its type's backlog instead.
  if (!congestion_.empty() && !IsReservedActorType(type)) {
    conditions.congested = congestion_.CongestedBy(actor->name(), context.Now());
  }
  Activation::Output output = actor->activation.Advance(now, conditions);
  if (Invariants::enabled()) actor->activation.CheckInvariants(now);
  SetStage(*actor, actor->activation.stage(now));
  if (durable) {
    // The wakes' share must hold nothing that waits for a host, or one slow type would delay the reminders of all.
    actor->waking = actor->waking && actor->activation.only_delivers();
    const bool reads_topic = type == kFeedActorType && actor->activation.has_turns_at_host();
    const size_t bytes = actor->activation.BacklogMemoryUsage() + (reads_topic ? kFeedTurnBytes : 0);
    table_.Charge(*actor, actor->waking ? table_.wakes() : backlog->share(), static_cast<int64_t>(bytes));
  }
  if (output.withdraws) env_.hosts.Withdraw(actor->target, actor->name(), table_.owner());
  if (output.drops_instance) env_.hosts.DropInstance(actor->name());
  const pb::ActorHead& head = actor->activation.record().head();
  const ShardCensus::Waiting waiting = ShardCensus::Waiting::Of(head, now.wall_ms, settings.queue_limit);
  if (waiting.any() || has_waiting_actors_) has_waiting_actors_ = census_->SetWaiting(actor->name(), waiting);
  if (output.turns.has_value()) RunTurns(actor, *std::move(output.turns), context);
  for (pb::TurnBatch& attempt : output.attempts) RunAttempt(actor, std::move(attempt), {}, {}, context);
  if (output.holds_commit) HoldCommit(actor, context);
  StartStorageIo(actor, output, context);
  for (pb::OwnerCall& delivery : output.deliveries) Deliver(actor, std::move(delivery), context);
  for (actor::v1::Call& tell : output.tells) {
    env_.tells.Send(actor->name(), std::move(tell), actor->activation.record().stats());
  }
  if (output.wake_ms != 0) Handle(DueChanged{{ActorKeys(actor->name()).Due(output.wake_ms)}}, context);
  waiters_.Check(actor->activation, now);
  if (actor->activation.idle(now)) {
    if (actor->activation.overdue(now) && actor->stage != InboxStage::kInBacklog)
      ArrangeWake(*actor, hosts, now, context);
    const bool has_timer = table_.has_cached();
    table_.Retire(actor, context.Now());
    if (!has_timer && table_.has_cached()) Later("cache", kCacheTickInterval, &ShardOwner::EvictCached, context);
    if (!*leads_ && table_.at_work() == 0) context.Stop();
  }
  if (durable) DrainBacklog(type, context);
}

HostsVersion ShardOwner::HostsOf(const OwnedActor& actor) const {
  if (!actor.activation.has_background_work()) return kSomeHosts;
  const std::string_view type = TypeOfActor(actor.name());
  if (!actor.activation.host_has_failed() && env_.hosts.FindLocal(type) != nullptr) return kSomeHosts;
  return env_.hosts.VersionOf(type);
}

void ShardOwner::Deliver(const ActorPtr& actor, pb::OwnerCall delivery, Context& context) {
  std::string target = delivery.call().actor();
  const double load = std::max(delivery.messages_size() / static_cast<double>(table_.settings().queue_limit),
                               static_cast<double>(delivery.ByteSizeLong()) / kMaxQueueBytes);
  SharedSpans spans = SharedSpans::ForDelivery(env_.router.tracer(), delivery);
  Await(actor, env_.calls.Route(std::move(delivery), kDefaultTimeout), context,
        [this, context, load, target = std::move(target), spans = std::move(spans)](Activation& activation,
                                                                                    const CallResult& result) mutable {
          spans.End(result.status());
          activation.OnDelivered(target, result.status());
          if (!result.ok() || result->json().empty()) return absl::OkStatus();
          congestion_.OnDelivered(activation.record().name(), result->json(), load, context.Now());
          Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
          return absl::OkStatus();
        });
}

void ShardOwner::Abort(const ActorPtr& actor, const absl::Status& cause, Context& context) {
  actor->aborted = true;
  SetStage(*actor, InboxStage::kNone);
  if (const uint64_t sequence = actor->activation.HarmlessStart(); sequence != 0) {
    env_.calls.Forgive(actor->name(), sequence, kTurnTimeout, [](const CallResult&) {});
  }
  if (*leads_ && actor->activation.has_turns_at_host())
    env_.hosts.Withdraw(actor->target, actor->name(), table_.owner());
  actor->activation.Abort(StorageFailure(actor->name(), cause), /*unknown=*/!actor->commit_refused);
  table_.Remove(*actor);
  // Its stored queues may be empty. It would then not be loaded again, and its sizes would count for good.
  if (actor->activation.loaded()) {
    census_->SetInboxBytes(actor->name(), 0);
    census_->SetFeedBytes(actor->name(), "", 0);
  }
  waiters_.Release(actor->name());  // its last commit may have succeeded
  if (actor->woken && *leads_) RetryWake(actor->name(), cause, context);
  DrainBacklog(TypeOfActor(actor->name()), context);
  if (!*leads_ && table_.at_work() == 0) context.Stop();
}

void ShardOwner::EvictCached(Context& context) {
  table_.Evict(context.Now());
  if (table_.has_cached()) Later("cache", kCacheTickInterval, &ShardOwner::EvictCached, context);
}

void ShardOwner::Handle(ResignShard, Context& context) {
  waiters_.ReleaseAll();
  table_.AdoptAllDirect();
  for (const auto& [name, actor] : ActivationTable::Busy(table_.busy())) Advance(actor, context);
  if (!*leads_ && table_.at_work() == 0) context.Stop();
}

void ShardOwner::Stopping(Context&) {
  if (has_run_turns_) env_.hosts.Release(table_.owner());
}

}  // namespace troupe::durable
