// Which nodes host which types of virtual actors, and the way to their hosts.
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
  // A shard has the head of such an actor.
  void NoteStored(std::string_view type);
  BatchScheduler& batches() { return batches_; }
  // These claim `type/TYPE@NODE` and `declared/TYPE@NODE` until the holder terminates.
  absl::Status ClaimHost(const std::string& type, bool durable, const Address<TypeClaim>& holder);
  absl::Status DeclareDurable(const std::string& type, const Address<TypeClaim>& holder);

  // Null unless this process hosts the type.
  const VirtualType* FindLocal(std::string_view type) const;
  Address<TypeHost> LocalHostOf(const std::string& actor) const;
  std::vector<std::string> LocalTypes() const;
  // Those of this process, or of its latest worker; null if neither hosts the type.
  std::shared_ptr<const TurnRules> RulesOf(std::string_view type) const;
  // UNKNOWN_ACTOR if no node is known to host the type, or to have hosted it.
  absl::StatusOr<bool> IsDurable(std::string_view type) const;
  // MALFORMED for a protobuf message to a type that only workers are known to host.
  absl::Status CheckEncoding(const actor::v1::Call& call) const;
  // The live nodes that host the type, ascending.
  std::vector<std::string> NodesOf(std::string_view type) const;
  HostsVersion VersionOf(std::string_view type);
  // For a type that is hosted.
  void OnWorkerAttached(const std::string& type);

  // Whether all nodes know the messages of cluster version 12.
  bool upgraded() const;
  bool HasLaterOwner(const pb::TurnBatch& batch) const;
  // The other live nodes that host the type, if they do.
  std::vector<Target> PeersOf(std::string_view type);

  // A batch goes to its reserved place, its instance, this node, or a node that the actor's name selects, and avoids
  // the hosts that have refused it. `target` is set to that node, where its resumptions and its withdrawal must go.
  Future<pb::TurnResults> Run(pb::TurnBatch&& batch, Target& target);
  void Withdraw(const Target& target, const std::string& actor, uint64_t owner);
  // Tells the host of an ask's last caller that its handler has begun or ceased to wait.
  void ReportAsk(const pb::OwnerCall& ask, uint64_t id, bool ended);
  // A check fails with UNKNOWN_MESSAGE only if it does on all nodes, apart from those `tried`.
  Future<pb::HostReport> Query(pb::HostQuery query, Duration timeout, HostIds tried = {});
  // For other nodes' requests, too.
  void QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply);
  // Asks that node, if it hosts the type.
  Future<pb::HostReport> QueryNode(const std::string& node, pb::HostQuery query, Duration timeout);
  // The node that an owner on `owner` selects; empty if no live node hosts the type.
  std::string HostOf(const std::string& actor, const std::string& owner) const;

  // The live nodes that this one cannot reach. They are selected last, and calls that wait for one of them fail if
  // another node hosts the type.
  void SetCutOff(const std::set<std::string>& nodes);

  void ReleaseLocally(const pb::ReleaseOwner& release);
  // Also on the other nodes that this one has used.
  void Release(uint64_t owner);
  // Passivates the actor on all hosts of its type, unless a message is lost.
  void DropInstance(const std::string& actor);
  // The same on the host that it has left; null for this process.
  void DropInstance(const std::string& actor, const pb::HostId* host);
  void DropInstanceHere(const pb::DropInstance& drop);

 private:
  struct LocalType {
    std::shared_ptr<const VirtualType> type;
    std::shared_ptr<const TurnRules> rules;
    std::vector<Address<TypeHost>> hosts;
  };
  struct TypeHosts {
    Instant expires;
    std::optional<bool> durable = std::nullopt;  // none for an unknown type
    bool in_workers = false;
    std::map<std::string, Address<VirtualEndpoint>> nodes = {};  // the live ones
    HostsVersion version = kNoHosts;
  };
  struct RemoteCall {
    std::string node;
    std::string type;
    std::function<void()> fail;
  };

  TypeHosts Resolve(std::string_view type) const;
  // The same from a cache, and with a version.
  const TypeHosts& Find(std::string_view type) const TROUPE_REQUIRES(mutex_);
  // None if no other live node hosts the type.
  std::optional<Target> Select(const std::string& actor, const HostIds& excluded, const std::string& preferred = "");
  // `explain` makes the error of a call from one that does not come from the host. SetCutOff may end the wait.
  template <typename M, typename Explain>
  Future<ResultOf<M>> AskRemote(const Target& target, M message, Duration timeout, Explain explain);

  Cluster& cluster_;
  Routes& routes_;
  Executor& executor_ = cluster_.system().executor();
  const std::string node_;
  std::map<std::string, LocalType, std::less<>> local_;

  WorkerTable workers_{node_};
  TypeCatalog catalog_;
  BatchScheduler batches_{executor_, node_, *this};

  mutable Mutex mutex_;
  mutable std::map<std::string, TypeHosts, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
  mutable HostsVersion last_version_ TROUPE_GUARDED_BY(mutex_) = kSomeHosts;
  // Gossip takes seconds to report a dead node, so one that has failed is avoided until this time.
  std::map<std::string, Instant> avoided_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::string> cut_off_ TROUPE_GUARDED_BY(mutex_);
  // Whoever removes a call answers it.
  std::map<uint64_t, RemoteCall> remote_calls_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_call_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_HOST_DIRECTORY_H_
