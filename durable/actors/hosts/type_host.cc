#include "durable/actors/hosts/type_host.h"

#include <glog/logging.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "actor/base/caught_failure.h"
#include "actor/base/log_limit.h"
#include "cluster/app/call_error.h"
#include "cluster/app/payload_codec.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/turn_spans.h"
#include "durable/actors/turn_rows.h"
#include "proto/json_mapping.h"

namespace troupe::durable {
namespace {

constexpr Duration kPassivationInterval = absl::Seconds(1);
// With one more turn, the results still fit into a frame.
constexpr size_t kFullResultBytes = 1 << 20;

}  // namespace

std::string RenderPayload(const VirtualType& type, const pb::HostQuery::Payload& payload) {
  actor::v1::Call call;
  call.set_message(payload.type());
  const google::protobuf::Message* prototype = nullptr;
  if (const auto* found = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(payload.type())) {
    prototype = google::protobuf::MessageFactory::generated_factory()->GetPrototype(found);
  } else if (const absl::StatusOr<const ExposedMessage*> accepted = SelectMessage(type.messages, call); accepted.ok()) {
    prototype = (*accepted)->prototype;
  }
  if (prototype == nullptr) return "";
  const std::unique_ptr<google::protobuf::Message> message(prototype->New());
  return message->ParseFromString(payload.protobuf()) ? MessageAsJson(*message).value_or("") : "";
}

Task<> TypeHost::Handle(HostedBatch hosted, Context& context) {
  BatchProgress& progress = *hosted.progress;
  pb::TurnBatch& batch = progress.batch();
  absl::StatusOr<DecodedCall> call = batch.turns().empty() ? DecodedCall() : Decode(batch, 0);
  if (!progress.Begin(hosted_.rules, context.Now())) co_return;
  if (!call.ok() && ErrorOfCall(call.status()).reason() == CallError::MALFORMED) {
    co_return progress.Refuse(call.status(), /*undecodable=*/true);
  }
  const absl::StatusOr<std::shared_ptr<ActorInstance>> activated = Activate(progress, context);
  if (const absl::Status& error = activated.status(); !error.ok()) {
    ErrorOfCall(error).reason() == CallError::APPLICATION ? progress.Fail(error) : progress.Refuse(error);
    co_return;
  }
  const std::shared_ptr<ActorInstance>& instance = *activated;
  pb::TurnResults last;
  last.set_needs_load(instance == nullptr);
  if (instance == nullptr) co_return progress.Finish(last);
  instance->running = hosted.progress;
  RowRequests rows;
  size_t bytes = 0;
  Instant now = context.Now();
  const Instant slice_end = now + kBatchSlice;
  for (int i = 0; i < batch.turns_size() && bytes < kFullResultBytes && now < slice_end && !instance->passivated();
       ++i) {
    if (i > 0) call = Decode(batch, i);
    const bool waits = call.ok() && call->method->run == nullptr;
    last.set_needs_commit(waits && (i > 0 || !batch.committed()));
    // Another host may be able to decode the next batch's first turn.
    if (last.needs_commit() || (i > 0 && !call.ok())) break;
    pb::TurnResult result;
    const TraceSpan span = StartTurnSpan(*hosted_.tracer, batch.actor(), *batch.mutable_turns(i));
    if (call.ok()) {
      progress.SetStartedTurns(i + 1);
      TurnContext turn(batch, i, result, *hosted_.services, &progress.stop());
      absl::StatusOr<std::string> reply;
      try {
        if (waits) {
          reply = co_await call->method->run_async(instance->object(), *call->message, turn);
        } else {
          reply = call->method->run(instance->object(), *call->message, turn);
        }
      } catch (...) {
        reply = internal::CaughtFailure();
        if (!instance->passivated()) Drop(batch.actor(), PassivationReason::kFailed);
      }
      const bool deferred = rows.Defers(result);
      if (deferred) reply = absl::AbortedError("");
      instance->Finish(*call, batch.turns(i), turn, std::move(reply), result);
      if (deferred) {
        now = context.Now();
        if (rows.looks_ahead()) continue;
        break;
      }
      ShareWrittenRows(result, batch);
      if (turn.passivates() && !result.outcome().has_failure() && !instance->passivated()) {
        Drop(batch.actor(), PassivationReason::kRequested);
      }
      const Instant began = std::exchange(now, context.Now());
      hosted_.stats->turn_nanos.Record(static_cast<uint64_t>(now.nanos() - began.nanos()));
    } else {
      result = FailedTurn(call.status());
    }
    EndTurnSpan(span, batch.turns(i), result);
    ++hosted_.stats->turns;
    if (i + 1 < batch.turns_size()) bytes += result.ByteSizeLong();
    const bool failed = result.outcome().has_failure();
    const bool wanted = progress.Add(std::move(result), now);
    if (failed || !wanted) ++hosted_.stats->failed_turns;
    // The next message of the inbox must wait for one that has failed.
    if (!wanted || (failed && batch.turns(i).sequence() != 0)) break;
    // If a later turn started, the owner would take this one for started too.
    if (!call.ok()) break;
  }
  instance->running = nullptr;
  rows.AddTo(last);
  progress.Finish(last);
  // The state of an abandoned batch is not the actor's.
  if (!instance->passivated() && progress.stopped()) Drop(batch.actor(), PassivationReason::kFailed);
  if (!instance->passivated()) Touch(batch.actor(), instance, now);
  Evict(context);
}

absl::Status TypeHost::CheckHandlers(const pb::TurnBatch& batch) const {
  const std::vector<ExposedMessage>& messages = hosted_.type->messages;
  for (const std::string* name : MessagesNeededBy(batch)) {
    if (std::ranges::any_of(messages, [&](const ExposedMessage& message) { return message.name() == *name; })) continue;
    actor::v1::Call call;
    call.set_actor(batch.actor());
    call.set_message(*name);
    if (absl::Status found = SelectMessage(messages, call).status(); !found.ok()) return found;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<ActorInstance>> TypeHost::Activate(BatchProgress& progress, Context& context) {
  const pb::TurnBatch& batch = progress.batch();
  const std::string& actor = batch.actor();
  if (absl::Status has_handlers = CheckHandlers(batch); !has_handlers.ok()) return has_handlers;
  if (batch.durable() != hosted_.type->durable) {
    return Undelivered(CallError::SUSPENDED, absl::StrCat("the nodes disagree on whether ", actor,
                                                          " is durable: give its type the same class on all of them"));
  }
  const std::shared_ptr<ActorInstance>* const found = instances_.Find(actor);
  std::shared_ptr<ActorInstance> instance = found == nullptr ? nullptr : *found;
  // An owner sends a busy instance another batch only after giving up on the first.
  if (instance != nullptr &&
      (!progress.Follows(instance->owner(), instance->state()) || instance->running != nullptr)) {
    Passivate(actor, instance->owner() != batch.owner() ? PassivationReason::kMoved : PassivationReason::kFailed);
    instance = nullptr;
  }
  if (batch.durable() && !batch.has_load() && instance == nullptr) return nullptr;
  if (hosted_.abandoned_runs->Blocks(kThisProcess, batch)) return nullptr;
  const bool is_new = instance == nullptr;
  if (is_new) instance = std::make_shared<ActorInstance>(batch.owner());
  if (absl::Status prepared = instance->Prepare(*hosted_.type, batch, *hosted_.services); !prepared.ok()) {
    static LogLimit limit;
    LOG_IF(WARNING, limit.NextWithoutTimer() != 0) << CauseOf(prepared);
    Passivate(actor, PassivationReason::kFailed);
    return prepared;
  }
  if (!is_new) return instance;
  ++hosted_.stats->activations;
  ++hosted_.stats->active;
  Touch(actor, instance, context.Now());
  return instance;
}

absl::StatusOr<DecodedCall> TypeHost::Decode(pb::TurnBatch& batch, int index) const {
  pb::TurnBatch::Turn& turn = *batch.mutable_turns(index);
  const bool trusted = !turn.sender().empty() || !turn.reminder().empty();
  // Decoding takes the payload, and the reply needs its encoding.
  const bool is_protobuf = turn.call().has_protobuf();
  absl::StatusOr<DecodedCall> call = DecodeCall(*hosted_.type, batch.actor(), *turn.mutable_call(), trusted);
  if (!is_protobuf) turn.mutable_call()->clear_payload();
  if (!call.ok() || !turn.read_only() || !batch.durable() || call->method->read_only) return call;
  return NestedChangeError(turn, batch.actor());
}

absl::StatusOr<pb::HostReport> TypeHost::Handle(pb::HostQuery query, Context&) {
  const VirtualType& type = *hosted_.type;
  pb::HostReport report;
  report.set_node(hosted_.node);
  report.set_inbox_capacity(type.inbox_capacity);
  report.set_active(instances_.Find(query.actor()) != nullptr);
  for (const pb::HostQuery::Payload& payload : query.render()) report.add_json(RenderPayload(type, payload));
  if (!query.has_check()) {
    *report.mutable_messages() = DescribePublicMessages(type);
  } else if (const auto call = DecodeCall(type, query.actor(), *query.mutable_check(), query.from_actor());
             !call.ok()) {
    return call.status();
  }
  return report;
}

void TypeHost::Handle(const pb::ReleaseOwner& release, Context&) {
  for (auto next = instances_.items().begin(); next != instances_.items().end();) {
    const auto& item = *next++;
    if (item.value->owner() == release.owner()) Passivate(item.name, PassivationReason::kMoved);
  }
}

void TypeHost::Handle(const pb::DropInstance& drop, Context&) {
  Passivate(drop.actor(), drop.has_worker() ? PassivationReason::kMoved : PassivationReason::kRequested);
}

void TypeHost::Handle(PassivationTick, Context& context) {
  ticking_ = false;
  Evict(context);
}

void TypeHost::Stopping(Context&) {
  while (!instances_.items().empty()) Passivate(instances_.items().front().name, PassivationReason::kMoved);
}

void TypeHost::Touch(const std::string& actor, const std::shared_ptr<ActorInstance>& instance, Instant now) {
  constexpr size_t kAllocationOverhead = 48;
  instances_.Put(actor, instance, kAllocationOverhead + hosted_.type->instance_bytes + instance->MemoryUsage(), now);
}

void TypeHost::Evict(Context& context) {
  const Instant now = context.Now();
  for (auto next = instances_.items().begin(); next != instances_.items().end();) {
    const auto& item = *next++;
    const bool idle = now - item.used >= hosted_.rules->idle_timeout;
    if (!idle && !instances_.over_budget()) break;
    if (item.value->running == nullptr)
      Passivate(item.name, idle ? PassivationReason::kIdle : PassivationReason::kMemory);
  }
  if (instances_.items().empty() || std::exchange(ticking_, true)) return;
  context.After(std::min(kPassivationInterval, hosted_.rules->idle_timeout), PassivationTick{});
}

void TypeHost::Passivate(const std::string& actor, PassivationReason reason) {
  if (instances_.Find(actor) == nullptr) return;
  // The turn of an actor that is not durable still counts, because it will not run again.
  ActorInstance& instance = **instances_.Find(actor);
  if (const std::shared_ptr<BatchProgress> running = instance.running; running != nullptr && hosted_.type->durable) {
    // Only a batch's first handler may wait.
    instance.abandoned_run = hosted_.abandoned_runs->Add(kThisProcess, MessageIdOf(actor, running->batch().turns(0)));
    running->Abandon("has replaced its instance");
  }
  Drop(actor, reason);
}

void TypeHost::Drop(const std::string& actor, PassivationReason reason) {
  CountPassivation(*hosted_.stats, reason);
  (*instances_.Take(actor))->Passivate(reason);
}

}  // namespace troupe::durable
