// Errors that several parts of a replica return. Each promises that the request had no effect.
#ifndef TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_
#define TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/requests.h"

namespace troupe::replica {

inline absl::Status BusyError(ShardId shard) {
  return absl::ResourceExhaustedError(
      absl::StrCat("shard ", shard, " has too much waiting; nothing was done, try again in a moment"));
}

inline absl::Status NotLeaderError(ShardId shard) {
  return absl::UnavailableError(absl::StrCat(ShardName(shard), " is led by another node; nothing was done"));
}

inline absl::Status CheckSlot(ShardId shard, SlotRange slots, std::string_view key) {
  const uint16_t slot = SlotOf(key);
  if (slots.first <= slot && slot <= slots.last) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(ShardName(shard), " does not hold slot ", slot, "; nothing was done"));
}

inline absl::Status TooStaleError(ShardId shard) {
  return absl::UnavailableError(absl::StrCat("the replica of ", ShardName(shard), " here is older than requested"));
}

inline absl::Status DamagedError(ShardId shard) {
  return absl::UnavailableError(
      absl::StrCat("the replica of ", ShardName(shard), " here is damaged and is being replaced; nothing was done"));
}

// Rejects a request that still waits for a leader shortly before its deadline, so that the caller learns that it had no
// effect, and why. Returns whether it did.
template <typename R>
bool RejectIfNearDeadline(ShardId shard, Reply<R>& reply, Instant now) {
  constexpr Duration kMargin = absl::Milliseconds(120);
  if (!reply.awaited() || reply.deadline() - now > kMargin) return false;
  reply(absl::UnavailableError(absl::StrCat(ShardName(shard), " has no leader; nothing was done")));
  return true;
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_
