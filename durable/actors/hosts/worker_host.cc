#include "durable/actors/hosts/worker_host.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/turn_spans.h"
#include "durable/actors/hosts/worker_registry.h"
#include "durable/actors/json_messages.h"
#include "support/invariants.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxStateErrorBytes = 500;
constexpr size_t kMaxUnreadByWorker = 16 << 20;
// With one more invocation or turn, a response or a batch's results stay below 4 MiB.
constexpr size_t kFullWorkerMessageBytes = 1 << 20;
constexpr Duration kWorkerTickInterval = absl::Seconds(1);
// A worker is reported as stalled after this time without a usable place.
constexpr Duration kWorkerStallTime = absl::Seconds(30);

absl::Status NotHostedError(const std::string& actor) {
  return Undelivered(CallError::HOST_UNAVAILABLE, "the worker that hosted " + actor + " has left");
}

// A worker of release 0.3 runs all turns before it reports any. It gets as many as take half a second.
int NextInvocationSize(int turns, Duration took) {
  constexpr int64_t kLargest = 64;
  const int64_t fit = turns * absl::Milliseconds(500) / std::max(took, absl::Milliseconds(1));
  return static_cast<int>(std::clamp<int64_t>(fit, 1, std::min<int64_t>(4L * turns, kLargest)));
}

}  // namespace

WorkerHost::Type::Type(WorkerType declaration, const WorkerEnv& env)
    : declared(std::move(declaration)),
      rules(TurnRulesOf(declared)),
      stats(env.stats->Of(declared.name())),
      instances(*env.memory, &stats.active_bytes) {}

void WorkerHost::Handle(WorkerRequest message, Context& context) {
  actor::v1::HostRequest& request = message.request;
  abandoned_.UpdateLeftover(context.self().id().value, request);
  if (types_.empty()) return Open(std::move(*request.mutable_open()), context);
  if (request.has_open()) return End(absl::InvalidArgumentError("a worker declares its types only once"), context);
  draining_ |= request.drain();
  if (request.drain() || request.has_leftover()) UpdateCapacity();
  for (actor::v1::InvocationResult& result : *request.mutable_results()) Complete(std::move(result), context);
  if (Invariants::enabled()) CheckInvariants();
  if (draining_ && running_.empty()) End(absl::OkStatus(), context);
}

void WorkerHost::Open(actor::v1::HostRequest::Open open, Context& context) {
  if (const absl::Status valid = CheckDeclarations(open, *env_.services); !valid.ok()) return End(valid, context);
  self_ = context.self();
  client_ = open.client();
  connected_ms_ = absl::ToUnixMillis(context.system().executor().WallTime());
  concurrency_ = open.concurrency();
  last_usable_ = context.Now();
  UpdateCapacity();
  for (const WorkerType& type : open.types()) types_.try_emplace(type.name(), type, env_);
  context.Then(env_.registry.Ask(AttachWorker{context.self(), std::move(open), connected_ms_}),
               [this, context](const absl::Status& attached) mutable {
                 if (!attached.ok()) return End(attached, context);
                 opened_ = true;
                 UpdateCapacity();  // it is in the table by now
                 Flush();
                 context.Every(kWorkerTickInterval, WorkerTick{});
               });
}

void WorkerHost::UpdateCapacity() {
  const size_t usable = concurrency_ - std::min(concurrency_, abandoned_.size());
  const size_t capacity = concurrency_ == 0 ? kMaxInvocations : usable;
  if (self_) env_.batches->SetWorker(self_, behind_ ? 0 : capacity, draining_);
}

void WorkerHost::UpdateStall(Instant now) {
  if (concurrency_ == 0 || abandoned_.size() < concurrency_) last_usable_ = now;
  env_.workers->SetStalled(self_.id(), now - last_usable_ >= kWorkerStallTime);
}

absl::Status WorkerHost::LostError(const std::string& actor, const char* what, bool repeatable) const {
  const std::string name = client_.empty() ? "" : QuotedExcerpt(client_) + " ";
  return InterruptedError(repeatable, absl::StrCat("the worker ", name, "that hosts ", actor, " ", what));
}

