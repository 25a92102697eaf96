// Spans that last until a replica replies.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_TRACED_REPLY_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_TRACED_REPLY_H_

#include <string_view>
#include <utility>

#include "actor/message/future.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::replica {

// Replaces `reply` by that of `relay`, whose outcome ends the span and is then passed on.
template <typename R>
void EndSpanWithReply(const TraceSpan& span, Reply<R>& reply, std::pair<Future<R>, Reply<R>> relay) {
  std::move(relay.first)
      .Then([span, caller = std::exchange(reply, std::move(relay.second))](Outcome<R> outcome) mutable {
        span.End(outcome.status());
        caller(std::move(outcome));
      });
}

// Starts the span of a request that has arrived, if it is sampled. The request then carries that span.
template <typename M>
void TraceArrival(Tracer* tracer, std::string_view name, ShardId shard, M& request, Reply<typename M::Result>& reply,
                  Executor& executor) {
  if (request.traceparent.empty() || tracer == nullptr || !reply.awaited()) return;
  const TraceSpan span = tracer->Start(request.traceparent, name, SpanKind::kServer);
  if (!span) return;
  span.SetAttribute("troupe.shard", ShardName(shard));
  request.traceparent = span.context();
  // The queues drop a request whose deadline has passed, so the relay needs the same one.
  EndSpanWithReply(span, reply, MakeFuture<typename M::Result>(executor, reply.deadline()));
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_TRACED_REPLY_H_
