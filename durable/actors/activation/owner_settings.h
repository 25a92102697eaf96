// What holds for all actors of one owner.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_

#include <cstddef>
#include <cstdint>

#include "durable/actors/actor_limits.h"

namespace troupe::durable {

struct OwnerSettings {
  uint32_t cluster_version = 0;
  // Only simulations change this.
  size_t queue_limit = kMaxQueueMessages;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_
