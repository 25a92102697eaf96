// Names an application's actors in the cluster, and finds them.
#ifndef TROUPE_CLUSTER_APP_ACTOR_REGISTRY_H_
#define TROUPE_CLUSTER_APP_ACTOR_REGISTRY_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/actor_catalog.h"
#include "cluster/app/messages.h"
#include "cluster/app/ref_cell.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/cluster.h"

namespace troupe {

// Several nodes may each have an actor of one name. All are reachable by node and name; the name alone selects the one
// that has had it longest among the live nodes. Names spread by gossip, so this is no lock: during a partition each
// side selects its own.
//
// Thread-safe, and no call blocks.
class ActorRegistry {
 public:
  // Both must outlive this object.
  ActorRegistry(Cluster& cluster, const ActorCatalog& catalog)
      : cluster_(cluster), catalog_(catalog), cells_(catalog) {}

  // kNotFound: no exposed actor has the name, or the name has not spread to this node yet. kUnavailable: its node is
  // dead or restarting. The Ref stays with the actor that was found, so look the name up again when it terminates.
  // The message types are checked at delivery, where an ask fails with kUnimplemented: a newer caller can still send an
  // older host the messages that both know.
  //
  // A name of the form TYPE:ID gives the Ref of a virtual actor, which follows the actor and never terminates. Its Tell
  // does not wait for the inbox, so it can be lost; concurrent calls may arrive in any order.
  template <ProtoMessage... Ms>
  absl::StatusOr<Ref<Ms...>> Lookup(const std::string& name) {
    return Lookup<Ms...>("", name);
  }
  template <ProtoMessage... Ms>
  absl::StatusOr<Ref<Ms...>> Lookup(const std::string& node, const std::string& name) {
    static const auto* const encoders = new RefEncoders{{&typeid(Ms), MessageTable::OutboundOf<Ms>()}...};
    absl::StatusOr<std::shared_ptr<Cell>> cell = RefCellOf(node, name, *encoders);
    if (!cell.ok()) return cell.status();
    return Ref<Ms...>(*std::move(cell));
  }

  // Names an actor of this node until it terminates, and exposes it to other nodes and to clients. Its type must have
  // been declared to the App (kFailedPrecondition). kAlreadyExists: another actor of this node has the name.
  template <typename A>
  absl::Status Register(const std::string& name, const Address<A>& address) {
    absl::Status status = CheckRegistration(name, typeid(A));
    if (status.ok()) status = cluster_.RegisterAs(kTypeName, name, address);
    if (status.ok()) status = cluster_.RegisterAs(kTypeName, NameOnNode(node(), name), address);
    return status;
  }

  // This node's name, and the names of all live nodes in ascending order.
  std::string node() const { return cluster_.self().name; }
  std::vector<std::string> Nodes() const;
  ActorSystem& system() { return cluster_.system(); }

  // Where an exposed actor lives; `node` may be empty. The errors are those of Lookup.
  absl::StatusOr<Directory::Holder> Resolve(const std::string& node, const std::string& name) const;
  // The exposed actor of this name on this node; null if there is none.
  std::shared_ptr<LocalCell> FindLocal(const std::string& name) const;
  const ActorCatalog& catalog() const { return catalog_; }

  // Calls to virtual actors with all their options; null on a node without a store. Set before the cluster starts.
  VirtualCalls* virtual_calls() const { return virtual_calls_; }
  void set_virtual_calls(VirtualCalls* calls) { virtual_calls_ = calls; }

  // A name has 1 to 100 characters from A-Z a-z 0-9 _ . -
  static absl::Status CheckName(const std::string& name);

 private:
  // The registry's type for every exposed actor. Unlike a C++ class name, it is the same in every build.
  static constexpr char kTypeName[] = "troupe.app";

  static std::string NameOnNode(const std::string& node, const std::string& name) { return name + "@" + node; }
  absl::Status CheckRegistration(const std::string& name, const std::type_info& type) const;
  absl::StatusOr<std::shared_ptr<Cell>> RefCellOf(const std::string& node, const std::string& name,
                                                  const RefEncoders& encoders);

  Cluster& cluster_;
  const ActorCatalog& catalog_;
  RefCells cells_;
  VirtualCalls* virtual_calls_ = nullptr;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_ACTOR_REGISTRY_H_
