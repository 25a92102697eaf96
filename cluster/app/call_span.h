// The spans on a call's way to its actor.
#ifndef TROUPE_CLUSTER_APP_CALL_SPAN_H_
#define TROUPE_CLUSTER_APP_CALL_SPAN_H_

#include <string>
#include <string_view>

#include "cluster/tracing/tracer.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// Starts a child of the call's context, if that is sampled. The call then carries the new span.
inline TraceSpan StartCallSpan(Tracer& tracer, std::string_view name, SpanKind kind, const std::string& actor,
                               actor::v1::Call& call) {
  TraceSpan span = tracer.Start(TraceContextOf(call), name, kind);
  if (!span) return span;
  span.SetAttribute("troupe.actor", actor);
  span.SetAttribute("troupe.message", call.message());
  call.set_traceparent(std::string(span.traceparent()));
  return span;
}

// The spans of a router, for every kind of actor.
inline TraceSpan StartAskSpan(Tracer& tracer, actor::v1::Call& call) {
  return StartCallSpan(tracer, "actor.ask", SpanKind::kClient, call.actor(), call);
}
inline TraceSpan StartTellSpan(Tracer& tracer, actor::v1::Call& call) {
  return StartCallSpan(tracer, "actor.tell", SpanKind::kProducer, call.actor(), call);
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_CALL_SPAN_H_
