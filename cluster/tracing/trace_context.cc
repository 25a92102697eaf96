#include "cluster/tracing/trace_context.h"

#include <random>

#include "absl/strings/str_format.h"
#include "actor/base/random.h"

namespace troupe {
namespace {

// "00-" TRACE_ID "-" SPAN_ID "-" FLAGS
constexpr size_t kTraceparentBytes = 55;

std::optional<uint64_t> ParseLowerHex(std::string_view digits) {
  uint64_t value = 0;
  for (const char digit : digits) {
    const size_t position = std::string_view("0123456789abcdef").find(digit);
    if (position == std::string_view::npos) return std::nullopt;
    value = value << 4 | position;
  }
  return value;
}

// IDs must be unique across clusters and restarts, so they do not come from the node's seeded generator.
uint64_t RandomTraceWord() {
  thread_local Random generator = [] {
    std::random_device device;
    return Random(std::uniform_int_distribution<uint64_t>()(device));
  }();
  return 1 + generator.Below(UINT64_MAX);
}

}  // namespace

std::optional<TraceContext> TraceContext::Parse(std::string_view traceparent) {
  if (traceparent.size() < kTraceparentBytes) return std::nullopt;
  if (traceparent[2] != '-' || traceparent[35] != '-' || traceparent[52] != '-') return std::nullopt;
  const std::optional<uint64_t> version = ParseLowerHex(traceparent.substr(0, 2));
  const std::optional<uint64_t> high = ParseLowerHex(traceparent.substr(3, 16));
  const std::optional<uint64_t> low = ParseLowerHex(traceparent.substr(19, 16));
  const std::optional<uint64_t> span = ParseLowerHex(traceparent.substr(36, 16));
  const std::optional<uint64_t> flags = ParseLowerHex(traceparent.substr(53, 2));
  if (!version || !high || !low || !span || !flags) return std::nullopt;
  if (*version == 0xff || (*high == 0 && *low == 0) || *span == 0) return std::nullopt;
  // Later versions may append fields.
  const bool longer = traceparent.size() > kTraceparentBytes;
  if (longer && (*version == 0 || traceparent[kTraceparentBytes] != '-')) return std::nullopt;
  return TraceContext{*high, *low, *span, (*flags & 1) != 0};
}

TraceContext TraceContext::NewTrace() { return {RandomTraceWord(), RandomTraceWord(), RandomTraceWord(), true}; }

TraceContext TraceContext::NewChild() const { return {trace_high, trace_low, RandomTraceWord(), sampled}; }

std::string TraceContext::Traceparent() const {
  return absl::StrFormat("00-%s-%s-%s", TraceId(), SpanId(), sampled ? "01" : "00");
}

std::string TraceContext::TraceId() const { return absl::StrFormat("%016x%016x", trace_high, trace_low); }

std::string TraceContext::SpanId() const { return absl::StrFormat("%016x", span); }

std::string ValidTraceparent(std::string_view traceparent) {
  const std::optional<TraceContext> context = TraceContext::Parse(traceparent);
  return context ? context->Traceparent() : "";
}

}  // namespace troupe
