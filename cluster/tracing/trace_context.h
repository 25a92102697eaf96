// The identity of a span, as W3C Trace Context carries it between processes.
#ifndef TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_
#define TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_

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

// Makes `traceparent` the thread's current context until the scope ends. This carries a context from a server's handler
// through the functions that it calls; a message carries it in a field of its own.
class TraceScope {
 public:
  // `traceparent` must be valid or empty, and outlive the scope.
  explicit TraceScope(std::string_view traceparent) : outer_(current_) { current_ = traceparent; }
  ~TraceScope() { current_ = outer_; }
  TraceScope(const TraceScope&) = delete;
  TraceScope& operator=(const TraceScope&) = delete;

  // Empty if there is none.
  static std::string_view Current() { return current_; }

 private:
  static inline thread_local std::string_view current_;
  const std::string_view outer_;
};

// For a client's protobuf with a `traceparent` field: drops a malformed value, and fills an empty field from the scope.
template <typename Message>
void AdoptTraceparent(Message& message) {
  if (!message.traceparent().empty()) message.set_traceparent(ValidTraceparent(message.traceparent()));
  const std::string_view current = TraceScope::Current();
  if (!current.empty() && message.traceparent().empty()) message.set_traceparent(std::string(current));
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRACING_TRACE_CONTEXT_H_
