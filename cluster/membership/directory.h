// The present knowledge of a node about its cluster: the members, and the holder of each name.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_DIRECTORY_H_
#define TROUPE_CLUSTER_MEMBERSHIP_DIRECTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/node_identity.h"
#include "cluster/registry/registry.h"
#include "cluster/swim/message.h"

namespace troupe {

// Thread-safe. The Membership actor and every thread that registers a name write it; any thread may read it.
class Directory {
 public:
  explicit Directory(NodeIdentity self) : self_(std::move(self)), registry_(self_.run()) {}

  NodeIdentity self() const {
    MutexLock lock(mutex_);
    return self_;
  }
  void SetSelf(const std::string& cluster_id, uint64_t generation);

  // All members, ascending by name.
  std::vector<swim::Member> Members() const;
  // Replaces the table of members: `visit_all` calls its argument with each member, ascending by name, and must not
  // call back into the Directory. Only members that differ are copied. Returns how many were added, changed or removed.
  using Visit = absl::FunctionRef<void(const swim::Member&)>;
  size_t SetMembers(absl::FunctionRef<void(Visit)> visit_all);
  // How long the last probe of each member took, by name.
  std::map<std::string, Duration> RoundTrips() const;
  void NoteRoundTrip(const std::string& member, Duration time);
  // Whether this very run of a node is a known member, alive or not.
  bool IsMember(const NodeRun& run) const;

  // As in Registry, but nodes that are gone cost no traffic. The digest omits those that have left or are forgotten.
  std::vector<registry::OwnerDigest> Digest() const;
  // Inactive nodes that the peer does not name are omitted, since it would drop their names each time.
  std::vector<registry::Delta> DeltasFor(std::vector<registry::OwnerDigest> theirs, size_t max_bytes) const;

  // The addresses whose Raft messages count (lineage.h). Until they are set, all do.
  void SetRaftPeers(std::set<std::string> addresses);
  bool IsRaftPeer(const std::string& address) const;

  // The holder of a name if its node is alive or suspected; otherwise the last known holder, if there is one.
  struct Holder {
    swim::Node node;
    uint64_t actor = 0;
    std::string type;
    bool here = false;
    bool reachable = false;
    bool restarted = false;  // whether a later run of that node is alive, which has not claimed the name (yet)
    bool left = false;
  };
  std::optional<Holder> Find(std::string_view name) const;

  // Claims a name for an actor of this node. `has_name` says whether the actor still has the name on this node; it is
  // called while the lock is held. Fails with kFailedPrecondition if not, otherwise as Registry::Claim does.
  absl::Status Claim(const std::string& name, uint64_t actor, const std::string& type, Instant now,
                     absl::FunctionRef<bool()> has_name);

  // Calls `use` with the registry while the lock is held, and returns the result.
  template <typename F>
  auto WithRegistry(F use) {
    MutexLock lock(mutex_);
    return use(registry_);
  }
  // See Registry::TakeLost.
  std::vector<registry::Registry::LostName> TakeLostNames() {
    MutexLock lock(mutex_);
    return registry_.TakeLost([this](const registry::Owner& owner) TROUPE_REQUIRES(mutex_) { return Active(owner); });
  }

 private:
  bool Active(const registry::Owner& owner) const TROUPE_REQUIRES(mutex_);

  mutable Mutex mutex_;
  NodeIdentity self_ TROUPE_GUARDED_BY(mutex_);
  registry::Registry registry_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, swim::Member, std::less<>> members_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Duration> round_trips_ TROUPE_GUARDED_BY(mutex_);
  std::optional<std::set<std::string>> raft_peers_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_DIRECTORY_H_
