// Reads the queue of a lock.
#ifndef TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_
#define TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actor/base/time.h"
#include "actor/message/task.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class Router;

// Whether a key that is attached to `lease` is a place in the queue. Users may write other keys under its prefix.
bool IsLockEntry(std::string_view name, std::string_view key, uint64_t lease);

// The entries in the order of their tokens. The first held the lock at some moment during the call.
using LockQueue = std::vector<kv::v1::LockEntry>;
Task<LockQueue> ReadLockQueue(Router& router, std::string name, Instant deadline);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_
