// What has happened to a node: members that came and went, problems that began and ended, actors that failed. Each
// record is a fact that an operator may want to look up later; most are lines of the log, too.
#ifndef TROUPE_CLUSTER_HEALTH_EVENT_LOG_H_
#define TROUPE_CLUSTER_HEALTH_EVENT_LOG_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

struct NodeEvent {
  enum class Kind {
    kMember,         // a change of another node, as this one sees it
    kProblem,        // a problem has begun
    kOver,           // a problem has ended
    kActor,          // an actor has failed
    kStall,          // an actor holds a thread for long, or has let go of it
    kCopy,           // a shard's copy here was damaged, and is fetched anew
    kElection,       // a copy here has been elected to lead its shard
    kConfiguration,  // a shard that is led here has other copies now
    kSnapshot,       // a copy here has got its state from another node
    kPlacement,      // a replica move began or ended, or a placement setting changed
  };
  static constexpr size_t kKinds = 10;

  Kind kind;
  std::string subject;  // the node, the actor or the part that this is about, such as "node n2"
  std::string text;
  uint64_t number = 0;  // counts the events of this run of the node, from 1
  absl::Time time = absl::InfinitePast();
};

// Thread-safe.
//   Limits: the last 10,000 events, with the first 500 bytes of each text.
class EventLog {
 public:
  static constexpr size_t kMaxEvents = 10'000;
  static constexpr size_t kMaxText = 500;

  explicit EventLog(std::function<absl::Time()> now = absl::Now) : now_(std::move(now)) {}

  // Gives the event its number and its time.
  void Add(NodeEvent event);

  // The number of events so far, which is that of the last one.
  uint64_t count() const;
  uint64_t CountOf(NodeEvent::Kind kind) const;
  // The events after number `last`, the oldest first.
  std::vector<NodeEvent> After(uint64_t last, size_t at_most = kMaxEvents) const;

 private:
  const std::function<absl::Time()> now_;
  mutable Mutex mutex_;
  std::deque<NodeEvent> events_ TROUPE_GUARDED_BY(mutex_);
  uint64_t count_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::array<uint64_t, NodeEvent::kKinds> of_kind_ TROUPE_GUARDED_BY(mutex_) = {};
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_HEALTH_EVENT_LOG_H_
