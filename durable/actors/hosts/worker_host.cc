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
#include "durable/workflows/run_machine.h"
#include "support/invariants.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxStateErrorBytes = 500;
constexpr size_t kMaxUnreadByWorker = 16 << 20;
// With one more invocation or turn, a response or a batch's results stay below 4 MiB.
constexpr size_t kFullWorkerMessageBytes = 1 << 20;
// A suspended function takes its worker's memory, and not the node's. Counting it here limits how many a worker has.
constexpr size_t kSuspendedFunctionBytes = 4 << 10;
constexpr Duration kWorkerTickInterval = absl::Seconds(1);
// A worker is reported as stalled after this time without a usable place.
constexpr Duration kWorkerStallTime = absl::Seconds(30);

// Batches and queries are sent only to a worker that has declared their type. But after an exception this actor
// restarts with no types, while it keeps its address and its mailbox.
absl::Status NotHostedError(const std::string& actor) {
  return Undelivered(CallError::HOST_UNAVAILABLE, "the worker that hosted " + actor + " has left");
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
  // This is the first request. If it has no `open`, it declares no types, which Open rejects.
  if (types_.empty()) return Open(std::move(*request.mutable_open()), context);
  if (request.has_open()) return End(absl::InvalidArgumentError("a worker declares its types only once"), context);
  if (request.drain()) draining_ = true;
  if (request.drain() || request.has_leftover()) UpdateCapacity();
  for (actor::v1::InvocationResult& result : *request.mutable_results()) Complete(std::move(result), context);
  if (Invariants::enabled()) CheckInvariants();
  if (draining_ && running_.empty()) End(absl::OkStatus(), context);
}

void WorkerHost::Open(actor::v1::HostRequest::Open open, Context& context) {
  if (const absl::Status valid = CheckDeclarations(open); !valid.ok()) return End(valid, context);
  AddReplayMethods(open);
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
                 // The worker is in the WorkerTable only now. This offers it the batches that are already waiting.
                 UpdateCapacity();
                 sink_->Send(OpenedResponse().SerializeAsString());
                 Flush();
                 context.Every(kWorkerTickInterval, WorkerTick{});
               });
}

void WorkerHost::UpdateCapacity() {
  const size_t usable = concurrency_ - std::min(concurrency_, abandoned_.size());
  if (self_) env_.batches->SetWorker(self_, behind_ ? 0 : usable, draining_);
}

void WorkerHost::UpdateStall(Instant now) {
  if (abandoned_.size() < concurrency_) last_usable_ = now;
  env_.workers->SetStalled(self_.id(), now - last_usable_ >= kWorkerStallTime);
}

absl::Status WorkerHost::LostError(const std::string& actor, const char* what, bool repeatable) const {
  const std::string name = client_.empty() ? "" : QuotedExcerpt(client_) + " ";
  return InterruptedError(repeatable, absl::StrCat("the worker ", name, "that hosts ", actor, " ", what));
}

bool WorkerHost::IsBehind() const {
  return running_.size() >= kMaxInvocations || sink_->unread_bytes() > kMaxUnreadByWorker ||
         outgoing_bytes_ >= kFullWorkerMessageBytes;
}

