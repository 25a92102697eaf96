// What holds for all actors of one owner.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "durable/actors/actor_limits.h"

namespace troupe::durable {

struct OwnerSettings {
  // Only simulations change this.
  size_t queue_limit = kMaxQueueMessages;
  // The test kit turns this off, so that its users can assert the times of retries.
  bool retry_jitter = true;
};

using AskId = std::pair<uint64_t, uint64_t>;

// Shared by the activations of one owner.
struct OwnerIdentity {
  uint64_t token = 0;  // random, so no other owner has it, not even in another cluster
  OwnerSettings settings = {};
  uint64_t last_number = 0;  // given to a state, an ask or a message
  // How many hosts were lost while they had an ask. It outlasts the call, since the router retries it.
  std::map<AskId, uint32_t> crashes = {};
  int64_t crashes_expire_ms = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_OWNER_SETTINGS_H_
