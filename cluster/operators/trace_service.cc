#include "cluster/operators/trace_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "cluster/tracing/tracer.h"

namespace troupe {

struct FindLocalSpans {
  using Result = tracing::v1::GetTraceResponse;
  std::string trace_id;
};

struct CollectTrace {
  using Result = tracing::v1::GetTraceResponse;
  std::string trace_id;
  Duration timeout;
};

struct ListLocalTraces {
  using Result = tracing::v1::ListTracesResponse;
};

struct CollectTraceList {
  using Result = tracing::v1::ListTracesResponse;
  Duration timeout;
};

template <>
struct WireFormat<ListLocalTraces> {
  using Proto = tracing::v1::ListTracesRequest;
  static constexpr std::string_view kName = "tracing.ListLocalTraces";
  static Proto ToProto(ListLocalTraces) { return {}; }
  static absl::StatusOr<ListLocalTraces> FromProto(const Proto&) { return ListLocalTraces{}; }
};

template <>
struct WireFormat<FindLocalSpans> {
  using Proto = tracing::v1::GetTraceRequest;
  static constexpr std::string_view kName = "tracing.FindLocalSpans";
  static Proto ToProto(FindLocalSpans find) {
    Proto proto;
    proto.set_trace_id(std::move(find.trace_id));
    return proto;
  }
  static absl::StatusOr<FindLocalSpans> FromProto(const Proto& proto) { return FindLocalSpans{proto.trace_id()}; }
};

namespace {

using tracing::v1::GetTraceResponse;
using tracing::v1::ListTracesResponse;

constexpr size_t kMaxSpansOfNode = 1000;
constexpr size_t kSpansForListing = 2000;
constexpr int kMaxListedTraces = 100;
// Below the 4 MiB that gRPC clients accept by default.
constexpr size_t kMaxTraceBytes = 4'000'000;
constexpr Duration kMaxReportWait = absl::Seconds(2);
constexpr size_t kReporterMailbox = 64;

std::string TraceReporterName(const std::string& node) { return "traces@" + node; }

void DescribeSpan(const SpanRecord& record, const std::string& node, tracing::v1::Span& span) {
  span.set_trace_id(record.context.TraceId());
  span.set_span_id(record.context.SpanId());
  if (record.parent != 0) span.set_parent_span_id(TraceContext{.span = record.parent}.SpanId());
  span.set_name(record.name);
  span.set_kind(static_cast<tracing::v1::Span::Kind>(record.kind));
  span.set_node(node);
  span.set_start_unix_nanos(absl::ToUnixNanos(record.start));
  span.set_duration_nanos(absl::ToInt64Nanoseconds(record.duration));
  for (const auto& [key, value] : record.attributes) (*span.mutable_attributes())[key] = value;
  span.set_code(static_cast<int32_t>(record.code));
  span.set_error(record.error);
}

// Joins parts of traces, which may be single spans.
class TraceList {
 public:
  void Add(const ListTracesResponse::Trace& part) {
    const auto [place, is_new] = traces_.try_emplace(part.first().trace_id(), part);
    if (is_new) return;
    ListTracesResponse::Trace& trace = place->second;
    const bool earlier = part.first().start_unix_nanos() < trace.first().start_unix_nanos();
    if (earlier) *trace.mutable_first() = part.first();
    if (!part.actor().empty() && (earlier || trace.actor().empty())) trace.set_actor(part.actor());
    trace.set_end_unix_nanos(std::max(trace.end_unix_nanos(), part.end_unix_nanos()));
    trace.set_spans(trace.spans() + part.spans());
    trace.set_failed_spans(trace.failed_spans() + part.failed_spans());
  }

  void MoveLatestTo(ListTracesResponse& response) {
    auto& traces = *response.mutable_traces();
    for (auto& [id, trace] : traces_) *traces.Add() = std::move(trace);
    std::stable_sort(traces.pointer_begin(), traces.pointer_end(), [](const auto* a, const auto* b) {
      return a->first().start_unix_nanos() > b->first().start_unix_nanos();
    });
    if (traces.size() > kMaxListedTraces) traces.DeleteSubrange(kMaxListedTraces, traces.size() - kMaxListedTraces);
  }

 private:
  std::map<std::string, ListTracesResponse::Trace> traces_;
};

ListTracesResponse::Trace TraceOfSpan(const SpanRecord& span, const std::string& node) {
  ListTracesResponse::Trace trace;
  DescribeSpan(span, node, *trace.mutable_first());
  trace.set_end_unix_nanos(absl::ToUnixNanos(span.start + span.duration));
  trace.set_spans(1);
  trace.set_failed_spans(span.code == absl::StatusCode::kOk ? 0 : 1);
  for (const auto& [key, value] : span.attributes) {
    if (key == "troupe.actor") trace.set_actor(value);
  }
  return trace;
}

}  // namespace

class TraceReporter : public Actor<TraceReporter> {
 public:
  static constexpr bool kReentrant = true;  // it asks itself, too

