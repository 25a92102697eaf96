// What is wrong with a node, and with the cluster as it sees it. The front door of this room. `troupe status` and its
// exit code, gRPC's health protocol and the log are views of this one object.
//
// The part that sees a problem reports it, again and again while it is there. Each problem leaves one line in the log
// when it begins and one when it ends.
//
// Read next: event_log.h, which keeps what has happened; worker_watchdog.h.
#ifndef TROUPE_CLUSTER_HEALTH_HEALTH_H_
#define TROUPE_CLUSTER_HEALTH_HEALTH_H_

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/health/event_log.h"
#include "cluster/health/worker_watchdog.h"

namespace troupe {

struct Problem {
  std::string summary;  // what is wrong, in a sentence that is the same while the problem is
  std::string remedy;   // what to do about it
  std::string details;  // what may change meanwhile, such as a number
  // Whether only this node knows of it. `status` then asks for it from all nodes.
  bool own = false;
};

// What a problem leaves behind if its cause deserves a look even after the cluster has recovered.
struct LaterWarning {
  Problem warning;
  Duration lasts;
};

// Thread-safe. The time comes from the caller; all callers use the same clock.
class Health {
 public:
  // There is at most one problem for each subject, such as "node n2" or "disk". Another summary makes it another
  // problem. A problem ends by End, or when nobody has reported it for as long as it `lasts`. In the second case,
  // `afterwards` takes its place among the warnings, until that expires or the problem returns.
  void Report(Instant now, const std::string& subject, Problem problem, Duration lasts = absl::InfiniteDuration(),
              std::optional<LaterWarning> afterwards = std::nullopt);
  // Ends the problem of this subject, with these words in the log. Returns false if there is none.
  bool End(const std::string& subject, std::string_view words);
  // Ends what nobody reports any more. To be called about once a second.
  void Look(Instant now);

  // In the order of their subjects.
  std::map<std::string, Problem> Problems() const;

  // A warning needs attention but does not make the node unhealthy. There is at most one for each subject, and it stays
  // until EndWarning. It is logged when its summary changes. Leave the node's name out, so that `status` can merge the
  // equal warnings of several nodes.
  void Warn(const std::string& subject, Problem warning);
  // Logs `message` and returns true if the subject had a warning.
  bool EndWarning(const std::string& subject, std::string_view message);
  std::map<std::string, Problem> Warnings() const;

  // Whether any shard can be read and written through this node.
  void SetStoreServes(bool serves) { store_serves_ = serves; }
  bool store_serves() const { return store_serves_ && !workers_.hung(); }

  WorkerWatchdog& workers() { return workers_; }
  const WorkerWatchdog& workers() const { return workers_; }
  // For this node or another. The problem lasts for 2 s.
  void ReportHungWorkers(Instant now, const std::string& node);

  EventLog& events() { return events_; }

 private:
  struct Known {
    Problem problem;
    Instant began;
    Instant until;
    std::optional<LaterWarning> afterwards;
  };

  EventLog events_;
  WorkerWatchdog workers_;
  std::atomic<bool> store_serves_{true};
  mutable Mutex mutex_;
  std::map<std::string, Known> problems_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Problem> warnings_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Instant> later_warnings_until_ TROUPE_GUARDED_BY(mutex_);  // for some subjects of warnings_
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_HEALTH_HEALTH_H_
