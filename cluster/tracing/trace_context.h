// The identity of a span, as W3C Trace Context carries it between processes.
//
// Within a node, a "context" is one string: a traceparent, then a space and its tracestate if it has one. Protobufs
// have a field for each part, because the SDKs reject a traceparent that is followed by anything.
#ifndef TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_
#define TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

struct TraceContext {
  uint64_t trace_high = 0;
  uint64_t trace_low = 0;
  uint64_t span = 0;
  bool sampled = false;

  // Empty for a malformed header, which the specification says to ignore.
  static std::optional<TraceContext> Parse(std::string_view traceparent);
  // A sampled context with random IDs.
  static TraceContext NewTrace();
  // The same trace with a random span ID.
  TraceContext NewChild() const;

  std::string Traceparent() const;
  // Lower-case hexadecimal.
  std::string TraceId() const;
  std::string SpanId() const;
};

// The canonical form of a client's traceparent, which has 55 bytes; empty if it is malformed.
std::string ValidTraceparent(std::string_view traceparent);

inline constexpr size_t kMaxTracestateBytes = 512;

// The well-formed entries of a client's tracestate, as many as fit into kMaxTracestateBytes.
std::string ValidTracestate(std::string_view tracestate);

// The context for a client's two values; empty if the traceparent is malformed.
std::string ValidTraceContext(std::string_view traceparent, std::string_view tracestate);

std::string_view TraceparentIn(std::string_view context);
std::string_view TracestateIn(std::string_view context);

// These two are for a protobuf with the fields `traceparent` and `tracestate`.
template <typename Message>
std::string TraceContextOf(const Message& message) {
  return message.traceparent().empty() ? std::string() : ValidTraceContext(message.traceparent(), message.tracestate());
}
template <typename Message>
void SetTraceContext(Message& message, std::string_view context) {
  // Setting a field allocates, even for an empty value.
  if (context.empty() && message.traceparent().empty() && message.tracestate().empty()) return;
  message.set_traceparent(std::string(TraceparentIn(context)));
  message.set_tracestate(std::string(TracestateIn(context)));
}

// Makes `context` the thread's current one until the scope ends. This carries a context from a server's handler
// through the functions that it calls; a message carries it in a field of its own.
class TraceScope {
 public:
  // `context` must be valid or empty, and outlive the scope.
  explicit TraceScope(std::string_view context) : outer_(current_) { current_ = context; }
  ~TraceScope() { current_ = outer_; }
  TraceScope(const TraceScope&) = delete;
  TraceScope& operator=(const TraceScope&) = delete;

  // Empty if there is none.
  static std::string_view Current() { return current_; }

 private:
  static inline thread_local std::string_view current_;
  const std::string_view outer_;
};

// For a client's protobuf with these fields: drops what is malformed, and takes the scope's context if none is left.
template <typename Message>
void AdoptTraceparent(Message& message) {
  const std::string own = TraceContextOf(message);
  SetTraceContext(message, own.empty() ? TraceScope::Current() : own);
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_
