// How long a worker without work keeps looking for some before it sleeps (parking.h).
//
// A search saves a wake-up, but only pays on a core that no other thread wants. The worker offers its core between two
// looks, and sees from the clock whether another thread has taken it.
#ifndef TROUPE_ACTOR_EXECUTOR_SEARCH_TIME_H_
#define TROUPE_ACTOR_EXECUTOR_SEARCH_TIME_H_

#include <chrono>

#include "actor/executor/parking.h"

namespace troupe {

class SearchTime {
 public:
  // Whether a search that has lasted for `searched` goes on. The worker has just been off its core for `yielded`.
  bool GoesOn(std::chrono::nanoseconds searched, std::chrono::nanoseconds yielded);
  void Found();
  void Slept(std::chrono::nanoseconds lasted);

  // Whether other threads wanted the core at the end of the last search.
  bool crowded() const { return crowded_; }

 private:
  // After a long sleep it is short, since a process with little to do should cost little. It doubles when a search
  // finds something, or when a longer one would have spared the worker a sleep.
  std::chrono::nanoseconds limit_{ParkingTimes::kSearch};
  bool crowded_ = false;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_SEARCH_TIME_H_
