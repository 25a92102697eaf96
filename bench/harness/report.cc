#include "bench/harness/report.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "support/text.h"

namespace troupe {
namespace {

struct Column {
  const char* name;  // follows the case's name in JSON
  const char* heading;
  const char* unit;
  double RunFigures::*figure;
};

constexpr std::array<Column, 4> kColumns = {{
    {"ops_per_s", "ops/s", "1/s", &RunFigures::ops_per_s},
    {"p50_us", "p50 us", "us", &RunFigures::p50_us},
    {"p99_us", "p99 us", "us", &RunFigures::p99_us},
    {"noise_cpu_percent", "noise CPU %", "%", &RunFigures::foreign_cpu_percent},
}};

std::vector<double> ValuesOf(const CaseReport& report, double RunFigures::*figure) {
  std::vector<double> values;
  for (const RunFigures& run : report.runs) values.push_back(run.*figure);
  return values;
}

// The spread of the noise over all runs of all cases.
Spread NoiseOf(const Report& report) {
  std::vector<double> all;
  for (const CaseReport& one : report.cases) {
    const std::vector<double> values = ValuesOf(one, &RunFigures::foreign_cpu_percent);
    all.insert(all.end(), values.begin(), values.end());
  }
  return SpreadOf(all);
}

// A number with no more digits than a run can repeat; further digits would only look exact.
std::string Number(double value) { return absl::StrFormat("%.*f", value < 10 ? 2 : value < 1000 ? 1 : 0, value); }

// A number with at least four digits, for programs that compare: rounded to two digits, 0.12 could not show a change of
// 4 %.
std::string Exact(double value) {
  const int decimals = value < 1 ? 4 : value < 10 ? 3 : value < 100 ? 2 : value < 1000 ? 1 : 0;
  return absl::StrFormat("%.*f", decimals, value);
}

JsonObject JsonResult(const std::string& name, const std::string& json_value, const std::string& unit) {
  return JsonObject().Text("name", name).Raw("value", json_value).Text("unit", unit);
}

std::string JsonLine(const std::string& name, const std::string& json_value, const std::string& unit) {
  return JsonResult(name, json_value, unit).ToString() + "\n";
}

std::string JsonLine(const std::string& name, const Spread& spread, const std::string& unit) {
  JsonObject result = JsonResult(name, Exact(spread.median), unit);
  return result.Raw("min", Exact(spread.min)).Raw("max", Exact(spread.max)).ToString() + "\n";
}

}  // namespace

std::string Aligned(const std::vector<Row>& rows) {
  std::vector<int> widths(rows.front().size());
  for (const Row& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], static_cast<int>(row[i].size()));
  }
  std::string text;
  for (const Row& row : rows) {
    absl::StrAppendFormat(&text, "%-*s", widths[0], row[0]);
    for (size_t i = 1; i < row.size(); ++i) absl::StrAppendFormat(&text, "  %*s", widths[i], row[i]);
    text += "\n";
  }
  return text;
}

std::string Grouped(double value) {
  std::string text = Number(value);
  const size_t point = std::min(text.find('.'), text.size());
  for (size_t at = point; at > 3; at -= 3) text.insert(at - 3, 1, ',');
  return text;
}

std::string WithSpread(const Spread& spread) {
  return absl::StrCat(Grouped(spread.median), " (", Grouped(spread.min), " - ", Grouped(spread.max), ")");
}

RunFigures FiguresOf(const LoadResult& result, double foreign_cpu_percent) {
  constexpr double kNanosPerMicro = 1000;
  const auto done = static_cast<double>(result.latency.count());
  return {.ops_per_s = result.seconds > 0 ? done / result.seconds : 0,
          .p50_us = static_cast<double>(result.latency.Percentile(50)) / kNanosPerMicro,
          .p99_us = static_cast<double>(result.latency.Percentile(99)) / kNanosPerMicro,
          .p999_us = static_cast<double>(result.latency.Percentile(99.9)) / kNanosPerMicro,
          .foreign_cpu_percent = foreign_cpu_percent};
}

