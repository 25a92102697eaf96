#ifndef TROUPE_BENCH_HARNESS_REPORT_H_
#define TROUPE_BENCH_HARNESS_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "bench/harness/load_result.h"

namespace troupe {

struct RunFigures {
  double ops_per_s = 0;
  double p50_us = 0;
  double p99_us = 0;
  double p999_us = 0;
  double foreign_cpu_percent = 0;  // in percent of one core
};

RunFigures FiguresOf(const LoadResult& result, double foreign_cpu_percent);

struct Spread {
  double median = 0;
  double min = 0;
  double max = 0;
};

// The spread of some values; all 0 if there are none. The median of an even number of values is the mean of the middle
// two.
Spread SpreadOf(std::vector<double> values);

struct CaseReport {
  std::string name;              // such as "kv.set.c64"
  std::vector<RunFigures> runs;  // at least one
};

// The operations per second of one case as a multiple of another's, by the medians of both.
struct Ratio {
  std::string name;  // such as "kv.set.c1.ratio_to_fsync"
  double value = 0;
};
Ratio RatioOf(const std::string& name, const CaseReport& of, const CaseReport& to);

// A figure that belongs to no case.
struct Figure {
  std::string name;  // such as "raft.tick.ns"
  Spread spread;     // over the runs
  std::string unit;
};

// The cells of one line in a table for people.
using Row = std::vector<std::string>;

struct Report {
  std::string machine;
  int runs = 0;
  absl::Duration seconds;  // the length of one run
  std::vector<CaseReport> cases;
  std::vector<Ratio> ratios;
  std::vector<Figure> figures;
  // A table for people to show instead of the figures, if many figures go on one line. Its first row has the headings.
  std::vector<Row> table;
  // Lines to print below the table.
  std::vector<std::string> notes;
  uint64_t errors = 0;
};

// Aligns the first column to the left, the others to the right, with two blanks between.
std::string Aligned(const std::vector<Row>& rows);

// A number with no more digits than a run can repeat: "81,865", "0.13".
std::string Grouped(double value);
// The median as Grouped gives it, with the least and the greatest value.
std::string WithSpread(const Spread& spread);

// The report as JSON, one object a line. The first is the machine's, and only its value is a string.
std::string ToJsonLines(const Report& report);
// Its parts: the machine, one result, and the totals over all cases.
std::string JsonHeader(const Report& report);
std::string ToJsonLines(const CaseReport& result);
std::string ToJsonLines(const Ratio& result);
std::string ToJsonLines(const Figure& result);
std::string JsonFooter(const Report& report);

// The same figures in columns, for people.
std::string ToTable(const Report& report);

// Shows the progress on stderr: on a terminal in one line that changes and that "" clears, elsewhere not at all.
void ShowProgress(const std::string& text);

// Prints the result of one run on stderr, terminal or not: "kv.get.c1  run 2: 4,284 ops/s, p50 230.0 us, ...".
void ShowRun(const std::string& name, size_t run, const RunFigures& result);
void ShowRun(const std::string& name, size_t run, double value, const std::string& unit);

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_REPORT_H_