void WorkerHost::Handle(HostedBatch hosted, Context& context) {
  BatchProgress& progress = *hosted.progress;
  pb::TurnBatch& batch = progress.batch();
  const std::string& actor = batch.actor();
  const auto found = types_.find(TypeOfActor(actor));
  if (found == types_.end()) return progress.Refuse(NotHostedError(actor));
  if (draining_ && PriorityOf(batch) <= kAskPriority) return (void)progress.Withdraw();
  if (running_.size() >= kMaxInvocations || sink_->unread_bytes() > kMaxUnreadByWorker ||
      outgoing_bytes_ >= kFullWorkerMessageBytes) {
    behind_ = true;
    UpdateCapacity();
    return progress.Fail(
        Undelivered(CallError::OVERLOADED, "the worker that hosts " + actor + " is behind: retry later"));
  }
  Type& type = found->second;
  if (!progress.Begin(type.rules, context.Now())) return;
  if (const absl::Status capable = CheckCapable(type.declared, batch); !capable.ok()) return progress.Refuse(capable);
  // Only a turn shows whether the worker can decode the state, so a new worker is assumed to.
  if (batch.suspended_ms() >= connected_ms_ && batch.suspended_ms() != 0) {
    return progress.Refuse(SuspendedError(actor, "the worker could not decode its state"));
  }
  Instance* const instance = Activate(type, progress, context.Now());
  pb::TurnResults last;
  last.set_needs_load(instance == nullptr);
  if (instance == nullptr || batch.turns().empty()) return progress.Finish(last);
  if (const auto method = SelectMethod(type.declared, actor, batch.turns(0)); !method.ok()) {
    StartTurnSpan(*env_.tracer, actor, *batch.mutable_turns(0)).End(method.status());
    progress.Add(FailedTurn(method.status()), context.Now());
    return progress.Finish();
  }
  Invoke(type, *instance, std::move(hosted), context);
  if (Invariants::enabled()) CheckInvariants();
}

WorkerHost::Instance* WorkerHost::Activate(Type& type, BatchProgress& progress, Instant now) {
  pb::TurnBatch& batch = progress.batch();
  const std::string& actor = batch.actor();
  Instance* found = type.instances.Find(actor);
  // An owner sends a busy instance another batch only after giving up on the first.
  if (found != nullptr && (!progress.Follows(found->owner, found->state_number) || found->invocation != 0)) {
    Passivate(type, actor,
              found->owner != batch.owner() || found->invocation == 0 ? PassivationReason::kMoved
                                                                      : PassivationReason::kFailed);
    found = nullptr;
  }
  if (batch.durable() && !batch.has_load() && found == nullptr) return nullptr;
  if (env_.batches->abandoned_runs().Blocks(progress.worker(), batch)) return nullptr;
  if (found == nullptr) {
    ++type.stats.activations;
    ++type.stats.active;
    found = &type.instances.Use(actor, 0, now);
    *found = {.id = ++last_id_, .owner = batch.owner()};
  }
  found->state_number = batch.state_after();
  if (batch.has_load()) found->state = std::move(*batch.mutable_load()->mutable_state());
  return &type.instances.Use(actor, found->state.protobuf().size(), now);
}

void WorkerHost::Invoke(Type& type, Instance& instance, HostedBatch hosted, Context& context) {
  BatchProgress& progress = *hosted.progress;
  pb::TurnBatch& batch = progress.batch();
  actor::v1::Invocation& invocation = *outgoing_.add_invocations();
  invocation.set_id(instance.invocation = ++last_id_);
  invocation.set_actor(batch.actor());
  invocation.set_instance(instance.id);
  invocation.set_state_json(instance.state.protobuf());
  invocation.set_schema_version(instance.state.version());
  invocation.set_version(batch.version());
  invocation.set_time_ms(batch.time_ms());
  std::map<int, TraceSpan> spans;
  // An invalid or blocked turn and those after it come again in the next batch.
  for (pb::TurnBatch::Turn& turn : *batch.mutable_turns()) {
    if (concurrency_ == 0 && invocation.turns_size() == instance.max_turns) break;
    if (!SelectMethod(type.declared, batch.actor(), turn).ok()) break;
    const int position = invocation.turns_size();
    if (position > 0 && env_.batches->abandoned_runs().Blocks(progress.worker(), batch, position)) break;
    if (TraceSpan span = StartTurnSpan(*env_.tracer, batch.actor(), turn)) {
      spans.emplace(position, std::move(span));
    }
    *invocation.add_turns() = InvocationTurnOf(batch.actor(), turn);
  }
  // An SDK starts an invocation on a lent place only if that has callers.
  auto& callers = *invocation.mutable_turns(0)->mutable_callers();
  if (callers.empty()) callers = batch.callers();
  // If a nested ask has overtaken the batch since that got its place, the two have swapped places. Without callers, the
  // worker would queue the batch behind handlers that may ask its actor, which is a deadlock.
  const bool overtaken = concurrency_ != 0 && running_.size() + abandoned_.size() >= concurrency_;
  if (overtaken && callers.empty()) *callers.Add() = batch.actor();
  batch.mutable_turns()->DeleteSubrange(invocation.turns_size(), batch.turns_size() - invocation.turns_size());
  progress.SetStartedTurns(invocation.turns_size());
  progress.SetTurnKnown(concurrency_ != 0 && invocation.turns_size() == 1);
  running_.emplace(invocation.id(), Running{&type, std::move(hosted), context.Now(), std::move(spans)});
  outgoing_bytes_ += invocation.ByteSizeLong();
  FlushSoon(context);
}

