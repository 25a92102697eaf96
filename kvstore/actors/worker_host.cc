#include "kvstore/actors/worker_host.h"

#include <algorithm>
#include <atomic>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "kvstore/actors/actor_instance.h"
#include "kvstore/actors/actor_limits.h"
#include "kvstore/actors/turn_spans.h"
#include "kvstore/actors/worker_registry.h"
#include "kvstore/actors/worker_turns.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxInvocations = 16384;
constexpr size_t kMaxUnreadByWorker = 16 << 20;
constexpr size_t kMaxUnhandledFromWorker = 64 << 20;
// With one more invocation or turn, a response or a batch's results stay below 4 MiB.
constexpr size_t kFullWorkerMessageBytes = 1 << 20;
constexpr Duration kWorkerTickInterval = absl::Seconds(1);

absl::Status NotHostedError(const std::string& actor) {
  return Undelivered(CallError::HOST_UNAVAILABLE, "the worker that hosted " + actor + " has left");
}

absl::Status WorkerLostError(const std::string& actor, const char* what) {
  return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED, "the worker that hosts " + actor + what);
}

pb::TurnResult FailedTurn(const absl::Status& error) {
  pb::TurnResult result;
  *result.mutable_outcome() = OutcomeOf(error);
  return result;
}

class WorkerSession final : public ClientSession<actor::v1::HostRequest> {
 public:
  WorkerSession(Address<WorkerHost> host, std::shared_ptr<ClientSink> sink)
      : host_(std::move(host)), sink_(std::move(sink)) {}
  WorkerSession(const WorkerSession&) = delete;
  WorkerSession& operator=(const WorkerSession&) = delete;
  ~WorkerSession() override { host_.Stop(); }

  void Receive(actor::v1::HostRequest request) override {
    constexpr size_t kEnvelopeBytes = 256;
    const size_t bytes = request.ByteSizeLong() + kEnvelopeBytes;
    if (unhandled_->fetch_add(bytes) + bytes > kMaxUnhandledFromWorker) {
      return sink_->Finish(absl::UnavailableError("the worker sends faster than this node can handle"));
    }
    std::shared_ptr<void> counted(nullptr, [unhandled = unhandled_, bytes](void*) { *unhandled -= bytes; });
    host_.Tell(WorkerRequest{std::move(request), std::move(counted)});
  }

 private:
  const Address<WorkerHost> host_;
  const std::shared_ptr<ClientSink> sink_;
  const std::shared_ptr<std::atomic<size_t>> unhandled_ = std::make_shared<std::atomic<size_t>>(0);
};

}  // namespace

std::unique_ptr<ClientSession<actor::v1::HostRequest>> OpenWorkerSession(ActorSystem& system, const WorkerEnv& env,
                                                                         std::shared_ptr<ClientSink> sink) {
  Address<WorkerHost> host = system.Spawn<WorkerHost>(SpawnOptions{.mailbox_capacity = kMaxInvocations}, env, sink);
  return std::make_unique<WorkerSession>(std::move(host), std::move(sink));
}

void WorkerHost::Handle(WorkerRequest message, Context& context) {
  actor::v1::HostRequest& request = message.request;
  if (types_.empty()) return Open(std::move(*request.mutable_open()), context);
  if (request.has_open()) return End(absl::InvalidArgumentError("a worker declares its types only once"), context);
  for (actor::v1::InvocationResult& result : *request.mutable_results()) Complete(std::move(result), context);
  if (request.drain() && !std::exchange(draining_, true)) env_.registry.Tell(DetachWorker{context.self().id()});
  if (draining_ && running_.empty()) End(absl::OkStatus(), context);
}

void WorkerHost::Open(actor::v1::HostRequest::Open open, Context& context) {
  if (const absl::Status valid = CheckDeclarations(open); !valid.ok()) return End(valid, context);
  for (const WorkerType& type : open.types()) types_.try_emplace(type.name(), type, env_);
  context.Then(env_.registry.Ask(AttachWorker{context.self(), std::move(open)}),
               [this, context](const absl::Status& attached) mutable {
                 if (!attached.ok()) return End(attached, context);
                 opened_ = true;
                 actor::v1::HostResponse response;
                 response.set_opened(true);
                 sink_->Send(response.SerializeAsString());
                 Flush();
                 context.Every(kWorkerTickInterval, WorkerTick{});
               });
}

