// An actor's committed rows, as they were read.
#ifndef TROUPE_DURABLE_ACTORS_ROWS_LOADED_ACTOR_H_
#define TROUPE_DURABLE_ACTORS_ROWS_LOADED_ACTOR_H_

#include <cstdint>
#include <vector>

#include "durable/actors/rows/actor_rows.h"

namespace troupe::durable {

struct StoredHead {
  pb::ActorHead head;
  uint64_t version = 0;  // 0 if the actor has no head
  uint64_t shard_clock = 0;
};

// All that an owner needs to run an actor.
struct LoadedActor : StoredHead {
  std::vector<pb::QueuedMessage> inbox;  // without its overflow
  std::vector<pb::QueuedMessage> outbox;
  std::vector<actor::v1::Event> events;  // those after the snapshot
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ROWS_LOADED_ACTOR_H_
