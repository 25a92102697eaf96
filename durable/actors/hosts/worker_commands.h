// Checks and translates the commands with which a worker answers the `replay` of a workflow's run.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_COMMANDS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_COMMANDS_H_

#include "absl/status/status.h"
#include "durable/actors/turn_services.h"
#include "durable/actors/wire_messages.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

// Moves the commands into `result`, and each argument into one of its sends, whose tag is the entry's position. Whether
// the commands fit the history is for the run's owner to check. The errors are those of a call.
absl::Status AddRunCommands(actor::v1::InvocationResult::Turn& turn, pb::TurnResult& result, TurnServices& services);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_COMMANDS_H_
