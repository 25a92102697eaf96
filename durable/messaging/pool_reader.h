// Reads values of a state pool. A result counts only if the turn lacks no rows.
#ifndef TROUPE_DURABLE_MESSAGING_POOL_READER_H_
#define TROUPE_DURABLE_MESSAGING_POOL_READER_H_

#include <string>

#include "absl/status/statusor.h"
#include "durable/actors/turn_rows.h"
#include "durable/messaging/json_input.h"
#include "durable/messaging/pool_layout.h"

namespace troupe {

// Compact JSON with sorted keys; empty if there is no value at the path. kOutOfRange if it has more than
// kMaxPoolReadBytes, in which case only the rows on the path were read.
absl::StatusOr<std::string> ReadPoolValue(const internal::v1::StoredPool& pool, const JsonPath& path,
                                          durable::TurnRows& rows);

// The same for a node of any size.
absl::StatusOr<std::string> PrintPoolNode(const PoolNode& node, durable::TurnRows& rows);

// Null if there is no value at the path. The result may point into `bucket`.
absl::StatusOr<const PoolNode*> FindPoolNode(const PoolNode& root, const JsonPath& path, durable::TurnRows& rows,
                                             PoolNode& bucket);
// Empty for a long key whose rows are damaged.
std::string KeyOfMember(const PoolNode& member, durable::TurnRows& rows);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_POOL_READER_H_
