#include "server/http/process_stats.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"

namespace troupe {
namespace {

// The numbers of fields in /proc/self/stat, as in proc(5).
enum StatField : size_t {
  kStateField = 3,
  kUserTicksField = 14,
  kSystemTicksField = 15,
  kThreadsField = 20,
  kStartTicksField = 22,
  kVirtualBytesField = 23,
  kResidentPagesField = 24,
};

double ClockSeconds(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return absl::ToDoubleSeconds(absl::DurationFromTimespec(now));
}

uint64_t CountOpenFds() {
  DIR* directory = opendir("/proc/self/fd");
  if (directory == nullptr) return 0;
  uint64_t count = 0;
  while (const dirent* entry = readdir(directory)) count += entry->d_name[0] != '.';
  closedir(directory);
  return count - 1;  // the directory's own
}

}  // namespace

std::optional<ProcessStats> ReadProcessStats(bool count_fds) {
  std::string line;
  std::getline(std::ifstream("/proc/self/stat"), line);
  // The second field is the program's name in parentheses, and may contain spaces.
  const size_t name_end = line.rfind(") ");
  if (name_end == std::string::npos) return std::nullopt;
  const std::vector<std::string> fields = absl::StrSplit(line.substr(name_end + 2), ' ');
  if (fields.size() <= kResidentPagesField - kStateField) return std::nullopt;
  const auto field = [&fields](StatField number) {
    uint64_t value = 0;
    return absl::SimpleAtoi(fields[number - kStateField], &value) ? value : 0;
  };
  const auto seconds = [](uint64_t ticks) {
    return static_cast<double>(ticks) / static_cast<double>(sysconf(_SC_CLK_TCK));
  };
  // Computed once, so that an adjustment of the wall clock does not look like a restart.
  static const double boot_time = ClockSeconds(CLOCK_REALTIME) - ClockSeconds(CLOCK_BOOTTIME);
  rlimit fds{};
  getrlimit(RLIMIT_NOFILE, &fds);
  return ProcessStats{.cpu_seconds = seconds(field(kUserTicksField) + field(kSystemTicksField)),
                      .start_time_seconds = boot_time + seconds(field(kStartTicksField)),
                      .resident_bytes = field(kResidentPagesField) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE)),
                      .virtual_bytes = field(kVirtualBytesField),
                      .threads = field(kThreadsField),
                      .open_fds = count_fds ? CountOpenFds() : 0,
                      .max_fds = fds.rlim_cur};
}

std::vector<ThreadTime> ReadThreadTimes() {
  std::vector<ThreadTime> threads;
  DIR* directory = opendir("/proc/self/task");
  if (directory == nullptr) return threads;
  while (const dirent* entry = readdir(directory)) {
    if (entry->d_name[0] == '.') continue;
    const std::string task = std::string("/proc/self/task/") + entry->d_name;
    std::string name;
    uint64_t nanos = 0;
    // These fail if the thread has just ended.
    if (std::getline(std::ifstream(task + "/comm"), name) && std::ifstream(task + "/schedstat") >> nanos) {
      threads.push_back({name, static_cast<double>(nanos) / 1e9});
    }
  }
  closedir(directory);
  return threads;
}

}  // namespace troupe
