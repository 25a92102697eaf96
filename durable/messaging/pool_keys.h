// Lists the keys of an object in a state pool, a few buckets for each page.
//
// A key's rank is its hash with the bits reversed, as in the SCAN of Redis. Each bucket is then one range of ranks, so
// a position stays valid while buckets are split and merged. The hash depends on the object's ID, which changes when
// the object is replaced, or gains or loses its rows. So a page token has a position for each ID that the listing has
// met, and a key that is below any of them has had its turn.
#ifndef TROUPE_DURABLE_MESSAGING_POOL_KEYS_H_
#define TROUPE_DURABLE_MESSAGING_POOL_KEYS_H_

#include "absl/status/statusor.h"
#include "durable/actors/turn_rows.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"

namespace troupe {

// The result counts only if the turn lacks no rows.
absl::StatusOr<messaging::v1::ListStateKeysResponse> ListPoolKeys(const internal::v1::StoredPool& pool,
                                                                  const messaging::v1::ListStateKeysRequest& request,
                                                                  durable::TurnRows& rows);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_POOL_KEYS_H_
