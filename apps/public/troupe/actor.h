// Actors in one process. The patterns (pools, streams, topics and others) are included by name from actor/patterns/.
#ifndef TROUPE_APPS_PUBLIC_TROUPE_ACTOR_H_
#define TROUPE_APPS_PUBLIC_TROUPE_ACTOR_H_

#include "actor/actor.h"

#endif  // TROUPE_APPS_PUBLIC_TROUPE_ACTOR_H_
