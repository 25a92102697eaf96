#include "actor/executor/search_time.h"

#include <algorithm>

namespace troupe {

bool SearchTime::GoesOn(std::chrono::nanoseconds searched, std::chrono::nanoseconds yielded) {
  crowded_ = yielded >= ParkingTimes::kJump;
  return !crowded_ && searched < limit_;
}

void SearchTime::Found() { limit_ = std::min<std::chrono::nanoseconds>(2 * limit_, ParkingTimes::kSearch); }

void SearchTime::Slept(std::chrono::nanoseconds lasted) {
  if (lasted > ParkingTimes::kLongSleep) limit_ = ParkingTimes::kShortSearch;
  if (lasted < ParkingTimes::kSearch) Found();
}

}  // namespace troupe
