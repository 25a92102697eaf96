// A monotonic clock that, unlike std::chrono::steady_clock, keeps running while the machine is suspended. A lease
// expires in that time, too.
#ifndef TROUPE_CLIENTS_CPP_BOOT_CLOCK_H_
#define TROUPE_CLIENTS_CPP_BOOT_CLOCK_H_

#include <ctime>

#include "absl/time/time.h"

namespace troupe {

// The time since the machine booted.
inline absl::Duration TimeSinceBoot() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return absl::DurationFromTimespec(now);
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_BOOT_CLOCK_H_
