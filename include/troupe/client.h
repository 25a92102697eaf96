// Calls a cluster from outside, over gRPC.
#ifndef TROUPE_INCLUDE_TROUPE_CLIENT_H_
#define TROUPE_INCLUDE_TROUPE_CLIENT_H_

#include "clients/cpp/actor_client.h"
#include "clients/cpp/auth_client.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/lock_keeper.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "clients/cpp/placement_client.h"
#include "clients/cpp/virtual_actor_client.h"

#endif  // TROUPE_INCLUDE_TROUPE_CLIENT_H_
