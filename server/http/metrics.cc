#include "server/http/metrics.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/app/app_host.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/storage/busy_time.h"
#include "server/access/audit_log.h"
#include "server/http/metrics_text.h"
#include "server/http/process_stats.h"
#include "server/otlp/otlp_stats.h"
#include "server/websocket/websocket_server.h"
#include "support/version.h"

namespace troupe {
namespace {

constexpr Duration kReplicaStatesTimeout = absl::Milliseconds(500);

void AddWebSockets(const WebSocketStats& stats, MetricsText& page) {
  page.Gauge("troupe_websocket_connections", "Open WebSocket connections.", {}, static_cast<double>(stats.connections));
  page.Gauge("troupe_websocket_open_calls", "Calls and streams in progress on WebSockets.", {},
             static_cast<double>(stats.open_calls));
  page.Gauge("troupe_websocket_queued_bytes", "Bytes of responses that wait for WebSocket clients.", {},
             static_cast<double>(stats.queued_bytes));
  page.Counter("troupe_websocket_calls_total", "Calls that WebSocket clients started, even if rejected.", {},
               static_cast<double>(stats.calls));
  for (const auto& [direction, bytes] :
       {std::pair("received", stats.received_bytes.load()), std::pair("sent", stats.sent_bytes.load())}) {
    page.Counter("troupe_websocket_bytes_total", "Bytes received and sent on WebSockets, without TLS.",
                 {{"direction", direction}}, static_cast<double>(bytes));
  }
  for (size_t i = 0; i < kWebSocketFaultNames.size(); ++i) {
    page.Counter("troupe_websocket_rejected_total",
                 "Connections refused or closed: origin, access, protocol, timeout or overload.",
                 {{"reason", kWebSocketFaultNames[i]}}, static_cast<double>(stats.faults[i]));
  }
}

void AddTracing(const Tracer& tracer, const OtlpStats& stats, MetricsText& page) {
  page.Counter("troupe_spans_recorded_total", "Spans that have ended on this node.", {},
               static_cast<double>(tracer.recorded()));
  page.Counter("troupe_spans_exported_total", "Spans that the OTLP collector has accepted.", {},
               static_cast<double>(stats.exported));
  for (const auto& [reason, count] :
       {std::pair("overflow", stats.evicted.load()), std::pair("rejected", stats.rejected.load())}) {
    page.Counter("troupe_spans_dropped_total", "Spans that will never reach the OTLP collector.", {{"reason", reason}},
                 static_cast<double>(count));
  }
  page.Counter("troupe_span_export_failures_total", "Failed requests to the OTLP collector, even if retried.", {},
               static_cast<double>(stats.failed_requests));
}

void AddMembers(Cluster& cluster, const Routes& routes, MetricsText& page) {
  std::map<swim::State, int> by_state = {{swim::State::kDead, static_cast<int>(routes.UnknownNodes().size())}};
  for (const swim::Member& member : cluster.Members()) ++by_state[member.state];
  for (const auto& [state, name] : {std::pair{swim::State::kAlive, "alive"},
                                    {swim::State::kSuspect, "suspect"},
                                    {swim::State::kDead, "dead"},
                                    {swim::State::kLeft, "left"}}) {
    page.Gauge("troupe_members", "Cluster members by state, as seen by this node.", {{"state", name}}, by_state[state]);
  }
  for (const auto& [member, time] : cluster.RoundTrips()) {
    page.Gauge("troupe_swim_round_trip_seconds", "Round-trip time of the last probe of a member, in seconds.",
               {{"member", member}}, absl::ToDoubleSeconds(time));
  }
}

void AddHealth(const Health& health, MetricsText& page) {
  const std::map<std::string, Problem> problems = health.Problems();
  page.Gauge("troupe_problems", "Number of active health problems known to this node.", {},
             static_cast<double>(problems.size()));
  for (const auto& [subject, problem] : problems) {
    page.Gauge("troupe_problem_active", "1 for each active health problem known to this node.", {{"subject", subject}},
               1);
  }
  for (const auto& [subject, warning] : health.Warnings()) {
    page.Gauge("troupe_warning_active", "1 for each active warning about this node or its clients.",
               {{"subject", subject}}, 1);
  }
  page.Gauge("troupe_executor_hung", "1 while the worker threads run no actors.", {}, health.workers().hung());
}

void AddLanes(const TcpTransport& transport, MetricsText& page) {
  for (const auto& [lane, name] : {std::pair{Lane::kControl, "control"},
                                   {Lane::kRaft, "raft"},
                                   {Lane::kActors, "actors"},
                                   {Lane::kBulk, "bulk"},
                                   {Lane::kBeats, "beats"}}) {
    const LaneStats stats = transport.Stats(lane);
    const auto count = [&page, lane = name](const std::string& what, const std::string& help, const std::string& label,
                                            const std::string& value, uint64_t number) {
      page.Counter(what, help, {{"lane", lane}, {label, value}}, static_cast<double>(number));
    };
    constexpr char kFrames[] = "troupe_lane_frames_total", kFramesHelp[] = "Frames exchanged with peers, in or out.";
    constexpr char kBytes[] = "troupe_lane_bytes_total", kBytesHelp[] = "Bytes exchanged with peers, in or out.";
    constexpr char kDropped[] = "troupe_lane_dropped_frames_total";
    constexpr char kDroppedHelp[] = "Outgoing frames dropped because the queue was full or they were late.";
    count(kFrames, kFramesHelp, "direction", "in", stats.frames_in);
    count(kFrames, kFramesHelp, "direction", "out", stats.frames_out);
    count(kBytes, kBytesHelp, "direction", "in", stats.bytes_in);
    count(kBytes, kBytesHelp, "direction", "out", stats.bytes_out);
    count(kDropped, kDroppedHelp, "reason", "full", stats.dropped_full);
    count(kDropped, kDroppedHelp, "reason", "late", stats.dropped_late);
    for (const auto& [protocol, open] :
         {std::pair{"grpc", stats.grpc_connections}, {"tcp", stats.connections - stats.grpc_connections}}) {
      page.Gauge("troupe_lane_connections", "Open connections to other nodes, by grpc or tcp.",
                 {{"lane", name}, {"protocol", protocol}}, static_cast<double>(open));
    }
  }
}

void AddTls(const TlsState& state, MetricsText& page) {
  page.Gauge("troupe_tls_certificate_expiry_timestamp_seconds",
             "When the node's certificate or one of its intermediates expires, in Unix time.", {},
             static_cast<double>(absl::ToUnixSeconds(state.certificate_expires)));
  page.Gauge("troupe_tls_ca_expiry_timestamp_seconds", "When the CA of the node's certificate expires, in Unix time.",
             {}, static_cast<double>(absl::ToUnixSeconds(state.ca_expires)));
  page.Gauge("troupe_tls_last_reload_successful",
             "0 while the TLS files on disk are invalid and older ones are in use.", {}, state.reload_error.ok());
  page.Counter("troupe_tls_reloads_total", "Times that changed TLS files were loaded.", {},
               static_cast<double>(state.reloads));
  page.Counter("troupe_tls_failed_handshakes_total", "Incoming TLS handshakes that failed or timed out.", {},
               static_cast<double>(state.failed_handshakes));
}

void AddAudit(const AuditLog::Counts& counts, MetricsText& page) {
  for (const auto& [code, count] :
       {std::pair{"UNAUTHENTICATED", counts.unauthenticated}, {"PERMISSION_DENIED", counts.permission_denied}}) {
    page.Counter("troupe_access_denials_total", "Requests denied as UNAUTHENTICATED or PERMISSION_DENIED.",
                 {{"code", code}}, static_cast<double>(count));
  }
  page.Counter("troupe_audit_actions_total", "Administrative actions that were audited.", {},
               static_cast<double>(counts.actions));
  page.Counter("troupe_audit_suppressed_lines_total", "Audit lines that the rate limits left out.", {},
               static_cast<double>(counts.suppressed));
}

void AddProcess(const App& app, MetricsText& page) {
  const std::optional<ProcessStats> stats = ReadProcessStats();
  if (!stats.has_value()) return;
  const auto add = [&](const std::string& name, const char* help, auto value) {
    // Only the prefix troupe_ is reserved, so an application may export these names itself.
    if (std::ranges::count(app.metrics(), name, &App::MetricSpec::name) > 0) return;
    if (name.ends_with("_total")) return page.Counter(name, help, {}, static_cast<double>(value));
    page.Gauge(name, help, {}, static_cast<double>(value));
  };
  add("process_cpu_seconds_total", "User and system CPU time, in seconds.", stats->cpu_seconds);
  add("process_start_time_seconds", "When the process started, in Unix time.", stats->start_time_seconds);
  add("process_resident_memory_bytes", "Resident memory, in bytes.", stats->resident_bytes);
  add("process_virtual_memory_bytes", "Virtual memory, in bytes.", stats->virtual_bytes);
  add("process_threads", "Threads in the process.", stats->threads);
  add("process_open_fds", "Open file descriptors.", stats->open_fds);
  add("process_max_fds", "The limit on open file descriptors.", stats->max_fds);
}

// Nothing for a thread of a pool, whose work another thread could take, or one that does little.
std::optional<std::string> SerialResourceOf(const std::string& thread) {
  if (thread.starts_with("rocksdb:high")) return "flush";
  if (thread.starts_with("rocksdb:low")) return "compaction";
  if (thread.ends_with("_loop") || thread.ends_with("_lane") || thread == "log_writer") return thread;
  return std::nullopt;
}

void AddSerialResources(MetricsText& page) {
  std::map<BusyTime::Name, double> times = BusyTime::OfProcess();
  std::map<std::string, int> threads_of;
  for (const ThreadTime& thread : ReadThreadTimes()) {
    const std::optional<std::string> resource = SerialResourceOf(thread.name);
    if (resource.has_value()) times[{*resource, std::to_string(threads_of[*resource]++)}] = thread.cpu_seconds;
  }
  for (const auto& [name, seconds] : times) {
    page.Counter("troupe_serial_cpu_seconds_total", "CPU time of each resource that can use only one core, in seconds.",
                 {{"resource", name.first}, {"index", name.second}}, seconds);
  }
}

void AddApp(const App& app, MetricsText& page) {
  for (const App::MetricSpec& metric : app.metrics()) {
    if (metric.counter) {
      page.Counter(metric.name, metric.help, {}, metric.read());
    } else {
      page.Gauge(metric.name, metric.help, {}, metric.read());
    }
  }
}

}  // namespace

void AnswerMetrics(const NodeParts& parts, HttpServer::Respond respond) {
  parts.node.kv()
      .router()
      .StatesHere(kReplicaStatesTimeout)
      .Then([parts, respond = std::move(respond)](absl::StatusOr<std::vector<std::optional<ShardState>>> states) {
        respond([parts, states = std::move(states)] {
          MetricsText page;
          page.Gauge("troupe_build_info", "Always 1; the label holds the Troupe version.",
                     {{"version", kProductVersion}}, 1);
          AddStoreMetrics(parts, states.value_or(std::vector<std::optional<ShardState>>()), page);
          AddActorMetrics(parts, page);
          AddWebSockets(parts.websocket.stats(), page);
          AddTracing(parts.node.cluster().tracer(), parts.otlp, page);
          AddMembers(parts.node.cluster(), parts.node.kv().router().routes(), page);
          AddHealth(parts.node.health(), page);
          AddLanes(parts.transport, page);
          if (parts.tls != nullptr) AddTls(parts.tls->state(), page);
          AddAudit(parts.audit.counts(), page);
          AddSerialResources(page);
          AddProcess(parts.node.app_host().app(), page);
          AddApp(parts.node.app_host().app(), page);
          return HttpAnswer{200, page.Text(), {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}}};
        });
      });
}

}  // namespace troupe
