#include "kvstore/fitness/slow_disk.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr uint64_t kMinSlowMicros = 2000;
constexpr uint64_t kSlowFactor = 8;

}  // namespace

bool IsSlowDisk(uint64_t own_micros, const std::vector<uint64_t>& others_micros, bool was_slow) {
  const uint64_t slowest_other = others_micros.empty() ? 0 : std::ranges::max(others_micros);
  if (slowest_other == 0 || own_micros < kMinSlowMicros) return false;
  return own_micros > slowest_other * (was_slow ? kSlowFactor / 2 : kSlowFactor);
}

}  // namespace troupe
