#include "actor/executor/cgroup.h"

#include <algorithm>
#include <fstream>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace troupe {
namespace {

using Limit = std::optional<uint64_t>;

bool ListHas(absl::string_view list, absl::string_view name) {
  return absl::c_linear_search(std::vector<absl::string_view>(absl::StrSplit(list, ',')), name);
}

// The process's group in the hierarchy that has a controller.
struct OwnCgroup {
  bool v1 = false;
  std::string path;
};

// Lines are "ID:CONTROLLERS:PATH", without controllers for v2. Where both versions are mounted, v2 has only the
// controllers that v1 lacks.
std::optional<OwnCgroup> OwnCgroupFor(const std::string& root, absl::string_view controller) {
  std::optional<OwnCgroup> v2;
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    if (ListHas(fields[1], controller)) return OwnCgroup{.v1 = true, .path = fields[2]};
    if (fields[1].empty()) v2 = OwnCgroup{.v1 = false, .path = fields[2]};
  }
  return v2;
}

// Undoes the escapes of a path in mountinfo, and drops a final slash.
std::string MountPath(absl::string_view field) {
  return absl::StrReplaceAll(absl::StripSuffix(field, "/"),
                             {{"\\040", " "}, {"\\011", "\t"}, {"\\012", "\n"}, {"\\134", "\\"}});
}

// The directories of the process's group and of its visible ancestors. In a container the top of a mount may be a group
// below the top of the hierarchy. proc(5): "ID PARENT DEVICE TOP MOUNT_POINT OPTIONS... - TYPE SOURCE OPTIONS".
std::vector<std::string> GroupDirectories(const std::string& root, absl::string_view controller) {
  std::vector<std::string> directories;
  const std::optional<OwnCgroup> group = OwnCgroupFor(root, controller);
  if (!group.has_value()) return directories;
  std::ifstream file(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(file, line);) {
    const std::vector<absl::string_view> fields = absl::StrSplit(line, ' ');
    if (fields.size() < 10) continue;
    const absl::string_view type = fields[fields.size() - 3];
    if (group->v1 ? type != "cgroup" || !ListHas(fields.back(), controller) : type != "cgroup2") continue;
    const std::string path = group->path + "/";
    absl::string_view below = path;
    // A group outside the process's cgroup namespace has ".." in its path.
    if (absl::StrContains(path, "/../") || !absl::ConsumePrefix(&below, MountPath(fields[3]) + "/")) continue;
    directories.push_back(root + MountPath(fields[4]));
    for (absl::string_view name : absl::StrSplit(below, '/', absl::SkipEmpty())) {
      directories.push_back(directories.back() + "/" + std::string(name));
    }
  }
  return directories;
}

// The number in a file's word with this index. "max" and -1, which mean no limit, are none.
Limit NumberIn(const std::string& path, int index = 0) {
  std::ifstream file(path);
  std::string word;
  for (int i = 0; i <= index; ++i) {
    if (!(file >> word)) return std::nullopt;
  }
  uint64_t number = 0;
  if (!absl::SimpleAtoi(word, &number) || number == 0) return std::nullopt;
  return number;
}

Limit Lower(Limit a, Limit b) {
  if (!a.has_value() || !b.has_value()) return a.has_value() ? a : b;
  return std::min(*a, *b);
}

Limit ProcessorsOf(Limit quota, Limit period) {
  if (!quota.has_value() || !period.has_value()) return std::nullopt;
  return (*quota - 1) / *period + 1;
}

}  // namespace

std::optional<uint64_t> CgroupProcessorLimit(const std::string& root) {
  Limit lowest;
  for (const std::string& group : GroupDirectories(root, "cpu")) {
    lowest = Lower(lowest, ProcessorsOf(NumberIn(group + "/cpu.max", 0), NumberIn(group + "/cpu.max", 1)));
    lowest = Lower(lowest, ProcessorsOf(NumberIn(group + "/cpu.cfs_quota_us"), NumberIn(group + "/cpu.cfs_period_us")));
  }
  return lowest;
}

std::optional<uint64_t> CgroupMemoryLimit(const std::string& root) {
  // For no limit, v1 shows the largest signed number that is a multiple of the page size.
  constexpr uint64_t kUnlimited = uint64_t{1} << 62;
  Limit lowest;
  for (const std::string& group : GroupDirectories(root, "memory")) {
    for (const char* name : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      lowest = Lower(lowest, NumberIn(group + name));
    }
  }
  return lowest.value_or(kUnlimited) < kUnlimited ? lowest : std::nullopt;
}

}  // namespace troupe
