// Your own actors on a node of a cluster: App, ActorRegistry, NodeMain and Node.
#ifndef TROUPE_APPS_PUBLIC_TROUPE_NODE_H_
#define TROUPE_APPS_PUBLIC_TROUPE_NODE_H_

#include "apps/library/node.h"
#include "apps/library/node_main.h"
#include "cluster/app/app.h"
#include "kvstore/actors/durable_actor.h"
#include "kvstore/actors/event_sourced_actor.h"
#include "kvstore/actors/patterns/projection.h"
#include "kvstore/actors/patterns/saga.h"
#include "kvstore/actors/virtual_actor.h"

#endif  // TROUPE_APPS_PUBLIC_TROUPE_NODE_H_