void WorkerHost::Complete(actor::v1::InvocationResult result, Context& context) {
  const auto entry = running_.find(result.id());
  if (entry == running_.end()) {
    if (abandoned_.OnResult(result)) UpdateCapacity();
    return;
  }
  Running& running = entry->second;
  Type& type = *running.type;
  const std::string actor = running.hosted.progress->batch().actor();
  // An invocation ends with its instance, so that is there.
  Instance& instance = *type.instances.Find(actor);
  const Instant now = context.Now();
  const int reported = running.collected + result.turns_size();
  if (result.more()) running.current = reported;
  const bool wants_more = Collect(running, result, instance, now);
  if (result.more() && wants_more) return running.hosted.progress->SetTurnKnown(true);
  running.hosted.progress->Finish();
  const bool abandoned = running.hosted.progress->stopped() || running.collected < reported;
  const bool requested = running.passivates;
  if (!result.more()) {
    type.stats.turn_nanos.Record(static_cast<uint64_t>(now.nanos() - running.began.nanos()));
    instance.max_turns = NextInvocationSize(std::max(running.collected, 1), now - running.began);
    instance.invocation = 0;
    running_.erase(entry);
  }
  if (const bool failed = result.more() || abandoned; failed || requested) {
    Passivate(type, actor, failed ? PassivationReason::kFailed : PassivationReason::kRequested);
    return FlushSoon(context);
  }
  type.instances.Use(actor, instance.state.protobuf().size(), now);
  Evict(type, context);
}

bool WorkerHost::Collect(Running& running, actor::v1::InvocationResult& result, Instance& instance, Instant now) const {
  Type& type = *running.type;
  const pb::TurnBatch& batch = running.hosted.progress->batch();
  BatchProgress& progress = *running.hosted.progress;
  if (running.collected == 0 && !result.state_error().empty()) {
    progress.Refuse(SuspendedError(batch.actor(), Quoted(result.state_error(), kMaxStateErrorBytes)));
    return false;
  }
  if (running.collected == 0 && result.turns().empty() && !result.more()) {
    progress.Fail(LostError(batch.actor(), "has run no turn"));
    return false;
  }
  for (actor::v1::InvocationResult::Turn& reported : *result.mutable_turns()) {
    if (running.collected == batch.turns_size() || running.collected_bytes >= kFullWorkerMessageBytes) return false;
    const int i = running.collected++;
    const bool is_last = &reported == &*result.turns().rbegin() && !result.more();
    const bool seeks_worker = reported.undecodable() && reported.code() != 0 && batch.movable() && is_last;
    const bool passivates = reported.passivate() || reported.deletes_actor();
    absl::StatusOr<pb::TurnResult> checked = TurnResultOf(type.declared, batch, i, std::move(reported), *env_.services);
    pb::TurnResult turn = checked.ok() ? *std::move(checked) : RejectedTurn(checked.status());
    const auto span = running.spans.find(i);
    EndTurnSpan(span == running.spans.end() ? TraceSpan() : span->second, batch.turns(i), turn);
    if (seeks_worker && i == 0) {
      instance.state_number = batch.state_before();
      running.passivates = !instance.has_run;
      progress.Refuse(ResultOfOutcome(turn.outcome()).status(), /*undecodable=*/true);
    }
    if (seeks_worker) return false;
    instance.has_run = true;
    running.collected_bytes += turn.ByteSizeLong();
    if (turn.deletes_state() || turn.has_state()) instance.state = turn.state();
    const bool failed = turn.outcome().has_failure();
    const bool throttled = !turn.booking().empty();
    if (!progress.Add(std::move(turn), now)) return false;
    ++type.stats.turns;
    if (failed && !throttled) ++type.stats.failed_turns;
    if (!failed && passivates) running.passivates = true;
    // The worker's later turns may have seen the state of one that was denied or rejected, and the next message of an
    // inbox must wait for this one. Only a durable turn may run again.
    if (failed && batch.durable()) return false;
  }
  return true;
}

absl::StatusOr<pb::HostReport> WorkerHost::Handle(const pb::HostQuery& query, Context&) {
  const auto found = types_.find(TypeOfActor(query.actor()));
  if (found == types_.end()) return NotHostedError(query.actor());
  Type& type = found->second;
  pb::HostReport report;
  report.set_node(env_.node);
  report.set_inbox_capacity(type.declared.inbox_capacity());
  report.set_active(type.instances.Find(query.actor()) != nullptr);
  for (const pb::HostQuery::Payload& payload : query.render()) {
    report.add_json(payload.type() == kJsonStateType && IsUtf8(payload.protobuf()) ? payload.protobuf() : "");
  }
  if (!query.has_check()) {
    *report.mutable_messages() = DescribePublicMethods(type.declared);
    return report;
  }
  pb::TurnBatch::Turn turn;
  *turn.mutable_call() = query.check();
  if (query.from_actor()) turn.set_sender(query.actor());  // any sender allows internal methods
  if (const auto method = SelectMethod(type.declared, query.actor(), turn); !method.ok()) return method.status();
  if (absl::Status valid = CheckJsonPayload(query.check()); !valid.ok()) return valid;
  return report;
}

