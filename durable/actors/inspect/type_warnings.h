// What `troupe status` says about an application's durable actors: a backlog that nothing handles, suspended actors,
// stalled workers, blocked inboxes, messages that keep failing, unschedulable reminders and stored dead letters.
#ifndef TROUPE_DURABLE_ACTORS_INSPECT_TYPE_WARNINGS_H_
#define TROUPE_DURABLE_ACTORS_INSPECT_TYPE_WARNINGS_H_

#include <vector>

#include "actor/base/time.h"
#include "cluster/health/health.h"
#include "cluster/operators/done.h"

namespace troupe {

class VirtualRuntime;

namespace durable {

// Uses the counts of the nodes that answer in time. Thread-safe, and never blocks.
void FindTypeWarnings(VirtualRuntime& runtime, Duration timeout, Done<std::vector<Problem>> done);

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_INSPECT_TYPE_WARNINGS_H_