void WorkerHost::Handle(pb::TurnBatch batch, Reply<pb::TurnResults> reply, Context& context) {
  const auto found = types_.find(TypeOfActor(batch.actor()));
  if (found == types_.end() || draining_) return reply(NotHostedError(batch.actor()));
  if (running_.size() >= kMaxInvocations || sink_->unread_bytes() > kMaxUnreadByWorker ||
      outgoing_bytes_ >= kFullWorkerMessageBytes) {
    return reply(
        Undelivered(CallError::OVERLOADED, "the worker that hosts " + batch.actor() + " is behind: retry later"));
  }
  Type& type = found->second;
  const absl::StatusOr<Instance*> activated = Activate(type, batch, context);
  if (!activated.ok()) return reply(activated.status());
  pb::TurnResults results;
  results.set_needs_load(*activated == nullptr);
  if (results.needs_load() || batch.turns().empty()) return reply(std::move(results));
  if (const auto method = SelectMethod(type.declared, batch.actor(), batch.turns(0)); !method.ok()) {
    *results.add_results() = FailedTurn(method.status());
    StartTurnSpan(*env_.tracer, batch.actor(), *batch.mutable_turns(0)).End(method.status());
    return reply(std::move(results));
  }
  Instance& instance = **activated;
  actor::v1::Invocation& invocation = *outgoing_.add_invocations();
  invocation.set_id(instance.invocation = ++last_id_);
  invocation.set_actor(batch.actor());
  invocation.set_instance(instance.id);
  invocation.set_state_json(instance.state.protobuf());
  invocation.set_schema_version(instance.state.version());
  invocation.set_version(batch.version());
  invocation.set_time_ms(batch.time_ms());
  std::map<int, TraceSpan> spans;
  // An invalid turn and those after it come again in the next batch.
  for (pb::TurnBatch::Turn& turn : *batch.mutable_turns()) {
    if (!SelectMethod(type.declared, batch.actor(), turn).ok()) break;
    if (TraceSpan span = StartTurnSpan(*env_.tracer, batch.actor(), turn)) {
      spans.emplace(invocation.turns_size(), std::move(span));
    }
    *invocation.add_turns() = InvocationTurnOf(batch.actor(), turn);
  }
  batch.mutable_turns()->DeleteSubrange(invocation.turns_size(), batch.turns_size() - invocation.turns_size());
  running_.emplace(invocation.id(),
                   Running{&type, std::move(batch), std::move(reply), context.Now(), std::move(spans)});
  outgoing_bytes_ += invocation.ByteSizeLong();
  FlushSoon(context);
}

absl::StatusOr<WorkerHost::Instance*> WorkerHost::Activate(Type& type, pb::TurnBatch& batch, Context& context) {
  const std::string& actor = batch.actor();
  if (batch.durable() != type.declared.durable()) {
    return Undelivered(CallError::SUSPENDED, "the workers disagree on whether " + actor + " is durable");
  }
  Instance* found = type.instances.Find(actor);
  // An owner sends a busy instance another batch only after giving up on the first.
  if (found != nullptr && (found->owner != batch.owner() || found->invocation != 0)) {
    Passivate(type, actor, found->owner != batch.owner() ? PassivationReason::kMoved : PassivationReason::kFailed);
    found = nullptr;
  }
  if (batch.durable() && !batch.has_load() && (found == nullptr || found->state_number != batch.state_before())) {
    return nullptr;
  }
  if (absl::Status readable = CheckStoredState(type.declared, batch); !readable.ok()) {
    ++type.stats.suspensions;
    return readable;
  }
  if (found == nullptr) {
    ++type.stats.activations;
    ++type.stats.active;
  }
  Instance instance = found != nullptr ? std::move(*found) : Instance{.id = ++last_id_, .owner = batch.owner()};
  instance.state_number = batch.state_after();
  if (batch.has_load()) instance.state = std::move(*batch.mutable_load()->mutable_state());
  Store(type, actor, std::move(instance), context.Now());
  return type.instances.Find(actor);
}

void WorkerHost::Complete(actor::v1::InvocationResult result, Context& context) {
  auto entry = running_.extract(result.id());
  if (entry.empty()) return;  // it has timed out
  Running& running = entry.mapped();
  Type& type = *running.type;
  const std::string& actor = running.batch.actor();
  Instance* const instance = type.instances.Find(actor);
  if (instance == nullptr || instance->invocation != entry.key()) {
    return running.reply(WorkerLostError(actor, " has replaced its instance"));
  }
  instance->invocation = 0;
  type.stats.turn_nanos.Record(static_cast<uint64_t>(context.Now().nanos() - running.began.nanos()));
  running.reply(Collect(running, std::move(result), instance->state));
  Store(type, actor, std::move(*instance), context.Now());
  Evict(type, context);
}

