// Wakes the actors of one shard when the due index says so: for reminders, for retries, and after a failover for the
// queues that the last owner left.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_WAKE_SCHEDULER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_WAKE_SCHEDULER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "actor/actor.h"
#include "durable/actors/owner/due_window.h"
#include "kvstore/keyspace/ids.h"

namespace troupe {

class Router;

namespace durable {

// Commits and turns bound how many of these are under way.
struct DueChanged {
  static constexpr bool kControl = true;
  DueWindow::Due due;
  bool present = true;
};
// The actor could not do its work. It is woken again after the delay, or earlier.
struct WakeAgain {
  static constexpr bool kControl = true;
  std::string actor;
  Duration delay;
};
// The same for all actors whose rows are due, at once.
struct WakeAllAgain {
  static constexpr bool kControl = true;
};
struct DelayedWake {
  static constexpr bool kControl = true;
  std::string actor;
};
struct WakeTimer {};
struct DueScanRetry {};

class WakeScheduler : public Actor<WakeScheduler> {
 public:
  // Gets an actor and the time of its row, or 0 for a hint. Its future ends when the actor is loaded.
  using Wake = std::function<Future<void>(std::string, int64_t)>;

  WakeScheduler(Router* router, ShardId shard, Wake wake) : router_(*router), shard_(shard), wake_(std::move(wake)) {}

  void Started(Context& context) { Advance(context); }
  void Handle(DueChanged changed, Context& context);
  void Handle(const WakeAgain& again, Context& context);
  void Handle(WakeAllAgain, Context& context);
  void Handle(const DelayedWake& wake, Context& context);
  void Handle(WakeTimer, Context& context);
  void Handle(DueScanRetry, Context& context);

 private:
  void Advance(Context& context);
  void Scan(std::string after, Context& context);

  Router& router_;
  const ShardId shard_;
  const Wake wake_;
  DueWindow window_;
  std::map<std::string, std::pair<Instant, TimerId>> delayed_;  // by actor
  size_t waking_ = 0;
  TimerId timer_ = {};
  Instant timer_at_ = Instant::Never();
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_OWNER_WAKE_SCHEDULER_H_
