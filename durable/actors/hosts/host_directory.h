// Knows which nodes host which types of virtual actors, and routes an owner's batches and queries to one of them. On
// that node, the BatchScheduler chooses among the hosts.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_HOST_DIRECTORY_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_HOST_DIRECTORY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "cluster/cluster.h"
#include "durable/actors/activation/host_backoff.h"
#include "durable/actors/hosts/batch_scheduler.h"
#include "durable/actors/hosts/type_catalog.h"
#include "durable/actors/hosts/worker_table.h"
#include "durable/actors/virtual_actor.h"
#include "durable/actors/wire_messages.h"

namespace troupe {
class Routes;
}  // namespace troupe

namespace troupe::durable {

class TypeClaim;
class TypeHost;
class VirtualEndpoint;

// A node claims the name `type/TYPE@NODE` while it hosts a type, itself or through workers. A durable type without
// a host is known from the TypeCatalog, so that tells are still accepted.
//
// Thread-safe after AddLocal. Errors are those of cluster/app/call_error.h.
class HostDirectory {
 public:
  struct Target {
    std::string node;
    Address<VirtualEndpoint> endpoint;  // empty for this node
  };

  HostDirectory(Cluster& cluster, Routes& routes) : cluster_(cluster), routes_(routes), node_(cluster.self().name) {}

  // A type's instances are divided among its hosts, so that they can use several threads.
  void AddLocal(const std::string& name, std::shared_ptr<const VirtualType> type,
                std::shared_ptr<const TurnRules> rules, std::vector<Address<TypeHost>> hosts);
  // Claims the names of the local types.
  void Advertise(const Address<VirtualEndpoint>& endpoint);
  WorkerTable& workers() { return workers_; }
  const WorkerTable& workers() const { return workers_; }
  TypeCatalog& catalog() { return catalog_; }
  const TypeCatalog& catalog() const { return catalog_; }
  // Records that a shard stores an actor of this type.
  void NoteStored(std::string_view type);
  BatchScheduler& batches() { return batches_; }
  // These claim `type/TYPE@NODE` and `declared/TYPE@NODE` until the holder terminates.
  absl::Status ClaimHost(const std::string& type, bool durable, const Address<TypeClaim>& holder);
  absl::Status DeclareDurable(const std::string& type, const Address<TypeClaim>& holder);

  // Null unless this process hosts the type.
  const VirtualType* FindLocal(std::string_view type) const;
  Address<TypeHost> LocalHostOf(const std::string& actor) const;
  std::vector<std::string> LocalTypes() const;
  // The rules of the built-in type, or else of the worker that has connected here last; null if neither hosts the type.
  std::shared_ptr<const TurnRules> RulesOf(std::string_view type) const;
  // UNKNOWN_ACTOR if no node is known to host the type, or to have hosted it.
  absl::StatusOr<bool> IsDurable(std::string_view type) const;
  // MALFORMED for a protobuf message to a type that only workers are known to host.
  absl::Status CheckEncoding(const actor::v1::Call& call) const;
  // The live nodes that host the type, ascending.
  std::vector<std::string> NodesOf(std::string_view type) const;
  // Changes whenever the type's hosts may have changed. kNoHosts if no live node hosts the type.
  HostsVersion VersionOf(std::string_view type);
  // Forgets the cached hosts of a type that has a new worker on some node, which also changes its version.
  void OnWorkerAttached(const std::string& type);

  // 0 until this node has the cluster map.
  uint32_t ClusterVersion() const;
  // Whether the batch's shard has split or elected another leader, so that its owner can no longer commit the results.
  bool HasLaterOwner(const pb::TurnBatch& batch) const;
  // The other live nodes that host the type and are not cut off.
  std::vector<Target> PeersOf(std::string_view type);

