// The activations of one shard: those that are at work, and a cache of idle ones. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_TABLE_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_TABLE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "actor/base/time.h"
#include "durable/actors/activation/activation.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/type_stats.h"

namespace troupe::durable {

// The continuations of its I/O share it with the table.
struct OwnedActor {
  OwnedActor(std::string name, bool durable, OwnerIdentity& owner, TypeStats& stats)
      : activation(std::move(name), durable, owner, stats) {}

  const std::string& name() const { return activation.record().name(); }

  Activation activation;
  bool woken = false;           // it has consumed its entry in the due window
  bool commit_refused = false;  // its last commit has certainly had no effect
  bool aborted = false;
  bool slow = false;  // its host has been at work on its batch, or has let that wait, for more than one request
};

class ActivationTable {
 public:
  using Busy = std::unordered_map<std::string, std::shared_ptr<OwnedActor>>;
  struct Found {
    std::shared_ptr<OwnedActor> actor;
    bool needs_load = false;
  };

  ActivationTable(uint64_t owner, TypeStatsTable& stats, ActorMemory& memory)
      : owner_{.token = owner}, stats_(stats), idle_(memory) {}

  // The actor is busy until Retire or Remove.
  Found Use(const std::string& name, bool durable);
  // Moves an idle activation into the cache.
  void Retire(const std::shared_ptr<OwnedActor>& actor, Instant now);
  void Remove(const std::string& name) { busy_.erase(name); }
  // Drops what has not been used for long, or exceeds the memory budget.
  void Evict(Instant now);

  void AllowSharedEventRows() { owner_.shares_event_rows = true; }
  void AllowSuspensionMarks() { owner_.marks_suspensions = true; }
  bool shares_event_rows() const { return owner_.shares_event_rows; }

  const Busy& busy() const { return busy_; }
  bool has_cached() const { return !idle_.items().empty(); }
  uint64_t owner() const { return owner_.token; }

 private:
  // Most actors are kept as their serialized head, which takes a fraction of an activation's memory.
  struct Cached {
    std::string head;
    uint64_t version = 0;
    uint64_t host_state = 0;
    std::shared_ptr<OwnedActor> whole;
  };

  OwnerIdentity owner_;
  TypeStatsTable& stats_;
  Busy busy_;
  LruTable<Cached> idle_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_TABLE_H_
