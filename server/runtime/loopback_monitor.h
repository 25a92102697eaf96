// Notices that a node is on loopback although its seeds or peers are on other machines, which then cannot connect to
// it. Addresses are judged after they are resolved, because many hosts have their own name at 127.0.1.1.
#ifndef TROUPE_SERVER_RUNTIME_LOOPBACK_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_LOOPBACK_MONITOR_H_

#include <future>
#include <optional>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/health/health.h"

namespace troupe {

// Thread-safe.
class LoopbackMonitor {
 public:
  // `listening` is the HOST:PORT that the node has bound. It is resolved here, which may block.
  LoopbackMonitor(const std::string& listening, const std::string& advertised);

  // Returns the warning, if one of `others` is on another machine. It never blocks: names are looked up in the
  // background, so the result follows a change only in a later call.
  std::optional<Problem> Check(std::vector<std::string> others, Instant now);

 private:
  const std::optional<Problem> warning_;  // unset if other machines can reach this node
  Mutex mutex_;
  std::future<bool> lookup_ TROUPE_GUARDED_BY(mutex_);  // valid while one runs
  Instant next_lookup_ TROUPE_GUARDED_BY(mutex_);
  bool others_are_remote_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_LOOPBACK_MONITOR_H_
