// Your own actors on a node of a cluster: App, ActorRegistry, NodeMain and Node.
#ifndef TROUPE_INCLUDE_TROUPE_NODE_H_
#define TROUPE_INCLUDE_TROUPE_NODE_H_

#include "cluster/app/app.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/event_sourced_actor.h"
#include "durable/actors/patterns/projection.h"
#include "durable/actors/patterns/saga.h"
#include "durable/actors/virtual_actor.h"
#include "server/runtime/node.h"
#include "server/runtime/node_main.h"

#endif  // TROUPE_INCLUDE_TROUPE_NODE_H_
