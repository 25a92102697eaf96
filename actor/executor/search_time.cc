#include "actor/executor/search_time.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>

static int Knob_search_time(int i, int otherwise) {
  static const volatile int* const knobs = []() -> const volatile int* {
    const char* path = std::getenv("X_KNOBS");
    return path == nullptr ? nullptr
                           : static_cast<int*>(mmap(nullptr, 64, PROT_READ, MAP_SHARED, open(path, O_RDONLY), 0));
  }
  ();
  return knobs == nullptr ? otherwise : knobs[i];
}

namespace troupe {

bool SearchTime::GoesOn(std::chrono::nanoseconds searched, std::chrono::nanoseconds yielded) {
  const int cover = Knob_search_time(0, 1), first = Knob_search_time(1, 1), most = Knob_search_time(2, 1000),
            jump = Knob_search_time(3, 20);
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
