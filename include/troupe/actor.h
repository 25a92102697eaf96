// Actors in one process. The patterns (pools, streams, topics and others) are included by name from actor/patterns/.
#ifndef TROUPE_INCLUDE_TROUPE_ACTOR_H_
#define TROUPE_INCLUDE_TROUPE_ACTOR_H_

#include "actor/actor.h"

#endif  // TROUPE_INCLUDE_TROUPE_ACTOR_H_
