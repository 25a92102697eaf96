// Runs actors on three nodes and simulated workers: a random graph of messages, another through faults, and a backlog
// through one fault. It checks in virtual time that:
//
//   1. Every message takes effect exactly once, in order for each pair of actors, and keeps its ID. Every request has
//      one outcome, also if its timeout races with the reply or either actor deletes itself. There is no dead letter.
//   2. The work takes no longer than it would one message at a time, and drains end.
//   3. An instance that has missed a turn, or whose turn was discarded, never runs another.
//   4. A worker's concurrency is exceeded only while one of its handlers waits in an ask.
//
// A period is calm from a few seconds after the last fault or change of leader. A worker that joins is no fault. Then:
//
//   5. Turns never cease while work is left, and no nested ask times out for lack of a place.
//   6. No worker has a free place for long while a backlog of its types waits.
//   7. Beside that backlog, an idle actor answers a client within a few handler times.
//   8. An active actor that is not durable stays on its worker.
//
// Read next: actor_program.h, turn_history.h, simulated_worker.h.
#ifndef TROUPE_TESTS_PROGRESS_ACTOR_TRIAL_H_
#define TROUPE_TESTS_PROGRESS_ACTOR_TRIAL_H_

#include <cstdint>

#include "absl/status/status.h"
#include "tests/progress/actor_environment.h"

namespace troupe::sim {

// An error has the first violation of each check, and the times of the faults.
absl::Status CheckActorProgress(uint64_t seed, const ActorEnvironment& environment);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ACTOR_TRIAL_H_
