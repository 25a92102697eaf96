// The activations of one shard: those that are at work, and a cache of idle ones. Pure.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_ACTIVATION_TABLE_H_
#define TROUPE_DURABLE_ACTORS_OWNER_ACTIVATION_TABLE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "actor/base/time.h"
#include "durable/actors/activation/activation.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/owner/backlog_memory.h"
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
  bool held = false;                     // it is in its owner's list of held commits
  bool retired = false;                  // it is cached or gone, and the actor may have a newer activation
  InboxStage stage = InboxStage::kNone;  // as its Backlog counts it
  HostDirectory::Target target;          // where its last batch went
  // A wake from the due index has loaded it, and it has done nothing since but deliver its outbox.
  bool waking = false;
  // What it holds of the BacklogMemory; see ActivationTable::Charge.
  BacklogMemory::Share* share = nullptr;
  int64_t charged_bytes = 0;
};

// An ask that went straight to a host in this process, because its actor is not durable and had no other work.
struct DirectCall {
  WaitingCall ask;
  HostDirectory::Target target;
};

class ActivationTable {
 public:
  using Busy = std::unordered_map<std::string, std::shared_ptr<OwnedActor>>;
  struct Found {
    std::shared_ptr<OwnedActor> actor;
    bool needs_load = false;
  };

  ActivationTable(uint64_t owner, OwnerSettings settings, TypeStatsTable& stats, ActorMemory& memory,
                  BacklogMemory& backlog_memory)
      : owner_{.token = owner, .settings = settings},
        stats_(stats),
        backlog_memory_(backlog_memory),
        idle_(memory),
        volatile_(memory) {}
  ActivationTable(const ActivationTable&) = delete;
  ActivationTable& operator=(const ActivationTable&) = delete;
  ~ActivationTable();

  // The actor is busy until Retire or Remove. Its activation takes over any direct call.
  Found Use(const std::string& name, bool durable);
  // Moves an idle activation into the cache.
  void Retire(const std::shared_ptr<OwnedActor>& actor, Instant now);
  void Remove(OwnedActor& actor);
  // Drops what has not been used for long, or exceeds the memory budget.
  void Evict(Instant now);

  // Replaces what a busy actor holds of the BacklogMemory. Retire and Remove release it.
  void Charge(OwnedActor& actor, BacklogMemory::Share& share, int64_t bytes);
  // The share of this shard's wakes from the due index.
  BacklogMemory::Share& wakes() { return wakes_; }
  // What to reserve before the actor is loaded for its stored work.
  int64_t ExpectedBytes(const std::string& name) const;
  // A load has found that the actor needs more than BacklogMemory::kUsualActorBytes.
  void NoteLarge(const std::string& name);

  // Null if the actor is at work, or if its instance may be outside this process.
  DirectCall* BeginDirect(const std::string& name);
  // Gives nothing if an activation has taken over the call.
  std::optional<Reply<actor::v1::Reply>> EndDirect(const std::string& name);
  // Makes the actor busy if it has a direct call.
  void AdoptDirect(const std::string& name);
  void AdoptAllDirect();

  OwnerIdentity& identity() { return owner_; }
  OwnerSettings& settings() { return owner_.settings; }

  const Busy& busy() const { return busy_; }
  size_t at_work() const { return busy_.size() + direct_.size(); }
  bool has_cached() const { return !idle_.items().empty() || !volatile_.items().empty(); }
  uint64_t owner() const { return owner_.token; }

 private:
  // Most actors are kept as their serialized head, which takes a fraction of an activation's memory.
  struct Cached {
    std::string head;
    uint64_t version = 0;
    InstanceRef instance;
    std::shared_ptr<OwnedActor> whole;
  };

  OwnerIdentity owner_;
  TypeStatsTable& stats_;
  BacklogMemory& backlog_memory_;
  BacklogMemory::Share wakes_ = 0;
  // The sizes of the actors that needed more than BacklogMemory::kUsualActorBytes when they were last seen.
  std::unordered_map<std::string, int64_t> large_;
  Busy busy_;
  std::unordered_map<std::string, DirectCall> direct_;
  LruTable<Cached> idle_;
  // An actor that is not durable loses its state with its entry, so durable ones must not displace it.
  LruTable<Cached> volatile_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_ACTIVATION_TABLE_H_