void WorkerHost::Handle(HostedBatch hosted, Context& context) {
  BatchProgress& progress = *hosted.progress;
  pb::TurnBatch& batch = progress.batch();
  const std::string& actor = batch.actor();
  const auto found = types_.find(TypeOfActor(actor));
  if (found == types_.end()) return progress.Refuse(NotHostedError(actor));
  // The batch got its place before the worker began to drain. Only nested asks still run, because the handlers that the
  // worker wants to finish may be waiting for them.
  if (draining_ && PriorityOf(batch) <= kAskPriority) {
    progress.Withdraw();
    return;
  }
  if (IsBehind()) {
    behind_ = true;
    UpdateCapacity();
    return progress.Fail(
        Undelivered(CallError::OVERLOADED, "the worker that hosts " + actor + " is behind: retry later"));
  }

  Type& type = found->second;
  // The batch may have been withdrawn or abandoned while it was in the mailbox.
  if (!progress.Begin(type.rules, context.Now())) return;
  if (const absl::Status capable = CheckCapable(type.declared, batch); !capable.ok()) return progress.Refuse(capable);
  // The owner of a suspended actor asks whether its state is readable by now. Only a turn would show that, so a worker
  // is assumed to decode the state if it has connected after the suspension, and not otherwise.
  if (batch.suspended_ms() >= connected_ms_ && batch.suspended_ms() != 0) {
    return progress.Refuse(SuspendedError(actor, "the worker could not decode its state"));
  }

  Instance* const instance = Activate(type, progress, context.Now());
  if (instance == nullptr) {
    // This reply has the owner form the batch again. So it also serves for a batch that an abandoned run blocks, since
    // the scheduler excludes this worker when the new batch arrives.
    pb::TurnResults nothing_run;
    nothing_run.set_needs_load(true);
    return progress.Finish(nothing_run);
  }
  // A batch without turns only reserves a place or checks the state.
  if (batch.turns().empty()) return progress.Finish();
  // An invalid first turn fails here, without the worker. The turns after it come again in the next batch.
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
  // An instance that has missed a turn has the wrong state. A busy one is useless too, since an owner sends it another
  // batch only after giving up on the first.
  if (found != nullptr && (!progress.Follows(found->owner, found->state_number) || found->invocation != 0)) {
    const bool given_up = found->owner == batch.owner() && found->invocation != 0;
    Passivate(type, actor, given_up ? PassivationReason::kFailed : PassivationReason::kMoved);
    found = nullptr;
  }
  // The owner has left out the state, because it counted on an instance that is gone.
  // A run's instance gets the history with its first turn, so one that has had no turn is no better.
  const bool lacks_state = found == nullptr || (batch.has_new_outcomes() && !found->has_run);
  if (batch.durable() && !batch.has_load() && lacks_state) return nullptr;
  // The scheduler has checked this too, but a run may have been abandoned since, even by the passivation above.
  if (env_.batches->abandoned_runs().Blocks(progress.worker(), batch)) return nullptr;
  if (found == nullptr) {
    ++type.stats.activations;
    ++type.stats.active;
    found = &type.instances.Use(actor, /*bytes=*/0, now);
    *found = {.id = ++last_id_, .owner = batch.owner()};
  }
  found->state_number = batch.state_after();
  if (batch.has_load()) found->state = std::move(*batch.mutable_load()->mutable_state());
  return &type.instances.Use(actor, found->bytes(), now);
}

void WorkerHost::Invoke(Type& type, Instance& instance, HostedBatch hosted, Context& context) {
  BatchProgress& progress = *hosted.progress;
  pb::TurnBatch& batch = progress.batch();
  if (Invariants::enabled()) CHECK_EQ(instance.invocation, 0U) << "Activate replaces a busy instance";
  instance.invocation = ++last_id_;
  actor::v1::Invocation& invocation = *outgoing_.add_invocations();
  invocation.set_id(instance.invocation);
  invocation.set_actor(batch.actor());
  invocation.set_instance(instance.id);
  invocation.set_state_json(instance.state.protobuf());
  invocation.set_schema_version(instance.state.version());
  invocation.set_version(batch.version());
  invocation.set_time_ms(batch.time_ms());
  if (batch.has_new_outcomes()) {
    invocation.mutable_history()->Swap(instance.has_run ? batch.mutable_new_outcomes()
                                                        : batch.mutable_load()->mutable_history());
    instance.history_bytes = std::max(instance.history_bytes, kSuspendedFunctionBytes);
    instance.history_bytes += invocation.history().ByteSizeLong();
  }
  std::map<int, TraceSpan> spans = AddTurns(type, progress, invocation);
  const int sent_turns = invocation.turns_size();
  if (Invariants::enabled()) CHECK_GT(sent_turns, 0) << "the first turn was checked before";
  SetCallers(batch, *invocation.mutable_turns(0));

  // The turns that were not sent come again in the next batch.
  batch.mutable_turns()->DeleteSubrange(sent_turns, batch.turns_size() - sent_turns);
  progress.SetStartedTurns(sent_turns);
  // Among several turns, a timeout cannot be blamed on one until a partial result says which is running.
  progress.SetTurnKnown(sent_turns == 1);
  running_.emplace(
      invocation.id(),
      Running{.type = &type, .hosted = std::move(hosted), .began = context.Now(), .spans = std::move(spans)});
  outgoing_bytes_ += invocation.ByteSizeLong();
  FlushSoon(context);
}

std::map<int, TraceSpan> WorkerHost::AddTurns(const Type& type, BatchProgress& progress,
                                              actor::v1::Invocation& invocation) const {
  pb::TurnBatch& batch = progress.batch();
  std::map<int, TraceSpan> spans;
  for (pb::TurnBatch::Turn& turn : *batch.mutable_turns()) {
    const int position = invocation.turns_size();
    // Turns run in order, so an invalid or blocked turn ends the invocation. It is dealt with as the first turn of the
    // next batch. Activate has checked that this batch's first turn is not blocked.
    if (!SelectMethod(type.declared, batch.actor(), turn).ok()) break;
    if (position > 0 && env_.batches->abandoned_runs().Blocks(progress.worker(), batch, position)) break;
    if (TraceSpan span = StartTurnSpan(*env_.tracer, batch.actor(), turn)) {
      spans.emplace(position, std::move(span));
    }
    *invocation.add_turns() = InvocationTurnOf(batch.actor(), turn);
  }
  return spans;
}

