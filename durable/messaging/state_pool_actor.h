// The actor behind a state pool. Its state is a StoredPool.
#ifndef TROUPE_DURABLE_MESSAGING_STATE_POOL_ACTOR_H_
#define TROUPE_DURABLE_MESSAGING_STATE_POOL_ACTOR_H_

#include "cluster/app/app.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {

void AddStatePoolActor(App& app);

inline bool StatePoolExists(const internal::v1::StoredPool& state) { return state.created() != 0; }

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_STATE_POOL_ACTOR_H_