  explicit TraceReporter(Cluster* cluster) : cluster_(*cluster) {}

  GetTraceResponse Handle(const FindLocalSpans& find, Context&) {
    const Tracer& tracer = cluster_.tracer();
    GetTraceResponse response;
    for (const SpanRecord& span : tracer.Find(find.trace_id, kMaxSpansOfNode)) {
      DescribeSpan(span, tracer.node(), *response.add_spans());
    }
    return response;
  }

  Task<GetTraceResponse> Handle(CollectTrace collect, Context&) {
    std::vector<std::pair<std::string, Future<GetTraceResponse>>> parts =
        AskAll(FindLocalSpans{collect.trace_id}, collect.timeout);
    GetTraceResponse response;
    size_t bytes = 0;
    for (auto& [node, pending] : parts) {
      const absl::StatusOr<GetTraceResponse> part = co_await std::move(pending);
      if (part.ok() && bytes + part->ByteSizeLong() <= kMaxTraceBytes) {
        bytes += part->ByteSizeLong();
        response.mutable_spans()->MergeFrom(part->spans());
      } else {
        response.add_unreachable_nodes(node);
      }
    }
    std::stable_sort(response.mutable_spans()->pointer_begin(), response.mutable_spans()->pointer_end(),
                     [](const auto* a, const auto* b) { return a->start_unix_nanos() < b->start_unix_nanos(); });
    co_return response;
  }

  ListTracesResponse Handle(ListLocalTraces, Context&) {
    const Tracer& tracer = cluster_.tracer();
    const uint64_t recorded = tracer.recorded();
    const Tracer::Page page = tracer.Read(recorded - std::min<uint64_t>(recorded, kSpansForListing), kSpansForListing);
    TraceList list;
    for (const SpanRecord& span : page.spans) list.Add(TraceOfSpan(span, tracer.node()));
    ListTracesResponse response;
    list.MoveLatestTo(response);
    return response;
  }

  Task<ListTracesResponse> Handle(CollectTraceList collect, Context&) {
    std::vector<std::pair<std::string, Future<ListTracesResponse>>> parts = AskAll(ListLocalTraces(), collect.timeout);
    ListTracesResponse response;
    TraceList list;
    for (auto& [node, pending] : parts) {
      const absl::StatusOr<ListTracesResponse> part = co_await std::move(pending);
      if (!part.ok()) {
        response.add_unreachable_nodes(node);
        continue;
      }
      for (const ListTracesResponse::Trace& trace : part->traces()) list.Add(trace);
    }
    list.MoveLatestTo(response);
    co_return response;
  }

 private:
  template <typename M>
  std::vector<std::pair<std::string, Future<ResultOf<M>>>> AskAll(const M& message, Duration timeout) {
    std::vector<std::pair<std::string, Future<ResultOf<M>>>> parts;
    for (const swim::Member& member : cluster_.Members()) {
      if (member.state == swim::State::kLeft) continue;
      const auto reporter = cluster_.Lookup<TraceReporter>(TraceReporterName(member.node.name));
      parts.emplace_back(member.node.name, reporter.ok() ? reporter->Ask(M(message), timeout)
                                                         : ResolvedFuture<ResultOf<M>>(reporter.status()));
    }
    return parts;
  }

  Cluster& cluster_;
};

void TraceService::Expose(Cluster& cluster) { cluster.Expose<TraceReporter, FindLocalSpans, ListLocalTraces>(); }

TraceService::TraceService(Cluster& cluster)
    : reporter_(cluster.system().Spawn<TraceReporter>(SpawnOptions{.mailbox_capacity = kReporterMailbox}, &cluster)) {
  // This cannot fail: no other actor has such a name.
  cluster.Register(TraceReporterName(cluster.self().name), reporter_).IgnoreError();
}

void TraceService::GetTrace(const tracing::v1::GetTraceRequest& request, Duration timeout,
                            Done<GetTraceResponse> done) const {
  const std::string& id = request.trace_id();
  if (id.size() != 32 || !TraceContext::Parse("00-" + id + "-0000000000000001-01")) {
    return done(absl::InvalidArgumentError(
        "a trace ID is 32 lower-case hexadecimal digits, not all zero, as in the second part of a traceparent"));
  }
  reporter_.Ask(CollectTrace{id, std::min(timeout / 2, kMaxReportWait)}, timeout).Then(std::move(done));
}

void TraceService::ListTraces(const tracing::v1::ListTracesRequest&, Duration timeout,
                              Done<ListTracesResponse> done) const {
  reporter_.Ask(CollectTraceList{std::min(timeout / 2, kMaxReportWait)}, timeout).Then(std::move(done));
}

}  // namespace troupe
