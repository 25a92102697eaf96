#include "server/runtime/limit_monitor.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/health/health.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/watch_service.h"
#include "server/http/process_stats.h"
#include "server/node/node.h"
#include "server/websocket/websocket_server.h"

namespace troupe {
namespace {

// Counting the descriptors takes time in proportion to their number.
constexpr uint64_t kTicksPerLimitCheck = 5;
// The gap keeps a number that hovers from filling the log and resetting the alert.
constexpr uint64_t kWarnFromPercent = 80;
constexpr uint64_t kWarnUntilPercent = 75;

}  // namespace

void LimitMonitor::Tick() {
  if (ticks_++ % kTicksPerLimitCheck != 0) return;
  constexpr char kSpread[] = "spread the clients over more nodes, or find the one that holds so many";
  constexpr char kRaise[] = "raise the hard limit of open files (LimitNOFILE, ulimit -Hn), and restart the node";
  if (const std::optional<ProcessStats> process = ReadProcessStats()) {
    Check("file descriptors", process->open_fds, process->max_fds, kRaise);
  }
  const uint64_t max_websockets = websocket_.max_connections();
  Check("WebSockets", websocket_.stats().connections, max_websockets,
        max_websockets < WebSocketServer::kMaxConnections ? kRaise : kSpread);
  Check("watches", node_.watch().stats().watchers, WatchLimits().watchers, kSpread);
  Check("waiting lock calls", node_.locks().waiters(), LockService::kMaxWaiters, kSpread);
}

void LimitMonitor::Check(const std::string& what, uint64_t used, uint64_t limit, const char* remedy) {
  // The alert TroupeNearLimit matches this suffix.
  const std::string subject = what + " limit";
  if (100 * used >= kWarnFromPercent * limit) {
    node_.health().Warn(subject, {.summary = absl::StrCat("the ", what, " are near their limit"),
                                  .remedy = remedy,
                                  .details = absl::StrCat(used, " of ", limit)});
  } else if (100 * used < kWarnUntilPercent * limit) {
    node_.health().EndWarning(subject, absl::StrCat("the ", what, " are well below their limit again"));
  }
}

}  // namespace troupe