absl::StatusOr<pb::TurnResults> WorkerHost::Collect(const Running& running, actor::v1::InvocationResult result,
                                                    actor::v1::StoredState& state) const {
  Type& type = *running.type;
  const pb::TurnBatch& batch = running.batch;
  if (!result.state_error().empty()) {
    ++type.stats.suspensions;
    return SuspendedError(batch.actor(), QuotedExcerpt(result.state_error()));
  }
  if (result.turns().empty()) return WorkerLostError(batch.actor(), " has run no turn");
  pb::TurnResults results;
  size_t bytes = 0;
  for (int i = 0; i < std::min(result.turns_size(), batch.turns_size()) && bytes < kFullWorkerMessageBytes; ++i) {
    absl::StatusOr<pb::TurnResult> checked =
        TurnResultOf(type.declared, batch, i, std::move(*result.mutable_turns(i)), *env_.services);
    const bool rejected = !checked.ok();
    pb::TurnResult& turn = *results.add_results();
    turn = rejected ? FailedTurn(checked.status()) : *std::move(checked);
    const auto span = running.spans.find(i);
    EndTurnSpan(span == running.spans.end() ? TraceSpan() : span->second, batch.turns(i), turn);
    bytes += turn.ByteSizeLong();
    if (turn.deletes_state() || turn.has_state()) state = turn.state();
    ++type.stats.turns;
    if (!turn.outcome().has_failure()) continue;
    ++type.stats.failed_turns;
    // Only a durable turn may run again. The next message of an inbox must wait for this one.
    if (batch.durable() && (rejected || batch.turns(i).sequence() != 0)) break;
  }
  return results;
}

absl::StatusOr<pb::HostReport> WorkerHost::Handle(const pb::HostQuery& query, Context&) {
  const auto found = types_.find(TypeOfActor(query.actor()));
  if (found == types_.end()) return NotHostedError(query.actor());
  Type& type = found->second;
  pb::HostReport report;
  report.set_node(env_.node);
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
  if (const auto method = SelectMethod(type.declared, query.actor(), turn); !method.ok()) return method.status();
  return report;
}

void WorkerHost::Handle(WorkerTick, Context& context) {
  for (auto next = running_.begin(); next != running_.end();) {
    const auto entry = next++;
    Running& running = entry->second;
    if (context.Now() - running.began < kTurnTimeout) continue;
    const std::string& actor = running.batch.actor();
    const Instance* const instance = running.type->instances.Find(actor);
    if (instance != nullptr && instance->invocation == entry->first) {
      Passivate(*running.type, actor, PassivationReason::kFailed);
    }
    running.reply(WorkerLostError(actor, " has not finished a turn in time"));
    running_.erase(entry);
  }
  for (auto& [name, type] : types_) Evict(type, context);
  Flush();
  if (draining_ && running_.empty()) End(absl::OkStatus(), context);
}

void WorkerHost::Store(Type& type, const std::string& actor, Instance instance, Instant now) {
  const int64_t before = type.instances.bytes();
  const size_t bytes = instance.state.protobuf().size();
  type.instances.Put(actor, std::move(instance), bytes, now);
  type.stats.active_bytes += type.instances.bytes() - before;
}

void WorkerHost::Evict(Type& type, Context& context) {
  const uint32_t idle_ms = type.declared.idle_timeout_ms();
  const Duration idle_timeout = idle_ms == 0 ? VirtualOptions().idle_timeout : absl::Milliseconds(idle_ms);
  for (auto next = type.instances.items().begin(); next != type.instances.items().end();) {
    const auto& item = *next++;
    const bool idle = context.Now() - item.used >= idle_timeout;
    if (!idle && !type.instances.over_budget()) break;
    if (item.value.invocation != 0) continue;
    Passivate(type, item.name, idle ? PassivationReason::kIdle : PassivationReason::kMemory);
    FlushSoon(context);
  }
}

void WorkerHost::Passivate(Type& type, const std::string& actor, PassivationReason reason) {
  const int64_t before = type.instances.bytes();
  const std::optional<Instance> instance = type.instances.Take(actor);
  if (!instance.has_value()) return;
  // A worker looks at `passivated` first, so it must have had the instance's last invocation.
  if (instance->invocation != 0) Flush();
  outgoing_.add_passivated(instance->id);
  outgoing_bytes_ += sizeof(uint64_t);
  type.stats.active_bytes += type.instances.bytes() - before;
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
  if (std::exchange(outgoing_bytes_, 0) != 0) sink_->Send(std::exchange(outgoing_, {}).SerializeAsString());
}

void WorkerHost::End(const absl::Status& status, Context& context) {
  sink_->Finish(status);
  context.Stop();
}

void WorkerHost::Stopping(Context& context) {
  env_.registry.Tell(DetachWorker{context.self().id()});
  sink_->Finish(absl::UnavailableError("this node is stopping: connect to another"));
  for (auto& [id, running] : running_) running.reply(WorkerLostError(running.batch.actor(), " has disconnected"));
  for (auto& [name, type] : types_) {
    while (!type.instances.items().empty()) {
      Passivate(type, type.instances.items().front().name, PassivationReason::kMoved);
    }
  }
}

}  // namespace troupe::durable
