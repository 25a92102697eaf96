#include "bench/harness/live_report.h"

namespace troupe {

void LiveReport::Add(CaseReport result) {
  Stream(ToJsonLines(result));
  report_.cases.push_back(std::move(result));
}

void LiveReport::Add(Ratio result) {
  Stream(ToJsonLines(result));
  report_.ratios.push_back(std::move(result));
}

void LiveReport::Add(Figure result) {
  Stream(ToJsonLines(result));
  report_.figures.push_back(std::move(result));
}

void LiveReport::Finish(bool complete) {
  if (!has_results_) return;
  ShowProgress("");
  if (json_) {
    if (complete) out_ << JsonFooter(report_);
  } else {
    out_ << ToTable(report_) << (complete ? "" : "incomplete: results are missing, or have fewer runs\n");
  }
  out_.flush();
}

void LiveReport::Stream(const std::string& json_lines) {
  const bool first = !std::exchange(has_results_, true);
  if (!json_) return;
  ShowProgress("");
  out_ << (first ? JsonHeader(report_) : "") << json_lines << std::flush;
}

}  // namespace troupe
