// The limits of virtual actors. Together they keep a commit under 1,000 rows and 2.5 MiB, which fits a frame.
#ifndef TROUPE_DURABLE_ACTORS_ACTOR_LIMITS_H_
#define TROUPE_DURABLE_ACTORS_ACTOR_LIMITS_H_

#include <cstddef>
#include <cstdint>

#include "actor/base/time.h"

namespace troupe {

// The head holds these three, and must fit into one value.
inline constexpr size_t kMaxStateBytes = 896 << 10;
inline constexpr size_t kMaxReminderBytes = 32 << 10;
inline constexpr size_t kMaxInlineReceiptBytes = 16 << 10;
inline constexpr size_t kMaxReminders = 64;
inline constexpr size_t kMaxReminderNameBytes = 100;
inline constexpr Duration kMinReminderInterval = absl::Milliseconds(100);

// A projection's view with its offsets. During a rebuild, the actor's state holds two.
inline constexpr size_t kMaxViewBytes = 440 << 10;

// The messages, events and reply of one turn. A request with a timeout counts twice, and so does its context.
inline constexpr size_t kMaxTurnRows = 400;
inline constexpr size_t kMaxTurnBytes = 768 << 10;
inline constexpr size_t kMaxTurnTells = 100;
// The payload of a message in an inbox or outbox. The outcome of a request is limited only by its turn.
inline constexpr size_t kMaxQueuedPayloadBytes = 512 << 10;
inline constexpr size_t kMaxRequestContextBytes = 4 << 10;
inline constexpr Duration kMaxRequestTimeout = absl::Hours(365 * 24);
// For a message in JSON.
inline constexpr size_t kMaxMethodNameBytes = 128;

// Each actor's inbox, outbox and waiting calls. An inbox that is not full accepts a whole delivery.
inline constexpr size_t kMaxQueueMessages = 1024;
inline constexpr size_t kMaxQueueBytes = 8 << 20;
// Once an owner has this much of an inbox in memory, newer messages stay on disk. It is enough for a batch of turns.
inline constexpr size_t kLoadedInboxBytes = 256 << 10;
// Messages between actors may exceed an inbox's limits by these factors, on disk, since bounded queues in a cycle can
// deadlock. That leaves only a runaway program to be stopped. The outcomes of requests have as much space again.
inline constexpr size_t kOverflowMessagesFactor = 1024;
inline constexpr size_t kOverflowBytesFactor = 128;
inline constexpr size_t kMaxDeadLetters = 1024;
// A message is given up after this many failures, unless its type has a retry policy, or after as many crashes.
inline constexpr uint32_t kMaxTurnAttempts = 5;
// A message becomes a dead letter if the same hosts have lacked its handler for this long.
inline constexpr Duration kMaxWaitForHandler = absl::Hours(1);

inline constexpr size_t kMaxIdempotencyKeyBytes = 256;
// For the position of a message among those that wait for a rate limit.
inline constexpr size_t kMaxBookingBytes = 64;
// For the name of the class of a step's or a run's error.
inline constexpr size_t kMaxErrorTypeBytes = 128;
inline constexpr size_t kMaxCallDepth = 16;
// An owner waits this long for a host's next reply. A host that is at work replies much sooner.
inline constexpr Duration kTurnTimeout = absl::Seconds(30);
inline constexpr size_t kMaxTurnsInBatch = 64;
// A batch that has run for this long starts no further turn, and its finished turns are committed.
inline constexpr Duration kBatchSlice = absl::Milliseconds(50);

inline constexpr Duration kReceiptRetention = absl::Minutes(2);
inline constexpr Duration kIdempotencyRetention = absl::Hours(24);
inline constexpr Duration kMarkRetention = absl::Hours(8 * 24);

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_ACTOR_LIMITS_H_
