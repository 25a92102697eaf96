#include "actor/executor/cpu_list.h"

#include <algorithm>
#include <bitset>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

absl::Status CpuListError(absl::string_view part, absl::string_view cause) {
  constexpr size_t kMostShown = 32;
  return absl::InvalidArgumentError(absl::StrCat("\"", absl::CHexEscape(part.substr(0, kMostShown)),
                                                 part.size() > kMostShown ? "...\" " : "\" ", cause));
}

bool IsCpuNumber(absl::string_view text) { return !text.empty() && std::ranges::all_of(text, absl::ascii_isdigit); }

}  // namespace

absl::StatusOr<std::vector<int>> ParseCpuList(const std::string& text) {
  std::bitset<kMaxCpus> listed;
  int parts = 0;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    if (++parts > kMaxCpus) return CpuListError(text, absl::StrCat("has more than ", kMaxCpus, " entries"));
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) return CpuListError(text, "has an empty entry");
    const size_t dash = part.find('-');
    const absl::string_view from = part.substr(0, dash);
    const absl::string_view to = dash == absl::string_view::npos ? from : part.substr(dash + 1);
    if (!IsCpuNumber(from) || !IsCpuNumber(to)) return CpuListError(part, "is neither a CPU number nor a range");
    int first = 0;
    int last = 0;
    if (!absl::SimpleAtoi(from, &first) || !absl::SimpleAtoi(to, &last) || std::max(first, last) >= kMaxCpus) {
      return CpuListError(part, absl::StrCat("exceeds the highest CPU number, ", kMaxCpus - 1));
    }
    if (last < first) return CpuListError(part, "ends before it begins");
    for (int cpu = first; cpu <= last; ++cpu) listed.set(cpu);
  }
  std::vector<int> cpus;
  for (int cpu = 0; cpu < kMaxCpus; ++cpu) {
    if (listed[cpu]) cpus.push_back(cpu);
  }
  return cpus;
}

std::string FormatCpuList(const std::vector<int>& cpus) {
  std::string text;
  for (size_t first = 0; first < cpus.size();) {
    size_t last = first;
    while (last + 1 < cpus.size() && cpus[last + 1] == cpus[last] + 1) ++last;
    absl::StrAppend(&text, first == 0 ? "" : ",", cpus[first]);
    if (last > first) absl::StrAppend(&text, "-", cpus[last]);
    first = last + 1;
  }
  return text;
}

}  // namespace troupe
