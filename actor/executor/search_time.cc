#include "actor/executor/search_time.h"

#include <sched.h>

#include <algorithm>
#include <cstdlib>

namespace troupe {

bool SearchTime::GoesOn(std::chrono::nanoseconds searched, std::chrono::nanoseconds yielded) {
  static const int cover =
                       [] {
                         const char* v = std::getenv("X_COVER");
                         return v ? std::atoi(v) : 1;
                       }(),
                   first =
                       [] {
                         const char* v = std::getenv("X_FIRST");
                         return v ? std::atoi(v) : 1;
                       }(),
                   most =
                       [] {
                         const char* v = std::getenv("X_SEARCH");
                         return v ? std::atoi(v) : 1000;
                       }(),
                   jump = [] {
                     const char* v = std::getenv("X_JUMP");
                     return v ? std::atoi(v) : 20;
                   }();
  const bool jumped = yielded >= std::chrono::microseconds(jump);
  crowded_ = cover == 2 || (cover == 1 && jumped);
  if (first == 0 && searched == yielded) return true;
  return !jumped && searched < limit_ && searched < std::chrono::microseconds(most);
}

void SearchTime::Found() { limit_ = std::min<std::chrono::nanoseconds>(2 * limit_, ParkingTimes::kSearch); }

void SearchTime::Slept(std::chrono::nanoseconds lasted) {
  if (lasted > ParkingTimes::kLongSleep) limit_ = ParkingTimes::kShortSearch;
  if (lasted < ParkingTimes::kSearch) Found();
}

}  // namespace troupe
