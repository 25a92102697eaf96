#include "kvstore/admin/node_reporter.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

constexpr Duration kMeasuredFor = absl::Seconds(1);

cluster::v1::EventKind ToProto(NodeEvent::Kind kind) {
  switch (kind) {
    case NodeEvent::Kind::kMember:
      return cluster::v1::EVENT_KIND_MEMBER;
    case NodeEvent::Kind::kProblem:
      return cluster::v1::EVENT_KIND_PROBLEM_BEGAN;
    case NodeEvent::Kind::kOver:
      return cluster::v1::EVENT_KIND_PROBLEM_ENDED;
    case NodeEvent::Kind::kActor:
      return cluster::v1::EVENT_KIND_ACTOR_FAILED;
    case NodeEvent::Kind::kStall:
      return cluster::v1::EVENT_KIND_STALL;
    case NodeEvent::Kind::kCopy:
      return cluster::v1::EVENT_KIND_COPY;
    case NodeEvent::Kind::kElection:
      return cluster::v1::EVENT_KIND_ELECTION;
    case NodeEvent::Kind::kConfiguration:
      return cluster::v1::EVENT_KIND_CONFIGURATION;
    case NodeEvent::Kind::kSnapshot:
      return cluster::v1::EVENT_KIND_SNAPSHOT;
    case NodeEvent::Kind::kPlacement:
      return cluster::v1::EVENT_KIND_PLACEMENT;
  }
  return cluster::v1::EVENT_KIND_UNSPECIFIED;
}

// Text from outside may be anything, or be cut in the middle of a character, and protobuf takes only UTF-8.
std::string AsUtf8(const std::string& text) {
  for (size_t cut = 0; cut < 4 && cut <= text.size(); ++cut) {
    std::string whole = text.substr(0, text.size() - cut);
    if (IsUtf8(whole)) return whole;
  }
  return absl::CHexEscape(text);
}

