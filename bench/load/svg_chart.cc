#include "bench/load/svg_chart.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace troupe::bench {
namespace {

constexpr int kChartWidth = 760;
constexpr int kChartHeight = 280;
// The edges of the plot.
constexpr double kPlotLeft = 64;
constexpr double kPlotRight = 736;
constexpr double kPlotTop = 32;
constexpr double kPlotBottom = 232;
constexpr double kLegendWidth = 80;
constexpr std::array<const char*, 2> kSeriesColors = {"#2a7de1", "#e0701b"};

// About five steps of 1, 2 or 5 times a power of ten.
struct ChartAxis {
  double step = 1;
  int steps = 1;

  static ChartAxis UpTo(double most) {
    if (most <= 0) return {};
    const double power = std::pow(10, std::floor(std::log10(most / 5)));
    const double units = most / 5 / power;
    const double step = power * (units < 1.5 ? 1 : units < 3.5 ? 2 : units < 7.5 ? 5 : 10);
    return {step, static_cast<int>(std::ceil(most / step))};
  }
  double Position(double value, double from, double to) const { return from + (to - from) * value / (step * steps); }
};

std::string SvgText(double x, double y, const char* anchor, const std::string& text,
                    const char* color = "currentColor") {
  return absl::StrFormat(R"(<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>)", x, y, anchor, color, text);
}

std::string SvgAxes(const LineChart& chart, const ChartAxis& x_axis, const ChartAxis& y_axis) {
  std::string svg = absl::StrCat(SvgText(0, kPlotTop - 16, "start", chart.y_title),
                                 SvgText((kPlotLeft + kPlotRight) / 2, kPlotBottom + 40, "middle", chart.x_title));
  for (int i = 0; i <= y_axis.steps; ++i) {
    const double y = y_axis.Position(i * y_axis.step, kPlotBottom, kPlotTop);
    absl::StrAppendFormat(&svg, R"(<path d="M%.1f %.1fH%.1f" stroke="#8884"/>)", kPlotLeft, y, kPlotRight);
    svg += SvgText(kPlotLeft - 8, y + 4, "end", absl::StrFormat("%.8g", i * y_axis.step));
  }
  for (int i = 0; i <= x_axis.steps; ++i) {
    svg += SvgText(x_axis.Position(i * x_axis.step, kPlotLeft, kPlotRight), kPlotBottom + 20, "middle",
                   chart.x_labels.empty() ? absl::StrFormat("%.8g", i * x_axis.step) : chart.x_labels[i]);
  }
  return svg + "\n";
}

std::string SvgSeries(const ChartSeries& series, const char* color, const ChartAxis& x_axis, const ChartAxis& y_axis) {
  std::string line;
  std::string dots;
  for (const ChartPoint& point : series.points) {
    const double x = x_axis.Position(point.x, kPlotLeft, kPlotRight);
    const double y = y_axis.Position(point.y, kPlotBottom, kPlotTop);
    absl::StrAppendFormat(&line, "%.1f,%.1f ", x, y);
    absl::StrAppendFormat(&dots, R"(<circle cx="%.1f" cy="%.1f" r="2.5"><title>%s: %.2f</title></circle>)", x, y,
                          series.name, point.y);
  }
  return absl::StrFormat(R"(<g fill="%s"><polyline points="%s" fill="none" stroke="%s" stroke-width="1.5"/>%s</g>)",
                         color, line, color, dots);
}

}  // namespace

std::string SvgChart(const LineChart& chart) {
  ChartPoint most;
  for (const ChartSeries& series : chart.series) {
    for (const ChartPoint& point : series.points) most = {std::max(most.x, point.x), std::max(most.y, point.y)};
  }
  const ChartAxis x_axis =
      chart.x_labels.empty() ? ChartAxis::UpTo(most.x) : ChartAxis{1, static_cast<int>(chart.x_labels.size()) - 1};
  const ChartAxis y_axis = ChartAxis::UpTo(most.y);
  std::string svg =
      absl::StrFormat(R"(<svg viewBox="0 0 %d %d" font-size="13" role="img" aria-label="%s by %s">%s)", kChartWidth,
                      kChartHeight, chart.y_title, chart.x_title, SvgAxes(chart, x_axis, y_axis));
  for (size_t i = 0; i < chart.series.size(); ++i) {
    const char* const color = kSeriesColors[i % kSeriesColors.size()];
    const double legend = kPlotRight - kLegendWidth * static_cast<double>(chart.series.size() - 1 - i);
    absl::StrAppend(&svg, SvgText(legend, kPlotTop - 16, "end", "&#9679; " + chart.series[i].name, color),
                    SvgSeries(chart.series[i], color, x_axis, y_axis), "\n");
  }
  return svg + "</svg>\n";
}

}  // namespace troupe::bench
