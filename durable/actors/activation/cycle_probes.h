// Finds actors whose turns wait for each other's replies, although no single chain of asks leads back to its start.
//
// An owner knows who waits for its actor: the last caller of each nested ask. It sends that actor a probe, which its
// owner passes on in the same way (edge chasing). A probe that meets an actor on its own path has found a cycle. Only
// the cycle's first actor by name fails an ask, so that one failure is enough.
//
// An ask counts from its second tick on, and then starts one search: the last ask of a cycle finds all others in place.
// The caller of a turn that has ended seems to wait until the owner has the result, so the owner passes a probe on only
// after the host has confirmed that it has no such result.
//
// Probes also tell the waiting actors that load delays their ask, so that they do not count it as their failure. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_CYCLE_PROBES_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_CYCLE_PROBES_H_

#include <string>
#include <vector>

#include "actor/base/time.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

inline constexpr Duration kCycleTickInterval = absl::Milliseconds(250);
inline constexpr uint32_t kMaxProbeRetries = 20;

struct StartedSearches {
  std::vector<pb::CycleProbe> probes;
  bool needs_tick = false;
};
// Gives the actor's nested asks a tick. `running` is the ask whose turn has begun, or null.
StartedSearches StartCycleSearches(const std::string& actor, const std::vector<WaitingCall*>& asks,
                                   const WaitingCall* running, Instant now);
std::vector<pb::CycleProbe> ReportDelay(const pb::OwnerCall& ask);

// Fails those of the actor's nested asks that it must, and returns the probes to send.
std::vector<pb::CycleProbe> FollowCycleProbe(const pb::CycleProbe& probe, const std::vector<WaitingCall*>& asks);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_CYCLE_PROBES_H_
