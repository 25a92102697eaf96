// The CPUs of a node's workers, as the setting pin-threads asks for them.
#ifndef TROUPE_SERVER_RUNTIME_PINNING_H_
#define TROUPE_SERVER_RUNTIME_PINNING_H_

#include "absl/status/statusor.h"
#include "actor/executor/thread_placement.h"
#include "server/config/node_config.h"

namespace troupe {

// `options` are those of the node's executor. Fails if a listed CPU is not allowed or the topology cannot be read.
absl::StatusOr<ThreadPlacement> PlaceNodeThreads(ThreadExecutorOptions options, const NodeConfig& config);

// Logs the CPUs of pinned workers, and warns if some share one.
void LogPinning(const ThreadPlacement& placement);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_PINNING_H_
