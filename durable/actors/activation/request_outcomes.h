// Counts the outcomes that an actor's requests are still owed, so that a deletion can drop them. Pure.
//
// Each request has exactly one outcome, which carries the request's number. A deletion records the last number so far,
// and the head stays until all outcomes have come. Requests to the actor itself are not counted: its own queues keep
// the head, and a deletion can remove them without an outcome.
//
// Only the numbers decide what is dropped. The requests and outcomes that releases up to 0.5 have stored have no number
// and are not counted. Such an outcome may still arrive after a deletion, but a wanted one is never lost.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_REQUEST_OUTCOMES_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_REQUEST_OUTCOMES_H_

#include "durable/actors/activation/actor_record.h"

namespace troupe::durable {

void ExpectOutcome(ActorRecord& record, const pb::QueuedMessage& request);
// Returns false if the outcome must be dropped.
bool SettleOutcome(ActorRecord& record, const pb::QueuedMessage& outcome);
void DropPendingOutcomes(pb::ActorHead& head);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_REQUEST_OUTCOMES_H_
