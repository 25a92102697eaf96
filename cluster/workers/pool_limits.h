// The limits and timeouts of worker pools. docs/reference/limits.md lists those that users meet.
#ifndef TROUPE_CLUSTER_WORKERS_POOL_LIMITS_H_
#define TROUPE_CLUSTER_WORKERS_POOL_LIMITS_H_

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"

namespace troupe::workers {

inline constexpr size_t kMaxTaskBytes = 1 << 20;  // also for a result
inline constexpr size_t kMaxLabelBytes = 128;     // a task's ID and a worker's client name
inline constexpr size_t kMaxTaskErrorBytes = 1000;
inline constexpr int kMaxSubmitTasks = 1000;
inline constexpr size_t kMaxSubmitBytes = 2 << 20;
inline constexpr size_t kMaxSubmitResultBytes = 3 << 20;
inline constexpr absl::Duration kMaxSubmitTimeout = absl::Minutes(10);
inline constexpr uint32_t kMaxWorkerSize = 4096;
// A task goes on beyond this until a worker is lost that held no other.
inline constexpr uint32_t kMaxTaskAttempts = 5;

// A task that has lost this many workers is a suspect. One loss is usual when workers are replaced.
inline constexpr uint32_t kLossesOfASuspect = 2;
// With each further attempt, a suspect shares its worker with this many times fewer tasks, and finally with none.
inline constexpr uint32_t kIsolationFactor = 8;
// For this long, a suspect waits for a worker to finish its other tasks. They may be stuck, so then it joins them.
inline constexpr absl::Duration kIsolationTimeout = absl::Seconds(30);

// These count the unfinished submits of one node.
inline constexpr size_t kMaxTasksPerPool = 10'000;
inline constexpr size_t kMaxQueuedPools = 1024;
inline constexpr size_t kMaxQueueBytes = 64 << 20;
inline constexpr size_t kTaskOverheadBytes = 256;  // covers its ID and traceparent

// The tasks or results in one message between nodes, which must fit into a frame.
inline constexpr size_t kMaxTransferBytes = 2 << 20;
// The results of one pool that wait to go to one node.
inline constexpr size_t kMaxUnsentResultBytes = 64 << 20;
// A worker that has more than this to read gets no further tasks.
inline constexpr size_t kMaxUnreadTaskBytes = 2 << 20;

// Announcements are repeated, and loans renewed, at this interval.
inline constexpr absl::Duration kPoolTickInterval = absl::Milliseconds(500);
inline constexpr absl::Duration kBorrowTimeout = absl::Seconds(2);
inline constexpr absl::Duration kLoanTtl = absl::Seconds(5);

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_POOL_LIMITS_H_
