// The subtrees that were removed from a state pool, and still have rows. They form a stack in the pool's state, so a
// new owner continues where the last one stopped.
#ifndef TROUPE_DURABLE_MESSAGING_POOL_GARBAGE_H_
#define TROUPE_DURABLE_MESSAGING_POOL_GARBAGE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "durable/actors/turn_rows.h"
#include "durable/messaging/pool_layout.h"

namespace troupe {

enum class PoolBacklog : uint8_t {
  kNone,
  kSmall,
  kLarge,  // changes should help to purge
  kFull,   // changes must not add to it
};

PoolBacklog BacklogOf(const internal::v1::StoredPool& pool);
void ReportPoolBacklog(const internal::v1::StoredPool& pool, std::string_view name);
// Adds the parts of a subtree that have rows, and reads none.
void AddPoolGarbage(const PoolNode& node, internal::v1::StoredPool& pool);
// Deletes at most so many rows.
void PurgePoolGarbage(internal::v1::StoredPool& pool, size_t max_rows, durable::TurnRows& rows);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_POOL_GARBAGE_H_
