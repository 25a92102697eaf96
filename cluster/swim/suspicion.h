// The time that a suspect has to refute (Lifeguard, section IV-B). It is long while a single member suspects it, since
// that member may itself be the slow one, and shorter with each further accuser.
#ifndef TROUPE_CLUSTER_SWIM_SUSPICION_H_
#define TROUPE_CLUSTER_SWIM_SUSPICION_H_

#include <cstddef>
#include <set>
#include <string>

#include "actor/base/time.h"
#include "cluster/swim/config.h"

namespace troupe::swim {

// The shortest time to refute: alpha * max(1, log10 members) * period.
Duration MinSuspicion(int alpha, size_t members, Duration period);

// The time from the start of a suspicion until it becomes a death, with `confirmations` of `wanted`.
Duration SuspicionTimeout(Duration min, Duration max, int confirmations, int wanted);

// The number of other members that must agree before the shortest timeout holds: 0 where there are too few to agree.
int WantedConfirmations(int alpha, size_t members);

// The time between full syncs, which grows with the table above 32 members, so that their traffic stays the same.
Duration SyncPeriod(Duration base, size_t members);

class Suspicion {
 public:
  // `members` counts those that are alive or suspect, this node included. The shortest timeout is raised to last
  // until `patient_until`, but not above the longest.
  Suspicion(Instant start, std::string accuser, const Config& config, size_t members,
            Instant patient_until = Instant());
  Suspicion(Instant start, std::string accuser, Duration min, Duration max, int wanted);

  // Adds an accuser, and returns whether it is new and still counts.
  bool Confirm(const std::string& accuser);
  Instant Deadline() const { return start_ + SuspicionTimeout(min_, max_, confirmations(), wanted_); }
  // Moves the deadline to `deadline` if it would come earlier.
  void Postpone(Instant deadline);

  int confirmations() const { return static_cast<int>(accusers_.size()) - 1; }

 private:
  Instant start_;
  std::set<std::string> accusers_;  // at most wanted_ + 1
  Duration min_;
  Duration max_;
  int wanted_;
};

}  // namespace troupe::swim

#endif  // TROUPE_CLUSTER_SWIM_SUSPICION_H_
