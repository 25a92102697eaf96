#include "cluster/tracing/tracer.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "absl/strings/escaping.h"
#include "actor/executor/executor.h"
#include "support/utf8.h"

namespace troupe {
namespace {

// Attributes and errors may quote a user's bytes, and protobuf accepts only UTF-8.
std::string SpanText(std::string_view text) {
  const std::string_view head = text.substr(0, Tracer::kMaxTextBytes);
  if (IsUtf8(head)) return std::string(head);
  return absl::CHexEscape({head.data(), head.size()}).substr(0, Tracer::kMaxTextBytes);
}

}  // namespace

class TraceSpan::State {
 public:
  State(std::shared_ptr<Tracer> tracer, SpanRecord record)
      : tracer_(std::move(tracer)),
        context_(record.context.Traceparent() + (record.tracestate.empty() ? "" : " ") + record.tracestate),
        started_(tracer_->clock_.Now()),
        record_(std::move(record)) {}
  ~State() { End(absl::CancelledError("abandoned")); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  const std::string& context() const { return context_; }

  void SetAttribute(std::string_view key, std::string_view value) {
    MutexLock lock(mutex_);
    if (!record_) return;
    std::erase_if(record_->attributes, [key](const auto& attribute) { return attribute.first == key; });
    record_->attributes.emplace_back(key, SpanText(value));
  }

  void End(const absl::Status& status) {
    MutexLock lock(mutex_);
    if (!record_) return;
    record_->code = status.code();
    // A parser's message quotes the request, which may hold a secret value.
    if (!absl::IsInvalidArgument(status)) record_->error = SpanText({status.message().data(), status.message().size()});
    tracer_->Record(std::move(*record_), started_);
    record_.reset();
  }

 private:
  const std::shared_ptr<Tracer> tracer_;
  const std::string context_;
  const Instant started_;
  Mutex mutex_;
  std::optional<SpanRecord> record_ TROUPE_GUARDED_BY(mutex_);  // empty once it has ended
};

std::string_view TraceSpan::context() const { return state_ ? state_->context() : std::string_view(); }

void TraceSpan::SetAttribute(std::string_view key, std::string_view value) const {
  if (state_) state_->SetAttribute(key, value);
}

void TraceSpan::Record(const absl::Status& status) const { state_->End(status); }

TraceSpan Tracer::StartChild(std::string_view parent, std::string_view name, SpanKind kind) {
  const std::optional<TraceContext> context = TraceContext::Parse(TraceparentIn(parent));
  if (!context || !context->sampled) return {};
  return Begin(context->NewChild(), context->span, TracestateIn(parent), name, kind);
}

TraceSpan Tracer::StartChildOrRoot(std::string_view parent, std::string_view name) {
  if (TraceContext::Parse(TraceparentIn(parent))) return StartChild(parent, name, SpanKind::kServer);
  const TraceContext root = TraceContext::NewTrace();
  const double draw = std::ldexp(static_cast<double>(root.trace_low >> 11), -53);  // in [0, 1)
  return draw < sample_ratio_ ? Begin(root, /*parent=*/0, /*tracestate=*/"", name, SpanKind::kServer) : TraceSpan();
}

TraceSpan Tracer::Begin(const TraceContext& context, uint64_t parent, std::string_view tracestate,
                        std::string_view name, SpanKind kind) {
  SpanRecord record{.context = context,
                    .parent = parent,
                    .name = SpanText(name),
                    .kind = kind,
                    .start = clock_.WallTime(),
                    .tracestate = std::string(tracestate)};
  TraceSpan span;
  span.state_ = std::make_shared<TraceSpan::State>(shared_from_this(), std::move(record));
  return span;
}

void Tracer::Close() {
  MutexLock lock(mutex_);
  closed_ = true;
}

void Tracer::Record(SpanRecord span, Instant started) {
  MutexLock lock(mutex_);
  if (closed_) return;
  span.duration = clock_.Now() - started;
  spans_.push_back(std::move(span));
  if (spans_.size() <= kMaxSpans) return;
  spans_.pop_front();
  ++evicted_;
}

std::vector<SpanRecord> Tracer::Find(std::string_view trace_id, size_t limit) const {
  const std::optional<TraceContext> trace = TraceContext::Parse("00-" + std::string(trace_id) + "-0000000000000001-01");
  std::vector<SpanRecord> found;
  if (!trace) return found;
  MutexLock lock(mutex_);
  for (const SpanRecord& span : spans_) {
    if (found.size() == limit) break;
    if (span.context.trace_low == trace->trace_low && span.context.trace_high == trace->trace_high) {
      found.push_back(span);
    }
  }
  return found;
}

Tracer::Page Tracer::Read(uint64_t from, size_t limit) const {
  MutexLock lock(mutex_);
  Page page{.first = std::max(from, evicted_)};
  for (size_t i = page.first - evicted_; i < spans_.size() && page.spans.size() < limit; ++i) {
    page.spans.push_back(spans_[i]);
  }
  return page;
}

uint64_t Tracer::recorded() const {
  MutexLock lock(mutex_);
  return evicted_ + spans_.size();
}

}  // namespace troupe
