// Translates between an owner's turns and a worker's, and checks all that a worker sends.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TURNS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TURNS_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/hosts/worker_table.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/turn_services.h"
#include "durable/actors/wire_messages.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

// The most invocations that one worker runs at once.
inline constexpr size_t kMaxInvocations = 16384;

// The first response of a stream.
actor::v1::HostResponse OpenedResponse();

// INVALID_ARGUMENT says what is wrong.
absl::Status CheckDeclarations(const actor::v1::HostRequest::Open& open);
// Gives each workflow the method `replay`, by which the scheduler knows that the worker can replay its runs.
void AddReplayMethods(actor::v1::HostRequest::Open& open);
VirtualOptions OptionsOf(const WorkerType& type);
std::shared_ptr<const TurnRules> TurnRulesOf(const WorkerType& type);
google::protobuf::RepeatedPtrField<actor::v1::MessageType> DescribePublicMethods(const WorkerType& type);

// The errors of the remaining functions are those of a call.

// Whether a worker can read the state, and has the methods that the batch needs to begin.
absl::Status CheckCapable(const WorkerType& type, const pb::TurnBatch& batch);
// The method that handles the turn, or why the turn may not run.
absl::StatusOr<const actor::v1::HostRequest::Method*> SelectMethod(const WorkerType& type, const std::string& actor,
                                                                   const pb::TurnBatch::Turn& turn);
// Moves the payload out of `turn`.
actor::v1::Invocation::Turn InvocationTurnOf(const std::string& actor, pb::TurnBatch::Turn& turn);
// Checks and translates what a worker reports for the turn at `index`, which SelectMethod must have accepted. A
// handler's failure is a result. An error means that the node rejects the turn's reply or effects, so the worker's
// later turns have seen a state that is not kept.
absl::StatusOr<pb::TurnResult> TurnResultOf(const WorkerType& type, const pb::TurnBatch& batch, int index,
                                            actor::v1::InvocationResult::Turn turn, TurnServices& services);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TURNS_H_
