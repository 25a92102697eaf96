// Finds actors whose turns wait for each other's replies, although no single chain of asks leads back to its start.
//
// An owner knows who waits for its actor: the callers of the asks that are blocked behind the running turn. It sends
// them a probe, which their owners pass on in the same way (edge chasing). A probe that meets an actor on its own path
// has found a cycle. Only the cycle's first actor by name fails an ask, so that one failure is enough.
//
// Each blocked ask starts probes once, because the last ask of a cycle finds all others in place. Pure.
#ifndef TROUPE_KVSTORE_ACTORS_CYCLE_PROBES_H_
#define TROUPE_KVSTORE_ACTORS_CYCLE_PROBES_H_

#include <vector>

#include "actor/base/time.h"
#include "kvstore/actors/waiting_calls.h"
#include "kvstore/actors/wire_messages.h"

namespace troupe::durable {

// Most blocked asks have been answered by then.
inline constexpr Duration kCycleProbeDelay = absl::Milliseconds(100);

// Fails those of the actor's `blocked` asks that it must, and returns the probes to send. A probe without `awaited`
// starts a search from the asks that have not had one.
std::vector<pb::CycleProbe> FollowCycleProbe(const pb::CycleProbe& probe, const std::vector<WaitingCall*>& blocked);

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_CYCLE_PROBES_H_
