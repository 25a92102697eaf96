// A report that is printed while it grows, so that a benchmark that fails late keeps its earlier results.
//
// With JSON, each result is written as soon as it is added. A table needs the widths of all rows, so Finish writes it.
#ifndef TROUPE_BENCH_HARNESS_LIVE_REPORT_H_
#define TROUPE_BENCH_HARNESS_LIVE_REPORT_H_

#include <cstdint>
#include <ostream>
#include <string>
#include <utility>

#include "bench/harness/report.h"

namespace troupe {

class LiveReport {
 public:
  // `header` has the machine, the number of runs and their length. `out` must outlive the report.
  LiveReport(Report header, bool json, std::ostream& out) : report_(std::move(header)), json_(json), out_(out) {}

  // Extends the description of the machine. To be called before the first result.
  void Describe(const std::string& text) { report_.machine += text; }

  void Add(CaseReport result);
  void Add(Ratio result);
  void Add(Figure result);
  void AddNote(std::string note) { report_.notes.push_back(std::move(note)); }
  void AddErrors(uint64_t failed_calls) { report_.errors += failed_calls; }

  // Writes what is not written yet; without any result, that is nothing. After a benchmark that was not `complete`, the
  // table says so, and JSON lacks the totals.
  void Finish(bool complete);

  // For the header and the table. Results must go through Add.
  Report& report() { return report_; }

 private:
  void Stream(const std::string& json_lines);

  Report report_;
  const bool json_;
  std::ostream& out_;
  bool has_results_ = false;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_LIVE_REPORT_H_
