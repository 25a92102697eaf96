#include "bench/load/load_report.h"

#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "bench/harness/report.h"
#include "bench/load/svg_chart.h"
#include "support/text.h"

namespace troupe::bench {
namespace {

struct NamedPercentile {
  const char* heading;
  const char* key;
  double percent;
};
constexpr std::array<NamedPercentile, 5> kPercentiles = {{{"p50", "p50_ms", 50},
                                                          {"p90", "p90_ms", 90},
                                                          {"p99", "p99_ms", 99},
                                                          {"p99.9", "p999_ms", 99.9},
                                                          {"max", "max_ms", 100}}};

constexpr char kPageStyle[] =
    ":root{color-scheme:light dark}body{font:15px/1.5 system-ui,sans-serif;max-width:760px;margin:2em auto;padding:0 "
    "1em}"
    "h2{font-size:1.1em;margin-top:2em}table{border-collapse:collapse}svg{width:100%}"
    "th,td{padding:.2em 1.5em .2em 0;text-align:left;vertical-align:top;overflow-wrap:anywhere}"
    "th{white-space:nowrap}";

std::array<std::pair<const char*, const Histogram*>, 2> KindsOf(const LoadMeasurement& measured) {
  return {{{"ask", &measured.asks}, {"tell", &measured.tells}}};
}

std::string CheckSummary(const LoadReport& report) {
  const CounterCheck& check = report.check;
  if (!report.check_error.empty()) return "FAILED: " + absl::Utf8SafeCEscape(report.check_error);
  if (check.wrong == 0) return absl::StrCat("passed: ", Grouped(check.checked), " counters hold what was acknowledged");
  return absl::StrCat("FAILED: ", Grouped(check.wrong), " of ", Grouped(check.checked), " counters differ; ",
                      check.first_wrong);
}

// Rows of a label and its text.
std::vector<Row> SummaryRows(const LoadReport& report) {
  const LoadMeasurement& measured = report.measured;
  std::vector<Row> rows = {
      {"machine", report.machine},
      {"load", DescribeLoad(report.config, report.nodes)},
      {"throughput", Grouped(measured.calls_per_s()) + " calls/s"},
      {"calls", absl::StrCat(Grouped(measured.calls()), " in ", Grouped(measured.seconds), " s, of which ",
                             Grouped(measured.forwarded), " were forwarded to the owner")}};
  if (measured.unsent > 0) {
    rows.push_back({"unsent", Grouped(measured.unsent) + " scheduled calls found no free worker before the end"});
  }
  rows.push_back({"errors", Grouped(measured.failed())});
  for (const auto& [reason, failed] : measured.errors) {
    rows.push_back({"", absl::StrCat(Grouped(failed.count), " ", reason,
                                     "; the first: ", absl::Utf8SafeCEscape(failed.first_message))});
  }
  rows.push_back({"check", CheckSummary(report)});
  return rows;
}

// The first row has the headings.
std::vector<Row> LatencyRows(const LoadMeasurement& measured) {
  std::vector<Row> rows = {{"latency, ms", "calls"}};
  for (const NamedPercentile& each : kPercentiles) rows.front().emplace_back(each.heading);
  for (const auto& [kind, nanos] : KindsOf(measured)) {
    if (nanos->count() == 0) continue;
    rows.push_back({kind, Grouped(nanos->count())});
    for (const NamedPercentile& each : kPercentiles) rows.back().push_back(Grouped(PercentileMs(*nanos, each.percent)));
  }
  return rows;
}

std::string Fixed(double value, int decimals) { return absl::StrFormat("%.*f", decimals, value); }

std::string LatencyJson(const Histogram& nanos) {
  JsonObject json;
  json.Number("calls", nanos.count());
  for (const NamedPercentile& each : kPercentiles) json.Raw(each.key, Fixed(PercentileMs(nanos, each.percent), 3));
  return json.ToString();
}

std::string ErrorsJson(const LoadMeasurement& measured) {
  JsonObject json;
  for (const auto& [reason, failed] : measured.errors) {
    json.Raw(reason, JsonObject().Number("count", failed.count).Text("first", failed.first_message).ToString());
  }
  return json.ToString();
}

std::string TimelineJson(const LoadMeasurement& measured) {
  std::vector<std::string> intervals;
  intervals.reserve(measured.timeline.size());
  for (const LoadInterval& each : measured.timeline) {
    JsonObject json;
    json.Raw("end_s", Fixed(each.end_s, 3)).Raw("calls_per_s", Fixed(each.calls_per_s, 1));
    json.Raw("errors_per_s", Fixed(each.errors_per_s, 1));
    json.Raw("p50_ms", Fixed(each.p50_ms, 3)).Raw("p99_ms", Fixed(each.p99_ms, 3));
    intervals.push_back(json.ToString());
  }
  return JsonArray(intervals);
}

std::string HtmlTable(const std::vector<Row>& rows) {
  std::string html = "<table>\n";
  for (const Row& row : rows) {
    html += "<tr>";
    for (size_t i = 0; i < row.size(); ++i) {
      const std::string text = absl::StrReplaceAll(row[i], {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
      absl::StrAppend(&html, i == 0 ? "<th>" : "<td>", text, i == 0 ? "</th>" : "</td>");
    }
    html += "</tr>\n";
  }
  return html + "</table>\n";
}

std::string TimelineCharts(const LoadMeasurement& measured) {
  ChartSeries calls{"calls"}, errors{"errors"}, p50{"p50"}, p99{"p99"};
  for (const LoadInterval& each : measured.timeline) {
    calls.points.push_back({each.end_s, each.calls_per_s});
    errors.points.push_back({each.end_s, each.errors_per_s});
    if (each.calls_per_s == 0) continue;
    p50.points.push_back({each.end_s, each.p50_ms});
    p99.points.push_back({each.end_s, each.p99_ms});
  }
  return absl::StrCat("<h2>Throughput over time</h2>\n", SvgChart({"seconds", "per second", {calls, errors}}),
                      "<h2>Latency over time</h2>\n", SvgChart({"seconds", "milliseconds", {p50, p99}}));
}

std::string PercentileChart(const LoadMeasurement& measured) {
  LineChart chart{"percentile", "milliseconds", {}};
  for (const NamedPercentile& each : kPercentiles) chart.x_labels.emplace_back(each.heading);
  for (const auto& [kind, nanos] : KindsOf(measured)) {
    if (nanos->count() == 0) continue;
    chart.series.push_back({kind});
    for (size_t i = 0; i < kPercentiles.size(); ++i) {
      chart.series.back().points.push_back({static_cast<double>(i), PercentileMs(*nanos, kPercentiles[i].percent)});
    }
  }
  return SvgChart(chart);
}

}  // namespace

std::string DescribeLoad(const LoadTestConfig& config, size_t nodes) {
  const LoadPlan& plan = config.plan;
  return absl::StrCat(Grouped(uint64_t{config.actors}), config.durable ? "" : " non-durable",
                      config.actors == 1 ? " actor on " : " actors on ", nodes, nodes == 1 ? " node" : " nodes",
                      config.memory.empty() ? "" : " with " + config.memory, ", ", NameOfMode(config.mode), " mode, ",
                      plan.workers, plan.workers == 1 ? " worker, " : " workers, ", plan.tell_percent, "% tells, ",
                      plan.rate > 0 ? absl::StrCat("open loop at ", Grouped(plan.rate), " calls/s") : "closed loop");
}

std::string ProgressLine(const LoadInterval& interval) {
  return absl::StrFormat("%6.1f s %9s calls/s   p50 %6s ms   p99 %6s ms%s\n", interval.end_s,
                         Grouped(interval.calls_per_s), Grouped(interval.p50_ms), Grouped(interval.p99_ms),
                         interval.errors_per_s > 0 ? "   " + Grouped(interval.errors_per_s) + " errors/s" : "");
}

std::string LoadAsText(const LoadReport& report) {
  std::string text;
  for (const Row& row : SummaryRows(report)) absl::StrAppendFormat(&text, "%-12s%s\n", row[0], row[1]);
  return absl::StrCat(text, "\n", Aligned(LatencyRows(report.measured)));
}

std::string LoadAsJson(const LoadReport& report) {
  const LoadTestConfig& config = report.config;
  const LoadMeasurement& measured = report.measured;
  JsonObject json, check;
  check.Bool("passed", report.check_passed())
      .Number("checked", report.check.checked)
      .Number("wrong", report.check.wrong);
  check.Text("problem", report.check_error + report.check.first_wrong);
  json.Text("machine", report.machine).Text("profile", config.profile).Number("actors", config.actors);
  json.Text("mode", NameOfMode(config.mode)).Number("nodes", report.nodes).Number("workers", config.plan.workers);
  json.Text("memory", config.memory).Bool("durable", config.durable);
  json.Number("sendpct", config.plan.tell_percent).Raw("rate", absl::StrFormat("%.10g", config.plan.rate));
  json.Raw("seconds", Fixed(measured.seconds, 3)).Number("calls", measured.calls());
  json.Raw("calls_per_s", Fixed(measured.calls_per_s(), 1)).Number("forwarded", measured.forwarded);
  json.Number("unsent", measured.unsent).Number("failed", measured.failed());
  json.Raw("ask", LatencyJson(measured.asks)).Raw("tell", LatencyJson(measured.tells));
  json.Raw("errors", ErrorsJson(measured)).Raw("check", check.ToString()).Raw("timeline", TimelineJson(measured));
  return json.ToString() + "\n";
}

std::string LoadAsHtml(const LoadReport& report) {
  return absl::StrCat(R"(<!DOCTYPE html><html lang="en"><head><meta charset="utf-8">)",
                      R"(<meta name="viewport" content="width=device-width,initial-scale=1">)",
                      "<title>Troupe load test</title>\n<style>", kPageStyle, "</style></head>\n<body>\n",
                      "<h1>Troupe load test: ", report.passed() ? "passed" : "failed", "</h1>\n",
                      HtmlTable(SummaryRows(report)), TimelineCharts(report.measured),
                      "<h2>Latency by percentile</h2>\n", PercentileChart(report.measured),
                      HtmlTable(LatencyRows(report.measured)), "</body></html>\n");
}

}  // namespace troupe::bench
