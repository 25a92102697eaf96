// Records the spans of sampled requests. A request without a sampled context costs one test of an empty string wherever
// a span could begin.
//
// A context travels in its request, and not in the actor runtime's envelopes, so other messages pay nothing. A reminder
// stores none, or its trace would never end.
//
// Read next: trace_context.h.
#ifndef TROUPE_CLUSTER_TRACING_TRACER_H_
#define TROUPE_CLUSTER_TRACING_TRACER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/tracing/trace_context.h"

namespace troupe {

class Executor;
class Tracer;

// The values are those of OTLP and of troupe.tracing.v1.Span.
enum class SpanKind : uint8_t { kInternal = 1, kServer, kClient, kProducer, kConsumer };

// All text is valid UTF-8 of at most Tracer::kMaxTextBytes, or kMaxTracestateBytes.
struct SpanRecord {
  TraceContext context;
  uint64_t parent = 0;  // 0 for a root
  std::string name;
  SpanKind kind = SpanKind::kInternal;
  absl::Time start;
  Duration duration;
  std::vector<std::pair<std::string, std::string>> attributes;
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string error;
  std::string tracestate;
};

// A span in progress, or nothing if its request is not sampled. Copies share the span, which ends with the first call
// of End, or else as CANCELLED with the last copy. Thread-safe.
class TraceSpan {
 public:
  TraceSpan() = default;

  explicit operator bool() const { return state_ != nullptr; }
  // The context for its children; empty if there is no span.
  std::string_view context() const;
  // The same, but `parent` if there is no span, so that a context which is not sampled is passed on.
  std::string_view ContextOr(std::string_view parent) const { return state_ ? context() : parent; }
  std::string_view traceparent() const { return TraceparentIn(context()); }
  void SetAttribute(std::string_view key, std::string_view value) const;
  void End(const absl::Status& status = absl::OkStatus()) const {
    if (state_) Record(status);
  }

 private:
  friend class Tracer;
  class State;
  void Record(const absl::Status& status) const;

  std::shared_ptr<State> state_;
};

// Makes a callback that takes an absl::StatusOr end the span first.
template <typename Callback>
void EndSpanBefore(const TraceSpan& span, Callback& callback) {
  if (!span) return;
  callback = [span, then = std::move(callback)](auto result) mutable {
    span.End(result.status());
    then(std::move(result));
  };
}

// One for each node, owned by a shared_ptr. It keeps the newest spans in memory. Thread-safe.
class Tracer : public std::enable_shared_from_this<Tracer> {
 public:
  static constexpr size_t kMaxSpans = 8192;
  static constexpr size_t kMaxTextBytes = 256;

  // The executor must outlive all spans, or the call of Close.
  Tracer(const Executor& clock, std::string node) : clock_(clock), node_(std::move(node)) {}

  // No span may start afterwards, and those in progress are dropped. A server may hold some after its node has gone.
  void Close();

  const std::string& node() const { return node_; }

  // A child of `parent`, if that is a valid and sampled context. It inherits the tracestate.
  TraceSpan Start(std::string_view parent, std::string_view name, SpanKind kind = SpanKind::kInternal) {
    return parent.empty() ? TraceSpan() : StartChild(parent, name, kind);
  }
  // The same where a client's request arrives. One without a valid context begins a new trace, at the sample ratio.
  TraceSpan StartRequest(std::string_view parent, std::string_view name) {
    if (parent.empty() && sample_ratio_.load(std::memory_order_relaxed) == 0) return {};
    return StartChildOrRoot(parent, name);
  }
  // From 0, the default, to 1.
  void SetSampleRatio(double ratio) { sample_ratio_ = ratio; }

  // The first `limit` spans of a trace, in the order in which they ended.
  std::vector<SpanRecord> Find(std::string_view trace_id, size_t limit) const;

  // For an exporter. Spans are numbered from 0 as they end. `first` is above `from` if some have been evicted.
  struct Page {
    uint64_t first = 0;
    std::vector<SpanRecord> spans;
  };
  Page Read(uint64_t from, size_t limit) const;
  // The number of spans that have ended.
  uint64_t recorded() const;

 private:
  friend class TraceSpan;

  TraceSpan StartChild(std::string_view parent, std::string_view name, SpanKind kind);
  TraceSpan StartChildOrRoot(std::string_view parent, std::string_view name);
  TraceSpan Begin(const TraceContext& context, uint64_t parent, std::string_view tracestate, std::string_view name,
                  SpanKind kind);
  void Record(SpanRecord span, Instant started);

  const Executor& clock_;
  const std::string node_;
  std::atomic<double> sample_ratio_ = 0;

  mutable Mutex mutex_;
  std::deque<SpanRecord> spans_ TROUPE_GUARDED_BY(mutex_);
  uint64_t evicted_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRACING_TRACER_H_
