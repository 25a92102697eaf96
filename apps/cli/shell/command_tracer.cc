#include "apps/cli/shell/command_tracer.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/trace_output.h"
#include "cluster/tracing/trace_context.h"
#include "support/text.h"

namespace troupe {
namespace {

using tracing::v1::GetTraceResponse;

constexpr int kTraceFetches = 3;
constexpr absl::Duration kTraceFetchPause = absl::Milliseconds(50);

bool ReachedNoNode(const Command& command, ExitCode code) {
  return !command.passes_exit_code && (code == ExitCode::kUsage || code == ExitCode::kNoConnection);
}

// A span is recorded when it ends, which may be just after the reply, and after its children.
bool AwaitsSpans(const GetTraceResponse& trace, const std::string& root) {
  if (!trace.unreachable_nodes().empty()) return false;
  std::set<std::string> known = {root};
  for (const auto& span : trace.spans()) known.insert(span.span_id());
  return trace.spans().empty() ||
         std::ranges::any_of(trace.spans(), [&](const auto& span) { return !known.contains(span.parent_span_id()); });
}

absl::StatusOr<GetTraceResponse> FetchSettledTrace(CommandCall call, const TraceContext& root) {
  for (int fetches = 1;; ++fetches) {
    absl::StatusOr<GetTraceResponse> trace = call.tracer->GetTrace(root.TraceId(), call.invocation.settings.timeout);
    if (!trace.ok() || fetches == kTraceFetches || !AwaitsSpans(*trace, root.SpanId())) return trace;
    absl::SleepFor(kTraceFetchPause);
  }
}

std::string UnreadableTraceNote(const std::string& id, const absl::Status& error) {
  const std::string note = absl::StrCat("note: cannot read trace ", id, ": ", Harmless(std::string(error.message())));
  const char* const remedy = absl::IsPermissionDenied(error) || absl::IsUnauthenticated(error)
                                 ? "a user with the monitor permission can run"
                                 : "to try again";
  return absl::StrCat(note, "\n  ", remedy, ": troupe trace ", id);
}

// The command's own output keeps stdout to itself.
void PrintTraceToStderr(CommandCall call, const std::string& id, const GetTraceResponse& trace) {
  Console& console = call.print.console();
  console.out.flush();
  console.ClearProgress();
  Console errors{.out = console.err, .err = console.err, .color_out = console.color_err};
  Settings settings = call.invocation.settings;
  if (settings.format != Format::kJson) settings.format = Format::kTable;
  Printer print(errors, settings, "");
  PrintTrace(print, id, trace);
  console.err.flush();
}

}  // namespace

ExitCode RunWithTrace(CommandCall call, CommandFunction run) {
  if (!call.invocation.command->traceable) return run(call);
  const TraceContext context = TraceContext::NewTrace();
  tracing::v1::Span root;
  root.set_span_id(context.SpanId());
  root.set_name(absl::StrCat("troupe ", Absl(call.invocation.command->name)));
  root.set_kind(tracing::v1::Span::CLIENT);
  root.set_node("(cli)");
  const ExitCode code = call.tracer->WithTraceparent(context.Traceparent(), call, [&](CommandCall traced) {
    root.set_start_unix_nanos(absl::GetCurrentTimeNanos());
    const auto started = std::chrono::steady_clock::now();
    const ExitCode result = run(traced);
    root.set_duration_nanos(std::chrono::nanoseconds(std::chrono::steady_clock::now() - started).count());
    return result;
  });
  if (ReachedNoNode(*call.invocation.command, code)) return code;
  const std::string id = context.TraceId();
  absl::StatusOr<GetTraceResponse> trace =
      call.print.interrupted() ? absl::CancelledError("interrupted") : FetchSettledTrace(call, context);
  if (!trace.ok()) {
    call.print.Note(UnreadableTraceNote(id, trace.status()));
    return code;
  }
  const bool recorded = !trace->spans().empty();
  *trace->add_spans() = std::move(root);
  PrintTraceToStderr(call, id, *trace);
  if (!recorded && call.print.format() != Format::kJson) {
    call.print.Note("note: no node has finished a span of this command");
  }
  return code;
}

static ExitCode RunTrace(CommandCall call) {
  std::string id = absl::AsciiStrToLower(call.invocation.arguments[0].text);
  if (const auto context = TraceContext::Parse(id)) id = context->TraceId();
  if (id.size() != 32 || !std::ranges::all_of(id, absl::ascii_isxdigit)) {
    return UsageError(call, absl::StrCat(Quoted(call.invocation.arguments[0].text, kMaxShownValueBytes),
                                         " is neither a trace ID of 32 hexadecimal digits nor a traceparent"));
  }
  const absl::StatusOr<GetTraceResponse> trace = call.tracer->GetTrace(id, call.invocation.settings.timeout);
  if (!trace.ok()) return call.print.Failed(trace.status(), Effect::kReads);
  PrintTrace(call.print, id, *trace);
  if (!trace->spans().empty()) return ExitCode::kDone;
  call.print.Note("no spans: the trace was not sampled, or is too old; nodes keep only their latest spans, in memory");
  return ExitCode::kNo;
}

Command DefineTrace() {
  return {.name = "trace",
          .run = RunTrace,
          .arguments = {{.name = "ID"}},
          .summary = "print the spans of a recent trace, from all nodes",
          .details =
              "ID is what --trace printed, or the trace ID or traceparent of any sampled request. This also\n"
              "shows spans that ended after the reply, such as those of an actor's outbox. Each node keeps\n"
              "its last 8,192 spans in memory. Exits with 1 if there are none. Needs the monitor permission.\n"
              "The plain columns are node, offset and duration in milliseconds, depth, name and details.",
          .examples = "trace 4bf92f3577b34da6a3ce929d0e0e4736\ntrace 4bf92f3577b34da6a3ce929d0e0e4736 -o json",
          .traceable = false};
}

}  // namespace troupe
