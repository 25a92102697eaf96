// Errors that several parts of a replica return. Each promises that the request had no effect.
#ifndef TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_
#define TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::replica {

inline absl::Status BusyError(ShardId shard) {
  return absl::ResourceExhaustedError(
      absl::StrCat("shard ", shard, " has too much waiting; nothing was done, try again in a moment"));
}

inline absl::Status PacedError(ShardId shard) {
  return absl::ResourceExhaustedError(absl::StrCat(
      ShardName(shard), " takes fewer writes while a replica catches up; nothing was done, try again in a moment"));
}

inline absl::Status NoLeaderError(ShardId shard) {
  return absl::UnavailableError(absl::StrCat(ShardName(shard), " has no leader; nothing was done"));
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

// It is no kUnavailable, after which the router would look for another leader.
inline absl::Status LockedError(ShardId shard) {
  return absl::ResourceExhaustedError(absl::StrCat("a key in ", ShardName(shard),
                                                   " is locked by a transaction that has not finished; nothing was "
                                                   "done; try again, and see `troupe status` if it persists"));
}

// A ReadKeyBatch holds memory, so it does not wait for a lock that is stuck. Its sender can wait with a ReadKey.
inline constexpr char kStuckKeyUrl[] = "troupe/stuck-key";
inline absl::Status StuckLockError(ShardId shard, const std::string& key) {
  absl::Status error = LockedError(shard);
  error.SetPayload(kStuckKeyUrl, absl::Cord(key));
  return error;
}
inline std::optional<std::string> StuckKeyOf(const absl::Status& error) {
  const auto key = error.GetPayload(kStuckKeyUrl);
  return key.has_value() ? std::optional(std::string(*key)) : std::nullopt;
}

inline absl::Status ContendedError(ShardId shard) {
  return absl::ResourceExhaustedError(
      absl::StrCat("more transactions wait for a key in ", ShardName(shard),
                   " than can finish within the timeout; nothing was done; try again with fewer callers or a longer "
                   "timeout, or give the keys one {tag}"));
}

// A holder may be far back in the queue of another key. What takes no turn itself waits this long for it: a read, a
// write within the shard, or an expiry. Then the holder is asked to yield, which does not cost it its place.
inline constexpr Duration kPatienceWithHolders = absl::Milliseconds(750);
inline constexpr Duration kDeadlineMargin = absl::Milliseconds(120);

// Whether a request that still waits should be rejected now, so that its caller learns that it had no effect, and why.
template <typename R>
bool IsNearDeadline(const Reply<R>& reply, Instant now) {
  return reply.awaited() && reply.deadline() - now <= kDeadlineMargin;
}

template <typename Requests>
void RejectEach(Requests& requests, const absl::Status& error) {
  for (auto& [request, reply] : requests) reply(error);
}

// For a request that waits for a leader. Returns whether it was rejected.
template <typename R>
bool RejectIfNearDeadline(ShardId shard, Reply<R>& reply, Instant now) {
  if (!IsNearDeadline(reply, now)) return false;
  reply(NoLeaderError(shard));
  return true;
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_REPLICA_ERRORS_H_
