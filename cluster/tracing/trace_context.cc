#include "cluster/tracing/trace_context.h"

#include <algorithm>
#include <random>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "actor/base/random.h"

namespace troupe {
namespace {

// "00-" TRACE_ID "-" SPAN_ID "-" FLAGS
constexpr size_t kTraceparentBytes = 55;

// W3C Trace Context, "tracestate Header".
constexpr size_t kMaxTracestateEntries = 32;
constexpr size_t kMaxTracestateKeyOrValueBytes = 256;
constexpr size_t kLongTracestateEntryBytes = 128;

bool IsTracestateEntry(absl::string_view entry) {
  const size_t equals = entry.find('=');
  if (equals == absl::string_view::npos) return false;
  const absl::string_view key = entry.substr(0, equals);
  const absl::string_view value = entry.substr(equals + 1);
  if (key.empty() || value.empty() || std::max(key.size(), value.size()) > kMaxTracestateKeyOrValueBytes) return false;
  return absl::ascii_isalnum(key.front()) &&
         key.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-*/@") == absl::string_view::npos &&
         std::ranges::all_of(value, [](char c) { return absl::ascii_isprint(c) && c != '='; });
}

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

std::string ValidTracestate(std::string_view tracestate) {
  std::vector<absl::string_view> entries;
  size_t bytes = 0;  // with a comma after each entry
  for (absl::string_view entry : absl::StrSplit(absl::string_view(tracestate.data(), tracestate.size()), ',')) {
    entry = absl::StripAsciiWhitespace(entry);
    if (!IsTracestateEntry(entry)) continue;
    entries.push_back(entry);
    bytes += entry.size() + 1;
    if (entries.size() == kMaxTracestateEntries) break;
  }
  // The specification drops long entries first, and then those at the end.
  while (bytes > kMaxTracestateBytes + 1) {
    auto dropped = std::find_if(entries.rbegin(), entries.rend(),
                                [](absl::string_view entry) { return entry.size() > kLongTracestateEntryBytes; });
    if (dropped == entries.rend()) dropped = entries.rbegin();
    bytes -= dropped->size() + 1;
    entries.erase(dropped.base() - 1);
  }
  return absl::StrJoin(entries, ",");
}

std::string ValidTraceContext(std::string_view traceparent, std::string_view tracestate) {
  std::string context = ValidTraceparent(traceparent);
  if (context.empty() || tracestate.empty()) return context;
  const std::string state = ValidTracestate(tracestate);
  if (!state.empty()) context.append(" ").append(state);
  return context;
}

std::string_view TraceparentIn(std::string_view context) { return context.substr(0, context.find(' ')); }

std::string_view TracestateIn(std::string_view context) {
  const size_t space = context.find(' ');
  return space == std::string_view::npos ? std::string_view() : context.substr(space + 1);
}

}  // namespace troupe