// An SDK starts an invocation on a lent place only if the invocation has callers.
void WorkerHost::SetCallers(const pb::TurnBatch& batch, actor::v1::Invocation::Turn& first) const {
  auto& callers = *first.mutable_callers();
  // A nested ask may be waiting behind a first turn that has no callers itself.
  if (callers.empty()) callers = batch.callers();
  // If a nested ask has overtaken the batch since that got its place, the two have swapped places. Without callers, the
  // worker would queue the batch behind handlers that may ask its actor, which is a deadlock.
  const bool overtaken = running_.size() + abandoned_.size() >= concurrency_;
  if (overtaken && callers.empty()) *callers.Add() = batch.actor();
}

void WorkerHost::Complete(actor::v1::InvocationResult result, Context& context) {
  const auto entry = running_.find(result.id());
  if (entry == running_.end()) {
    // Nobody wants the results of an abandoned invocation, but its end frees a place.
    if (abandoned_.OnResult(result)) UpdateCapacity();
    return;
  }
  Running& running = entry->second;
  Type& type = *running.type;
  // This is a copy, because erasing `running` may destroy the batch.
  const std::string actor = running.hosted.progress->batch().actor();
  Instance* const instance = type.instances.Find(actor);
  CHECK(instance != nullptr) << "Passivate removes an instance and its invocation together";
  const Instant now = context.Now();

  const bool still_running = result.more();
  const int reported = running.collected + result.turns_size();
  if (still_running) running.current = reported;
  const bool wants_more = Collect(running, result, *instance, now);
  if (still_running && wants_more) return running.hosted.progress->SetTurnKnown(true);

  running.hosted.progress->Finish();
  // An instance that has run, or is running, a turn that the owner does not take is ahead of the actor's real state.
  const bool diverged = running.hosted.progress->stopped() || running.collected < reported || still_running;
  const bool requested = running.passivates;
  // An invocation that is still running stays in `running_`, so that Passivate counts its handler as abandoned.
  if (!still_running) {
    type.stats.turn_nanos.Record(static_cast<uint64_t>(now.nanos() - running.began.nanos()));
    instance->invocation = 0;
    running_.erase(entry);
  }
  if (diverged || requested) {
    Passivate(type, actor, diverged ? PassivationReason::kFailed : PassivationReason::kRequested);
    return FlushSoon(context);
  }
  type.instances.Use(actor, instance->bytes(), now);
  Evict(type, context);
}

bool WorkerHost::Collect(Running& running, actor::v1::InvocationResult& result, Instance& instance, Instant now) const {
  const pb::TurnBatch& batch = running.hosted.progress->batch();
  BatchProgress& progress = *running.hosted.progress;
  if (running.collected == 0 && !result.state_error().empty()) {
    progress.Refuse(SuspendedError(batch.actor(), Quoted(result.state_error(), kMaxStateErrorBytes)));
    return false;
  }
  // A worker must run at least one turn. If an empty result counted as success, the owner would repeat the batch
  // forever.
  if (running.collected == 0 && result.turns().empty() && !result.more()) {
    progress.Fail(LostError(batch.actor(), "has run no turn"));
    return false;
  }
  for (int i = 0; i < result.turns_size(); ++i) {
    // A faulty worker may report more turns than it was sent, or more bytes than a reply to the owner can hold.
    if (running.collected == batch.turns_size() || running.collected_bytes >= kFullWorkerMessageBytes) return false;
    const bool ends_invocation = i + 1 == result.turns_size() && !result.more();
    if (!CollectTurn(running, *result.mutable_turns(i), ends_invocation, instance, now)) return false;
  }
  return true;
}

