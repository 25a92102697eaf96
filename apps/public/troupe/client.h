// Calls a cluster from outside, over gRPC.
#ifndef TROUPE_APPS_PUBLIC_TROUPE_CLIENT_H_
#define TROUPE_APPS_PUBLIC_TROUPE_CLIENT_H_

#include "kvstore/client/actor_client.h"
#include "kvstore/client/auth_client.h"
#include "kvstore/client/boot_clock.h"
#include "kvstore/client/client.h"
#include "kvstore/client/client_options.h"
#include "kvstore/client/lease_keeper.h"
#include "kvstore/client/lock_keeper.h"
#include "kvstore/client/placement_client.h"
#include "kvstore/client/virtual_actor_client.h"

#endif  // TROUPE_APPS_PUBLIC_TROUPE_CLIENT_H_
