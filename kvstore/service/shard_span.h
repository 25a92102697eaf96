// The router's span for a request to one shard.
#ifndef TROUPE_KVSTORE_SERVICE_SHARD_SPAN_H_
#define TROUPE_KVSTORE_SERVICE_SHARD_SPAN_H_

#include <string_view>
#include <type_traits>

#include "cluster/tracing/tracer.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

template <typename M>
std::string_view ShardSpanName(const M& message) {
  if constexpr (std::is_same_v<M, WriteKeys>) {
    constexpr std::string_view kByPhase[] = {"shard.write", "txn.lock", "txn.commit", "txn.finish", "txn.release"};
    return kByPhase[message.part == nullptr ? 0 : static_cast<int>(message.part->phase)];
  }
  if (std::is_same_v<M, ReadKey> || std::is_same_v<M, ReadKeyBatch>) return "shard.read";
  return std::is_same_v<M, ScanShard> ? "shard.scan" : "shard.request";
}

// The parent is the message's context if it has one, and otherwise the thread's. The message then carries the new span.
template <typename M>
TraceSpan StartShardSpan(Tracer& tracer, ShardId shard, M& message) {
  constexpr bool kCarriesContext = requires { message.traceparent; };
  std::string_view parent = TraceScope::Current();
  if constexpr (kCarriesContext) {
    if (!message.traceparent.empty()) parent = message.traceparent;
  }
  TraceSpan span = tracer.Start(parent, ShardSpanName(message), SpanKind::kClient);
  if (!span) return span;
  span.SetAttribute("troupe.shard", ShardName(shard));
  if constexpr (kCarriesContext) message.traceparent = span.context();
  return span;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SHARD_SPAN_H_
