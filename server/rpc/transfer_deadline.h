// How progress extends the time for a message on a slow link.
#ifndef TROUPE_SERVER_RPC_TRANSFER_DEADLINE_H_
#define TROUPE_SERVER_RPC_TRANSFER_DEADLINE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "actor/base/time.h"

namespace troupe {

// Each byte earns a millisecond, up to `latest`. So a client that stops, or stays below 1 kB/s, still loses the memory
// that its message holds.
inline Instant ExtendedByProgress(Instant deadline, size_t bytes, Instant latest) {
  if (deadline >= latest) return deadline;
  return std::min(deadline + absl::Milliseconds(static_cast<int64_t>(bytes)), latest);
}

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_TRANSFER_DEADLINE_H_
