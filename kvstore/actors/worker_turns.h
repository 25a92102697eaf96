// Translates between an owner's turns and a worker's, and checks all that a worker sends.
#ifndef TROUPE_KVSTORE_ACTORS_WORKER_TURNS_H_
#define TROUPE_KVSTORE_ACTORS_WORKER_TURNS_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/actors/turn_services.h"
#include "kvstore/actors/wire_messages.h"
#include "kvstore/actors/worker_table.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

// In place of a protobuf name, for the stored state of a worker's actor.
inline constexpr char kJsonStateType[] = "json";

// INVALID_ARGUMENT says what is wrong.
absl::Status CheckDeclarations(const actor::v1::HostRequest::Open& open);
google::protobuf::RepeatedPtrField<actor::v1::MessageType> DescribePublicMethods(const WorkerType& type);

// The errors of the remaining functions are those of a call.
absl::Status CheckStoredState(const WorkerType& type, const pb::TurnBatch& batch);
absl::StatusOr<const actor::v1::HostRequest::Method*> SelectMethod(const WorkerType& type, const std::string& actor,
                                                                   const pb::TurnBatch::Turn& turn);
// Takes the turn's payload.
actor::v1::Invocation::Turn InvocationTurnOf(const std::string& actor, pb::TurnBatch::Turn& turn);
// The turn at `index` must have a method. After an error, the worker's later turns have seen a state that is not kept.
absl::StatusOr<pb::TurnResult> TurnResultOf(const WorkerType& type, const pb::TurnBatch& batch, int index,
                                            actor::v1::InvocationResult::Turn turn, TurnServices& services);

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_WORKER_TURNS_H_
