// Counters by actor type, for metrics.
#ifndef TROUPE_DURABLE_ACTORS_TYPE_STATS_H_
#define TROUPE_DURABLE_ACTORS_TYPE_STATS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actor/base/histogram.h"
#include "actor/base/mutex.h"

namespace troupe::durable {

struct TypeStats {
  // As a host. The first two are gauges.
  std::atomic<int64_t> active = 0;
  std::atomic<int64_t> active_bytes = 0;
  std::atomic<uint64_t> activations = 0;
  std::atomic<uint64_t> idle_passivations = 0;
  std::atomic<uint64_t> memory_passivations = 0;
  std::atomic<uint64_t> other_passivations = 0;
  std::atomic<uint64_t> turns = 0;
  std::atomic<uint64_t> failed_turns = 0;
  std::atomic<uint64_t> suspensions = 0;
  AtomicHistogram turn_nanos;

  // As an owner. The first two are gauges, and count the actors that are loaded.
  std::atomic<int64_t> inbox_messages = 0;
  std::atomic<int64_t> outbox_messages = 0;
  std::atomic<uint64_t> commits = 0;
  std::atomic<uint64_t> failed_commits = 0;
  std::atomic<uint64_t> duplicates = 0;
  std::atomic<uint64_t> delivered = 0;
  std::atomic<uint64_t> dropped_tells = 0;
  std::atomic<uint64_t> reminders = 0;
  std::atomic<uint64_t> dead_letters = 0;
  // For a workflow: the runs that have ended. A run that is retried counts again.
  std::atomic<uint64_t> completed_runs = 0;
  std::atomic<uint64_t> failed_runs = 0;
  std::atomic<uint64_t> cancelled_runs = 0;
  // From the turn or call that sent a message until it leaves the inbox.
  AtomicHistogram queue_millis;
  // A gauge of the calls that wait for an actor to become idle.
  std::atomic<int64_t> idle_waiters = 0;
};

// Thread-safe. Entries are never removed.
class TypeStatsTable {
 public:
  // Beyond 256 types, all share the entry "(other)".
  TypeStats& Of(std::string_view type);
  std::vector<std::pair<std::string, const TypeStats*>> All() const;

 private:
  mutable Mutex mutex_;
  std::map<std::string, TypeStats, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_TYPE_STATS_H_
