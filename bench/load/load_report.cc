#include "bench/load/load_report.h"

#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "bench/harness/report.h"
#include "bench/load/svg_chart.h"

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

std::string GroupedCount(uint64_t count) {
  const std::string text = Grouped(static_cast<double>(count));
  return text.substr(0, text.find('.'));
}

std::string CheckSummary(const LoadReport& report) {
  const CounterCheck& check = report.check;
  if (!report.check_error.empty()) return "FAILED: " + absl::Utf8SafeCEscape(report.check_error);
  if (check.wrong == 0)
    return absl::StrCat("passed: ", GroupedCount(check.checked), " counters hold what was acknowledged");
  return absl::StrCat("FAILED: ", GroupedCount(check.wrong), " of ", GroupedCount(check.checked), " counters differ; ",
                      check.first_wrong);
}

// Rows of a label and its text.
std::vector<Row> SummaryRows(const LoadReport& report) {
  const LoadMeasurement& measured = report.measured;
  std::vector<Row> rows = {
      {"machine", report.machine},
      {"load", DescribeLoad(report.config, report.nodes)},
      {"throughput", Grouped(measured.calls_per_s()) + " calls/s"},
      {"calls", absl::StrCat(GroupedCount(measured.calls()), " in ", Grouped(measured.seconds), " s, of which ",
                             GroupedCount(measured.forwarded), " were forwarded to the owner")}};
  if (measured.unsent > 0) {
    rows.push_back({"unsent", GroupedCount(measured.unsent) + " scheduled calls found no free worker before the end"});
  }
  rows.push_back({"errors", GroupedCount(measured.failed())});
  for (const auto& [reason, failed] : measured.errors) {
    rows.push_back({"", absl::StrCat(GroupedCount(failed.count), " ", reason,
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
    rows.push_back({kind, GroupedCount(nanos->count())});
    for (const NamedPercentile& each : kPercentiles) rows.back().push_back(Grouped(PercentileMs(*nanos, each.percent)));
  }
  return rows;
}

std::string LatencyJson(const Histogram& nanos) {
  std::string json = absl::StrCat(R"({"calls":)", nanos.count());
  for (const NamedPercentile& each : kPercentiles) {
    absl::StrAppendFormat(&json, R"(,"%s":%.3f)", each.key, PercentileMs(nanos, each.percent));
  }
  return json + "}";
}

std::string ErrorsJson(const LoadMeasurement& measured) {
  return absl::StrJoin(measured.errors, ",", [](std::string* json, const auto& error) {
    absl::StrAppendFormat(json, R"("%s":{"count":%d,"first":"%s"})", error.first, error.second.count,
                          JsonEscaped(error.second.first_message));
  });
}

std::string TimelineJson(const LoadMeasurement& measured) {
  return absl::StrJoin(measured.timeline, ",", [](std::string* json, const LoadInterval& each) {
    absl::StrAppendFormat(json, R"({"end_s":%.3f,"calls_per_s":%.1f,"errors_per_s":%.1f,"p50_ms":%.3f,"p99_ms":%.3f})",
                          each.end_s, each.calls_per_s, each.errors_per_s, each.p50_ms, each.p99_ms);
  });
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
  return absl::StrCat(GroupedCount(config.actors), " actors on ", nodes, nodes == 1 ? " node, " : " nodes, ",
                      NameOfMode(config.mode), " mode, ", plan.workers, plan.workers == 1 ? " worker, " : " workers, ",
                      plan.tell_percent, "% tells, ",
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
  std::string json = absl::StrFormat(
      R"({"machine":"%s","profile":"%s","actors":%d,"mode":"%s","nodes":%d,"workers":%d,"sendpct":%d,"rate":%.10g,)",
      JsonEscaped(report.machine), config.profile, config.actors, NameOfMode(config.mode), report.nodes,
      config.plan.workers, config.plan.tell_percent, config.plan.rate);
  absl::StrAppendFormat(&json,
                        R"("seconds":%.3f,"calls":%d,"calls_per_s":%.1f,"forwarded":%d,"unsent":%d,"failed":%d,)",
                        measured.seconds, measured.calls(), measured.calls_per_s(), measured.forwarded, measured.unsent,
                        measured.failed());
  absl::StrAppendFormat(&json, R"("ask":%s,"tell":%s,"errors":{%s},)", LatencyJson(measured.asks),
                        LatencyJson(measured.tells), ErrorsJson(measured));
  absl::StrAppendFormat(&json, R"("check":{"passed":%s,"checked":%d,"wrong":%d,"problem":"%s"},"timeline":[%s]})",
                        report.check_passed() ? "true" : "false", report.check.checked, report.check.wrong,
                        JsonEscaped(report.check_error + report.check.first_wrong), TimelineJson(measured));
  return json + "\n";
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