Spread SpreadOf(std::vector<double> values) {
  if (values.empty()) return {};
  std::sort(values.begin(), values.end());
  const size_t middle = values.size() / 2;
  const double median = values.size() % 2 == 1 ? values[middle] : (values[middle - 1] + values[middle]) / 2;
  return {.median = median, .min = values.front(), .max = values.back()};
}

Ratio RatioOf(const std::string& name, const CaseReport& of, const CaseReport& to) {
  const double divisor = SpreadOf(ValuesOf(to, &RunFigures::ops_per_s)).median;
  return {.name = name, .value = divisor > 0 ? SpreadOf(ValuesOf(of, &RunFigures::ops_per_s)).median / divisor : 0};
}

std::string JsonHeader(const Report& report) { return JsonLine("machine", JsonString(report.machine), ""); }

std::string ToJsonLines(const CaseReport& result) {
  std::string text;
  for (const Column& column : kColumns) {
    text +=
        JsonLine(absl::StrCat(result.name, ".", column.name), SpreadOf(ValuesOf(result, column.figure)), column.unit);
  }
  return text;
}

std::string ToJsonLines(const Ratio& result) { return JsonLine(result.name, Exact(result.value), "x"); }

std::string ToJsonLines(const Figure& result) { return JsonLine(result.name, result.spread, result.unit); }

std::string JsonFooter(const Report& report) {
  if (report.cases.empty()) return "";
  return JsonLine("noise.cpu_percent", NoiseOf(report), "%") + JsonLine("errors", absl::StrCat(report.errors), "1");
}

std::string ToJsonLines(const Report& report) {
  std::string text = JsonHeader(report);
  for (const CaseReport& one : report.cases) text += ToJsonLines(one);
  for (const Ratio& ratio : report.ratios) text += ToJsonLines(ratio);
  for (const Figure& figure : report.figures) text += ToJsonLines(figure);
  return text + JsonFooter(report);
}

std::string ToTable(const Report& report) {
  std::vector<Row> cases = {{"case"}};
  for (const Column& column : kColumns) cases.front().push_back(column.heading);
  for (const CaseReport& one : report.cases) {
    cases.push_back({one.name});
    for (const Column& column : kColumns) cases.back().push_back(WithSpread(SpreadOf(ValuesOf(one, column.figure))));
  }
  std::vector<Row> others = report.table;
  for (const Ratio& ratio : report.ratios) others.push_back({ratio.name, Number(ratio.value)});
  if (report.table.empty()) {
    for (const Figure& figure : report.figures) others.push_back({figure.name, WithSpread(figure.spread)});
  }
  const std::string head = absl::StrCat("machine: ", report.machine, "\nmedian (min - max) of ", report.runs,
                                        " runs of ", absl::ToDoubleSeconds(report.seconds), " s\n\n");
  if (report.cases.empty()) {
    std::string text = absl::StrCat(head, Aligned(others));
    for (const std::string& note : report.notes) absl::StrAppend(&text, note, "\n");
    return text;
  }
  others.push_back({"noise.cpu_percent", WithSpread(NoiseOf(report))});
  others.push_back({"errors", absl::StrCat(report.errors)});
  return absl::StrCat(head, Aligned(cases), "\n", Aligned(others));
}

void ShowProgress(const std::string& text) {
  if (isatty(STDERR_FILENO) == 1) std::cerr << "\r\x1b[K" << text << std::flush;
}

void ShowRun(const std::string& name, size_t run, const RunFigures& result) {
  ShowRun(name, run, result.ops_per_s,
          absl::StrCat("ops/s, p50 ", Grouped(result.p50_us), " us, p99 ", Grouped(result.p99_us), " us"));
}

void ShowRun(const std::string& name, size_t run, double value, const std::string& unit) {
  ShowProgress("");
  std::cerr << absl::StrCat(name, "  run ", run, ": ", Grouped(value), " ", unit, "\n");
}

}  // namespace troupe
