#include "apps/cli/commands/trace_output.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "support/text.h"

namespace troupe {
namespace {

using tracing::v1::Span;

// A chain of messages between actors can be thousands of spans deep.
constexpr size_t kMaxSpanIndent = 16;
constexpr size_t kSpanLimitOfNode = 1000;  // see tracing.proto

struct SpanRow {
  const Span* span;
  size_t depth = 0;
  std::string branch;  // the lines of the tree before the span's name
  std::string below;   // and before those of its children
};

// In depth-first order.
std::vector<SpanRow> SpanRows(const tracing::v1::GetTraceResponse& trace) {
  std::set<std::string> known;
  for (const Span& span : trace.spans()) known.insert(span.span_id());
  std::map<std::string, std::vector<const Span*>> children;
  std::vector<SpanRow> stack;
  for (auto span = trace.spans().rbegin(); span != trace.spans().rend(); ++span) {
    if (known.contains(span->parent_span_id())) {
      children[span->parent_span_id()].push_back(&*span);
    } else {
      stack.push_back({.span = &*span});
    }
  }
  std::vector<SpanRow> rows;
  while (!stack.empty()) {
    const SpanRow& row = rows.emplace_back(std::move(stack.back()));
    stack.pop_back();
    const std::vector<const Span*> latest_first = std::exchange(children[row.span->span_id()], {});
    for (const Span* child : latest_first) {
      const bool last = child == latest_first.front();
      const char* const indent = last ? "   " : "│  ";
      stack.push_back({child, row.depth + 1, row.below + (last ? "└─ " : "├─ "),
                       row.depth < kMaxSpanIndent ? row.below + indent : row.below});
    }
  }
  return rows;
}

std::string SpanMillis(int64_t nanos) { return absl::StrFormat("%.3f", static_cast<double>(nanos) / 1e6); }

std::string SpanStatusName(const Span& span) {
  return absl::StatusCodeToString(static_cast<absl::StatusCode>(span.code()));
}

std::map<std::string, std::string> SortedAttributes(const Span& span) {
  return {span.attributes().begin(), span.attributes().end()};
}

std::string SpanDetails(const Span& span) {
  std::vector<std::string> parts;
  for (const auto& [key, value] : SortedAttributes(span)) parts.push_back(Harmless(key) + "=" + AsWord(value));
  if (span.code() != 0) parts.push_back(absl::StrCat(SpanStatusName(span), ": ", Harmless(span.error())));
  return absl::StrJoin(parts, " ");
}

std::string SpanJson(const SpanRow& row, int64_t origin) {
  const Span& span = *row.span;
  JsonObject attributes;
  for (const auto& [key, value] : SortedAttributes(span)) attributes.Text(key, value);
  return JsonObject()
      .Text("span_id", span.span_id())
      .Text("parent_span_id", span.parent_span_id())
      .Number("depth", row.depth)
      .Text("name", span.name())
      .Text("kind", absl::AsciiStrToLower(Span::Kind_Name(span.kind())))
      .Text("node", span.node())
      .Text("start_unix_nanos", absl::StrCat(span.start_unix_nanos()))
      .Raw("offset_ms", SpanMillis(span.start_unix_nanos() - origin))
      .Raw("duration_ms", SpanMillis(span.duration_nanos()))
      .Raw("attributes", attributes.ToString())
      .Text("status", SpanStatusName(span))
      .Text("error", span.error())
      .ToString();
}

void PrintSpanLines(Printer& print, const std::string& id, const std::vector<SpanRow>& rows, int64_t origin) {
  const bool as_table = print.format() == Format::kTable;
  if (as_table && !rows.empty()) print.Line("trace " + id);
  Table table({{"NODE"}, {"OFFSET", true}, {"DURATION", true}, {"SPAN"}});
  for (const SpanRow& row : rows) {
    const Span& span = *row.span;
    const std::string offset = SpanMillis(span.start_unix_nanos() - origin);
    const std::string duration = SpanMillis(span.duration_nanos());
    if (as_table) {
      table.Add({Harmless(span.node()), offset + " ms", duration + " ms", row.branch + Harmless(span.name()),
                 SpanDetails(span)},
                span.code() == 0 ? Table::Tone::kPlain : Table::Tone::kWarning);
    } else {
      print.Line(absl::StrJoin(
          {Harmless(span.node()), offset, duration, absl::StrCat(row.depth), Harmless(span.name()), SpanDetails(span)},
          "\t"));
    }
  }
  table.Print(print);
}

void NoteMissingSpans(Printer& print, const tracing::v1::GetTraceResponse& trace) {
  std::map<std::string, size_t> counts;
  for (const Span& span : trace.spans()) {
    if (++counts[span.node()] != kSpanLimitOfNode) continue;
    print.Note(absl::StrCat("note: only the first ", Grouped(kSpanLimitOfNode), " spans of ", Harmless(span.node()),
                            " are shown"));
  }
  if (trace.unreachable_nodes().empty()) return;
  print.Note(absl::StrCat("note: spans may be missing from ", Harmless(absl::StrJoin(trace.unreachable_nodes(), ", ")),
                          ": unreachable"));
}

}  // namespace

void PrintTrace(Printer& print, const std::string& id, const tracing::v1::GetTraceResponse& trace) {
  const std::vector<SpanRow> rows = SpanRows(trace);
  // The CLI's own span is a root. Clock skew may put a node's span before it.
  int64_t origin = INT64_MAX;
  for (const SpanRow& row : rows) {
    if (row.depth == 0) origin = std::min(origin, row.span->start_unix_nanos());
  }
  if (print.format() != Format::kJson) {
    PrintSpanLines(print, id, rows, origin);
    return NoteMissingSpans(print, trace);
  }
  std::vector<std::string> spans;
  spans.reserve(rows.size());
  for (const SpanRow& row : rows) spans.push_back(SpanJson(row, origin));
  std::vector<std::string> unreachable;
  for (const std::string& node : trace.unreachable_nodes()) unreachable.push_back(JsonString(node));
  print.Line(JsonObject()
                 .Text("trace_id", id)
                 .Raw("spans", JsonArray(spans))
                 .Raw("unreachable_nodes", JsonArray(unreachable))
                 .ToString());
}

}  // namespace troupe