  // A batch goes to its reserved place, its instance, this node, or a node that the actor's name selects, and avoids
  // the hosts that have refused it. `target` is set to that node, where its resumptions and its withdrawal must go.
  Future<pb::TurnResults> Run(pb::TurnBatch&& batch, Target& target);
  void Withdraw(const Target& target, const std::string& actor, uint64_t owner);
  // Tells the host of an ask's last caller that its handler has begun or ceased to wait.
  void ReportAsk(const pb::OwnerCall& ask, uint64_t id, bool ended);
  // A check fails with UNKNOWN_MESSAGE only if it does on all nodes, apart from those `tried`.
  Future<pb::HostReport> Query(pb::HostQuery query, Duration timeout, HostIds tried = {});
  // Answers from this node's hosts. Other nodes' queries end here too.
  void QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply);
  // Asks that node, if it hosts the type.
  Future<pb::HostReport> QueryNode(const std::string& node, pb::HostQuery query, Duration timeout);
  // The node that an owner on `owner` selects; empty if no live node hosts the type.
  std::string HostOf(const std::string& actor, const std::string& owner) const;

  // The live nodes that this one cannot reach. They are selected last, and calls that wait for one of them fail if
  // another node hosts the type.
  void SetCutOff(const std::set<std::string>& nodes);

  // An owner has ended. Abandons its batches on this node, and has the built-in hosts drop its instances.
  void ReleaseLocally(const pb::ReleaseOwner& release);
  // Does the same here and on the other nodes that this one has used.
  void Release(uint64_t owner);
  // Passivates the actor on all hosts of its type, unless a message is lost.
  void DropInstance(const std::string& actor);
  // Passivates the actor only on `host`, which it has left. Null stands for this process.
  void DropInstance(const std::string& actor, const pb::HostId* host);
  void DropInstanceHere(const pb::DropInstance& drop);

 private:
  struct LocalType {
    std::shared_ptr<const VirtualType> type;
    std::shared_ptr<const TurnRules> rules;
    std::vector<Address<TypeHost>> hosts;
  };
  // What gossip and the catalog said about a type at one time.
  struct TypeHosts {
    Instant expires;                             // from then on, Find resolves the type again
    std::optional<bool> durable = std::nullopt;  // none for an unknown type
    bool in_workers = false;                     // it is known as a workers' type, and no live node has it built in
    std::map<std::string, Address<VirtualEndpoint>> nodes = {};  // the live ones
    HostsVersion version = kNoHosts;                             // set by Find, and kept while `nodes` stays the same
  };
  // A request to another node that has not been answered.
  struct RemoteCall {
    std::string node;
    std::string type;
    std::function<void()> fail;  // answers it with an error; it takes the mutex
  };

  // Looks up the type's names for each member of the cluster.
  TypeHosts Resolve(std::string_view type) const;
  // Like Resolve, but from a cache, and with a version.
  const TypeHosts& Find(std::string_view type) const TROUPE_REQUIRES(mutex_);
  // Chooses the node for an actor. None if no live node hosts the type, apart from those `excluded`.
  std::optional<Target> Select(const std::string& actor, const HostIds& excluded, const std::string& preferred = "");
  // Makes sure that Select considers a node that has just reserved a place for an actor of this type.
  void OnPlaceReserved(std::string_view type, const std::string& node) TROUPE_EXCLUDES(mutex_);
  pb::HostReport ReportProgress(const std::string& actor) const;
  // `explain` turns an error of the transport into the error of a call. SetCutOff may end the wait.
  template <typename M, typename Explain>
  Future<ResultOf<M>> AskRemote(const Target& target, M message, Duration timeout, Explain explain);

  Cluster& cluster_;
  Routes& routes_;
  Executor& executor_ = cluster_.system().executor();
  const std::string node_;
  std::map<std::string, LocalType, std::less<>> local_;  // the built-in types; only AddLocal changes them

  WorkerTable workers_{node_};
  TypeCatalog catalog_;
  BatchScheduler batches_{executor_, node_, *this};

  mutable Mutex mutex_;
  // The cache of Find. Expired entries stay, for their versions and so that Release knows their nodes.
  mutable std::map<std::string, TypeHosts, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
  mutable HostsVersion last_version_ TROUPE_GUARDED_BY(mutex_) = kSomeHosts;
  // Gossip takes seconds to report a dead node, so a node whose request has failed is avoided until this time, or until
  // it answers or reserves a place.
  std::map<std::string, Instant> avoided_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::string> cut_off_ TROUPE_GUARDED_BY(mutex_);  // as last given to SetCutOff
  // A call's reply can race with SetCutOff. Whichever removes the call from here answers it.
  std::map<uint64_t, RemoteCall> remote_calls_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_call_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_HOST_DIRECTORY_H_