bool WorkerHost::CollectTurn(Running& running, actor::v1::InvocationResult::Turn& reported, bool ends_invocation,
                             Instance& instance, Instant now) const {
  Type& type = *running.type;
  BatchProgress& progress = *running.hosted.progress;
  const pb::TurnBatch& batch = progress.batch();
  const int index = running.collected++;
  if (Invariants::enabled()) CHECK_LT(index, batch.turns_size()) << "only a turn that was sent is collected";
  // Another worker may be able to decode the argument. The turn can move there only if no later one has run here.
  const bool seeks_worker = reported.undecodable() && reported.code() != 0 && ends_invocation;
  const bool passivates =
      reported.passivate() || reported.deletes_actor() || std::ranges::any_of(reported.commands(), EndsFunction);

  absl::StatusOr<pb::TurnResult> checked =
      TurnResultOf(type.declared, batch, index, std::move(reported), *env_.services);
  pb::TurnResult turn = checked.ok() ? *std::move(checked) : RejectedTurn(checked.status());
  const auto span = running.spans.find(index);
  EndTurnSpan(span == running.spans.end() ? TraceSpan() : span->second, batch.turns(index), turn);

  if (seeks_worker) {
    // A refusal says that nothing has run. So a later turn is only left out, and comes again as the first of a batch.
    if (index == 0) {
      // The owner goes back to this state after a refusal. An instance that was made just for this turn is not kept.
      instance.state_number = batch.state_before();
      running.passivates = !instance.has_run;
      progress.Refuse(ResultOfOutcome(turn.outcome()).status(), /*undecodable=*/true);
    }
    return false;
  }

  instance.has_run = true;
  running.collected_bytes += turn.ByteSizeLong();
  if (turn.deletes_state() || turn.has_state()) instance.state = turn.state();
  const bool failed = turn.outcome().has_failure();
  const bool throttled = !turn.booking().empty();
  if (!progress.Add(std::move(turn), now)) return false;
  ++type.stats.turns;
  if (failed && !throttled) ++type.stats.failed_turns;
  // A workflow's function cannot undo a turn, as an actor does by getting its state again.
  if (failed ? batch.has_new_outcomes() : passivates) running.passivates = true;
  // The worker's later turns may have seen the state of one that was denied or rejected, and the next message of an
  // inbox must wait for this one. So they are discarded, but only for a durable actor, whose turns may run again.
  const bool discards_later_turns = failed && batch.durable();
  return !discards_later_turns;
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
  // The owner of a run checks its calls.
  if (type.declared.workflow_keep_ms() != 0) return report;
  // The call is checked as the turn that it would become.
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
  // An owner names a worker when the actor has left that worker, and none when the actor is deleted.
  Passivate(found->second, drop.actor(), drop.has_worker() ? PassivationReason::kMoved : PassivationReason::kRequested);
  FlushSoon(context);
}

void WorkerHost::CancelStoppedInvocations() {
  for (auto next = running_.begin(); next != running_.end();) {
    // The iterator moves on first, because Passivate erases this entry.
    Running& running = (next++)->second;
    if (!running.hosted.progress->stopped()) continue;
    ++running.type->stats.failed_turns;
    Passivate(*running.type, std::string(running.hosted.progress->batch().actor()), PassivationReason::kFailed);
  }
}

void WorkerHost::Handle(WorkerTick, Context& context) {
  CancelStoppedInvocations();
  if (sink_->unread_bytes() <= kMaxUnreadByWorker && behind_) {
    behind_ = false;
    UpdateCapacity();
  }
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
    // Passivating a busy instance would cancel its handler.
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
    // The handler keeps its place until the worker reports its end. No report can come once the stream has ended.
    if (self_) {
      abandoned_.Add(progress.worker(), running.key(), progress.batch(), running.mapped().current);
    }
    progress.Abandon("has replaced its instance");
    UpdateCapacity();
    // A worker handles a response's `passivated` before its invocations. If this invocation were in the same response,
    // the worker would start it after the passivation, and never cancel it.
    Flush();
  }
  outgoing_.add_passivated(instance->id);
  outgoing_bytes_ += sizeof(uint64_t);
  CountPassivation(type.stats, reason);
}

void WorkerHost::FlushSoon(Context& context) {
  if (outgoing_bytes_ >= kFullWorkerMessageBytes) return Flush();
  if (flushing_) return;
  flushing_ = true;
  // The message queues behind the batches in the mailbox, so their invocations share one response. If the mailbox is
  // full, the next tick flushes.
  context.self().Tell(FlushToWorker{});
}

void WorkerHost::Flush() {
  flushing_ = false;
  if (!opened_) return;
  if (outgoing_bytes_ == 0) return;
  outgoing_bytes_ = 0;
  sink_->Send(std::exchange(outgoing_, {}).SerializeAsString());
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
  // A planned stop is not the fault of the running messages, so it must not make them suspects.
  const bool planned = draining_ || env_.batches->stopping();
  for (auto& [id, running] : running_) {
    const pb::TurnBatch& batch = running.hosted.progress->batch();
    running.hosted.progress->Fail(LostError(batch.actor(), "has disconnected", planned && batch.durable()));
  }
  // The stream has ended, so the passivations below must send nothing.
  opened_ = false;
  for (auto& [name, type] : types_) {
    while (!type.instances.items().empty()) {
      Passivate(type, type.instances.items().front().name, PassivationReason::kMoved);
    }
  }
}

}  // namespace troupe::durable
