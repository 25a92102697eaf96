// Draws line charts as inline SVG.
#ifndef TROUPE_BENCH_LOAD_SVG_CHART_H_
#define TROUPE_BENCH_LOAD_SVG_CHART_H_

#include <string>
#include <vector>

namespace troupe::bench {

struct ChartPoint {
  double x = 0;
  double y = 0;
};

struct ChartSeries {
  std::string name;
  std::vector<ChartPoint> points = {};
};

// Both axes begin at 0. The texts are not escaped.
struct LineChart {
  std::string x_title;
  std::string y_title;
  std::vector<ChartSeries> series;
  // If not empty, the labels of x = 0, 1, 2 and so on.
  std::vector<std::string> x_labels = {};
};

std::string SvgChart(const LineChart& chart);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_SVG_CHART_H_
