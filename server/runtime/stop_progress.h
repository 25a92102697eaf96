// What a node process has noticed of its stop. StopSignal knows this, and DiskMonitor acts on it.
#ifndef TROUPE_SERVER_RUNTIME_STOP_PROGRESS_H_
#define TROUPE_SERVER_RUNTIME_STOP_PROGRESS_H_

#include <cstdint>

namespace troupe {

enum class StopProgress : uint8_t {
  kRunning,
  kSignalled,
  kSignalledThenDeleted,  // after the signal, something was deleted from the data directory
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_STOP_PROGRESS_H_