void WorkerHost::Handle(const pb::DropInstance& drop, Context& context) {
  const auto found = types_.find(TypeOfActor(drop.actor()));
  if (found == types_.end()) return;
  Passivate(found->second, drop.actor(), drop.has_worker() ? PassivationReason::kMoved : PassivationReason::kRequested);
  FlushSoon(context);
}

void WorkerHost::Handle(WorkerTick, Context& context) {
  for (auto next = running_.begin(); next != running_.end();) {
    Running& running = (next++)->second;
    if (!running.hosted.progress->stopped()) continue;
    ++running.type->stats.failed_turns;
    Passivate(*running.type, std::string(running.hosted.progress->batch().actor()), PassivationReason::kFailed);
  }
  if (sink_->unread_bytes() <= kMaxUnreadByWorker && std::exchange(behind_, false)) UpdateCapacity();
  for (auto& [name, type] : types_) Evict(type, context);
  UpdateStall(context.Now());
  Flush();
  if (draining_ && running_.empty()) End(absl::OkStatus(), context);
}

void WorkerHost::Evict(Type& type, Context& context) {
  for (auto next = type.instances.items().begin(); next != type.instances.items().end();) {
    const auto& item = *next++;
    const bool idle = context.Now() - item.used >= type.rules->idle_timeout;
    if (!idle && !type.instances.over_budget()) break;
    if (item.value.invocation != 0) continue;
    Passivate(type, item.name, idle ? PassivationReason::kIdle : PassivationReason::kMemory);
    FlushSoon(context);
  }
}

void WorkerHost::Passivate(Type& type, const std::string& actor, PassivationReason reason) {
  const std::optional<Instance> instance = type.instances.Take(actor);
  if (!instance.has_value()) return;
  if (const auto running = running_.extract(instance->invocation)) {
    BatchProgress& progress = *running.mapped().hosted.progress;
    if (concurrency_ != 0 && self_)
      abandoned_.Add(progress.worker(), running.key(), progress.batch(), running.mapped().current);
    progress.Abandon("has replaced its instance");
    UpdateCapacity();
    // A worker looks at `passivated` first, so it must have had the instance's last invocation.
    Flush();
  }
  outgoing_.add_passivated(instance->id);
  outgoing_bytes_ += sizeof(uint64_t);
  CountPassivation(type.stats, reason);
}

void WorkerHost::FlushSoon(Context& context) {
  if (outgoing_bytes_ >= kFullWorkerMessageBytes) return Flush();
  // It queues behind the batches that are waiting. If the mailbox is full, the next tick flushes.
  if (!std::exchange(flushing_, true)) context.self().Tell(FlushToWorker{});
}

void WorkerHost::Flush() {
  flushing_ = false;
  if (!opened_) return;
  if (const std::string news = features_.Update(*env_.services); !news.empty()) sink_->Send(news);
  if (std::exchange(outgoing_bytes_, 0) != 0) sink_->Send(std::exchange(outgoing_, {}).SerializeAsString());
}

void WorkerHost::End(const absl::Status& status, Context& context) {
  sink_->Finish(status);
  context.Stop();
}

void WorkerHost::CheckInvariants() {
  for (const auto& [id, running] : running_) {
    const Instance* const instance = running.type->instances.Find(running.hosted.progress->batch().actor());
    CHECK(instance != nullptr && instance->invocation == id) << "an actor has one invocation, in its current instance";
    CHECK(!abandoned_.contains(id)) << "an invocation takes one place";
  }
}

void WorkerHost::Stopping(Context& context) {
  env_.registry.Tell(DetachWorker{context.self().id()});
  sink_->Finish(absl::UnavailableError("this node is stopping: connect to another"));
  if (self_) env_.batches->SetWorker(std::exchange(self_, {}), std::nullopt, /*draining=*/true);
  const bool planned = draining_ || env_.batches->stopping();
  for (auto& [id, running] : running_) {
    const pb::TurnBatch& batch = running.hosted.progress->batch();
    running.hosted.progress->Fail(LostError(batch.actor(), "has disconnected", planned && batch.durable()));
  }
  opened_ = false;
  for (auto& [name, type] : types_) {
    while (!type.instances.items().empty()) {
      Passivate(type, type.instances.items().front().name, PassivationReason::kMoved);
    }
  }
}

}  // namespace troupe::durable
