#include "durable/actors/hosts/turn_spans.h"

#include <utility>

#include "cluster/app/call_span.h"

namespace troupe::durable {

TraceSpan StartTurnSpan(Tracer& tracer, const std::string& actor, pb::TurnBatch::Turn& turn) {
  const SpanKind kind = turn.sequence() == 0 ? SpanKind::kServer : SpanKind::kConsumer;
  return StartCallSpan(tracer, "actor.turn", kind, actor, *turn.mutable_call());
}

void EndTurnSpan(const TraceSpan& span, const pb::TurnBatch::Turn& turn, pb::TurnResult& result) {
  const std::string context = TraceContextOf(turn.call());
  if (context.empty()) return;
  for (pb::QueuedMessage& send : *result.mutable_sends()) SetTraceContext(*send.mutable_call(), context);
  for (actor::v1::Call& tell : *result.mutable_tells()) SetTraceContext(tell, context);
  if (span) span.End(result.outcome().has_failure() ? ResultOfOutcome(result.outcome()).status() : absl::OkStatus());
}

SharedSpans SharedSpans::ForStorage(Tracer& tracer, std::string_view name, const ActorRecord& actor) {
  SharedSpans shared;
  for (const std::string& parent : actor.commits().traces_in_flight()) {
    shared.spans_.emplace_back(tracer.Start(parent, name)).SetAttribute("troupe.actor", actor.name());
  }
  return shared;
}

SharedSpans SharedSpans::ForDelivery(Tracer& tracer, pb::OwnerCall& delivery) {
  SharedSpans shared;
  for (pb::QueuedMessage& message : *delivery.mutable_messages()) {
    TraceSpan span =
        StartCallSpan(tracer, "outbox.deliver", SpanKind::kProducer, delivery.call().actor(), *message.mutable_call());
    if (!span) continue;
    span.SetAttribute("troupe.sender", delivery.sender());
    shared.spans_.push_back(std::move(span));
  }
  return shared;
}

void SharedSpans::End(const absl::Status& status) const {
  for (const TraceSpan& span : spans_) span.End(status);
}

}  // namespace troupe::durable