void Fill(cluster::v1::Event& out, const std::string& node, const NodeEvent& event) {
  out.set_node(node);
  out.set_number(event.number);
  const int64_t nanos = absl::ToUnixNanos(event.time);
  out.mutable_time()->set_seconds(nanos / 1'000'000'000);
  out.mutable_time()->set_nanos(static_cast<int32_t>(nanos % 1'000'000'000));
  out.set_kind(ToProto(event.kind));
  out.set_subject(AsUtf8(event.subject));
  out.set_text(AsUtf8(event.text));
}

cluster::v1::CallRate RateOfCalls(const CoarseHistogram& micros, double seconds) {
  cluster::v1::CallRate rate;
  rate.set_per_second(static_cast<double>(micros.count()) / seconds);
  rate.set_p50_ms(static_cast<double>(micros.Percentile(50)) / 1000);
  rate.set_p99_ms(static_cast<double>(micros.Percentile(99)) / 1000);
  return rate;
}

}  // namespace

template <>
struct WireFormat<DescribeNode> {
  using Proto = cluster::v1::DescribeNodesRequest;
  static constexpr std::string_view kName = "kv.DescribeNode";
  static Proto ToProto(DescribeNode describe) { return std::move(describe.request); }
  static absl::StatusOr<DescribeNode> FromProto(Proto proto) { return DescribeNode{std::move(proto)}; }
};

template <>
struct WireFormat<ReadEvents> {
  using Proto = cluster::v1::ListEventsRequest;
  static constexpr std::string_view kName = "kv.ReadEvents";
  static Proto ToProto(ReadEvents read) { return std::move(read.request); }
  static absl::StatusOr<ReadEvents> FromProto(Proto proto) { return ReadEvents{std::move(proto)}; }
};

void NodeReporter::Expose(Cluster& cluster) { cluster.Expose<NodeReporter, DescribeNode, ReadEvents>(); }

std::string ReporterName(std::string_view node) { return std::string("reporter@").append(node); }

cluster::v1::NodeInfo DescribeSelf(Cluster& cluster, const NodeFacts& facts) {
  const NodeIdentity self = cluster.self();
  cluster::v1::NodeInfo node;
  node.set_name(self.name);
  node.set_node_id(self.id);
  node.set_generation(self.generation);
  node.set_address(self.address);
  node.set_version(facts.version);
  node.mutable_uptime()->set_seconds(absl::ToInt64Seconds(cluster.system().executor().Now() - facts.started));
  node.set_data_dir(facts.data_dir);
  node.set_format(facts.format());
  node.set_tls_mode(facts.tls_mode);
  return node;
}

void NodeReporter::Started(Context& context) {
  latest_ = ReadCounters(context);
  history_.Add(latest_);
  last_second_.mutable_reads();
  last_second_.mutable_writes();
  context.Every(kMeasuredFor, MeasureLoad{});
}

LoadReading NodeReporter::ReadCounters(Context& context) const {
  LoadReading reading{.time = context.Now(),
                      .wall_time = context.system().executor().WallTime(),
                      .failed_requests = requests_.Failed(),
                      .turns = facts_.turns(),
                      .resources = facts_.resources()};
  for (size_t i = 0; i < kOperations; ++i) {
    const auto operation = static_cast<Operation>(i);
    const Load load = LoadOf(operation);
    if (load == Load::kListings) continue;
    requests_.AddMicros(operation, load == Load::kReads ? reading.read_micros : reading.write_micros);
  }
  return reading;
}

void NodeReporter::Handle(MeasureLoad, Context& context) {
  LoadReading reading = ReadCounters(context);
  const double seconds = absl::ToDoubleSeconds(reading.time - latest_.time);
  if (seconds <= 0) return;
  *last_second_.mutable_reads() = RateOfCalls(reading.read_micros.Since(latest_.read_micros), seconds);
  *last_second_.mutable_writes() = RateOfCalls(reading.write_micros.Since(latest_.write_micros), seconds);
  last_second_.set_failed_per_second(static_cast<double>(reading.failed_requests - latest_.failed_requests) / seconds);
  *last_second_.mutable_load() = LoadBetween(latest_, reading);
  history_.Add(reading);
  latest_ = std::move(reading);
}

cluster::v1::NodeDescription NodeReporter::Handle(const DescribeNode& describe, Context& context) {
  cluster::v1::NodeDescription description = last_second_;
  *description.mutable_info() = DescribeSelf(cluster_, facts_);
  description.set_name(description.info().name());
  *description.mutable_capacity() = latest_.resources.capacity;
  history_.CopyTo(absl::Seconds(describe.request.history_seconds()), *description.mutable_history());
  for (const auto& [member, time] : cluster_.RoundTrips()) {
    cluster::v1::RoundTrip& trip = *description.add_round_trips();
    trip.set_to(member);
    trip.set_ms(absl::ToDoubleMilliseconds(time));
  }
  for (const NodeFacts::Setting& setting : facts_.settings) {
    cluster::v1::NodeSetting& out = *description.add_settings();
    out.set_name(setting.name);
    out.set_value(AsUtf8(setting.value));
    out.set_origin(AsUtf8(setting.origin));
  }
  std::vector<Problem> warnings = facts_.warnings();
  for (const auto& [subject, warning] : cluster_.health().Warnings()) warnings.push_back(warning);
  for (const Problem& warning : warnings) {
    cluster::v1::Problem& out = *description.add_warnings();
    out.set_summary(
        AsUtf8(warning.details.empty() ? warning.summary : absl::StrCat(warning.summary, " (", warning.details, ")")));
    out.set_remedy(AsUtf8(warning.remedy));
  }
  const ActorSystemStats actors = context.system().stats();
  description.set_actors(actors.alive);
  description.set_actor_restarts(actors.restarts);
  description.set_serves_backup(facts_.serves_backup());
  description.set_dead_letters(actors.dead_letters);
  return description;
}

cluster::v1::ListEventsResponse NodeReporter::Handle(ReadEvents read, Context&) {
  const EventLog& log = cluster_.health().events();
  const NodeIdentity self = cluster_.self();
  const size_t most = read.request.page_size();
  uint64_t after = 0;
  const std::vector<std::string> token = absl::StrSplit(read.request.page_token(), '.');
  const bool same_run = token[0] == absl::StrCat(self.generation);
  absl::Time since = absl::InfinitePast();
  int64_t seconds = 0;
  if (absl::StartsWith(token[0], "@") && absl::SimpleAtoi(token[0].substr(1), &seconds)) {
    since = absl::FromUnixSeconds(seconds);
  } else if (token[0].empty()) {
    const uint64_t count = log.count();
    after = count - std::min<uint64_t>(count, most);
  } else if (!same_run || token.size() != 2 || !absl::SimpleAtoi(token[1], &after)) {
    after = 0;
  }
  cluster::v1::ListEventsResponse response;
  for (const NodeEvent& event : log.After(after, since == absl::InfinitePast() ? most : EventLog::kMaxEvents)) {
    after = event.number;
    if (event.time >= since) Fill(*response.add_events(), self.name, event);
    if (static_cast<size_t>(response.events_size()) == most) break;
  }
  response.set_next_page_token(absl::StrCat(self.generation, ".", after));
  return response;
}

}  // namespace troupe
