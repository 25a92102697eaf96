// One simulated run of jobs that fail, hang, ignore cancellation, set reminders again and delete themselves. Meanwhile
// an operator replays dead letters and deletes actors, workers reconnect, and nodes crash. It checks that:
//
//   1. Every accepted message, tick and outcome ends committed once, as a dead letter, or removed by a call that says
//   so.
//   2. No worker runs a message twice at once.
//   3. No actor gets the outcome of a request that it made before its deletion.
#ifndef TROUPE_TESTS_PROGRESS_JOB_TRIAL_H_
#define TROUPE_TESTS_PROGRESS_JOB_TRIAL_H_

#include <cstdint>

#include "absl/status/status.h"

namespace troupe::sim {

absl::Status CheckJobs(uint64_t seed);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_JOB_TRIAL_H_
