// What Linux reports about this process, for the standard process_* metrics of Prometheus.
#ifndef TROUPE_SERVER_HTTP_PROCESS_STATS_H_
#define TROUPE_SERVER_HTTP_PROCESS_STATS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

struct ProcessStats {
  double cpu_seconds = 0;
  double start_time_seconds = 0;  // since the Unix epoch
  uint64_t resident_bytes = 0;
  uint64_t virtual_bytes = 0;
  uint64_t threads = 0;
  uint64_t open_fds = 0;
  uint64_t max_fds = 0;
};

// Nothing if /proc cannot be read. Counting the descriptors takes time in proportion to their number.
std::optional<ProcessStats> ReadProcessStats(bool count_fds = true);

struct ThreadTime {
  std::string name;
  double cpu_seconds = 0;
};

// The threads that run now, the oldest first. It is empty if the kernel keeps no scheduler statistics.
std::vector<ThreadTime> ReadThreadTimes();

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_PROCESS_STATS_H_
