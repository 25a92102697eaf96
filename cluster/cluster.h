// The nodes of the cluster and the actors on them, as one node sees them. The front door of this folder.
//
// The way of one message to a named actor: a caller asks Lookup for the name; Directory (directory.h) knows which node
// holds it, and the caller gets an Address. From there on the message goes the way that actor/actor.h tells. When the
// actor lives on another node, a RemoteCell (remote_cell.h) stands behind the address: it writes the message as
// protobuf into a frame, Transport (transport.h) carries that, and RemoteActors (remote_actors.h) on the other node
// delivers it to the actor.
//
// The way of one ping: Membership (membership.h) wakes at SWIM's next deadline and calls the pure core (swim/swim.h).
// It sends the messages that the core asks for on the control lane, and writes the live members into the Directory.
//
// The rooms, each with one header that begins with the room's purpose. A room knows those before it, and none after it:
//
//   health/      health.h           what is wrong, and what has happened
//   tracing/     tracer.h           the spans of sampled requests
//   transport/   transport.h        frames between addresses
//   swim/        swim.h             which nodes there are and which live; pure
//   registry/    registry.h         who holds which name; pure
//   remote/      remote_actors.h    actors on other nodes
//   membership/  membership.h       drives the two pure cores
//   (here)       cluster.h          joins them
//   operators/   actor_service.h    the actors as operators see them
//   app/         app.h              an application's actors, and clients' calls to them
//   pubsub/      pubsub.h           topics across the cluster
//   workers/     worker_pools.h     tasks for workers in other processes
#ifndef TROUPE_CLUSTER_CLUSTER_H_
#define TROUPE_CLUSTER_CLUSTER_H_

#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "actor/actor.h"
#include "actor/base/type_name.h"
#include "cluster/health/health.h"
#include "cluster/membership/directory.h"
#include "cluster/membership/membership.h"
#include "cluster/node_identity.h"
#include "cluster/remote/message_table.h"
#include "cluster/remote/remote_actors.h"
#include "cluster/remote/wire_format.h"
#include "cluster/transport/junk_counter.h"
#include "cluster/transport/transport.h"

namespace troupe {

class Tracer;

struct ClusterOptions {
  // If it has no cluster id, this node joins the cluster of the seeds.
  NodeIdentity self;
  // Addresses of nodes to join, or to find again after a restart.
  std::vector<std::string> seeds;
  // Called, in an actor's turn, when this node may not join or must not go on; ends the process.
  std::function<void(absl::Status)> refused = [](absl::Status) {};
  swim::Config swim = {};
  Random random = Random(0);
  // Whether this node has replicas or takes any (membership/lineage.h). Called on the membership's thread.
  std::function<bool()> is_storage_node = [] { return true; };
  // If it is set, it gets the sender's name for all gossip from a node of this cluster with a lower
  // swim::Config::version, on the membership's thread. An error ends this node, before the message has any effect.
  std::function<absl::Status(const std::string& peer)> check_earlier_release = nullptr;
};

//   Threads:  any thread may call anything, but Start and Stop once each.
//   Lifetime: system, transport and memory must outlive it. Stop comes before the system's end.
class Cluster final : private FrameReceiver {
 public:
  Cluster(ClusterOptions options, ActorSystem& system, Transport& transport, NodeMemory& memory);
  ~Cluster() override = default;

  // Lets actors of type A receive these messages from other nodes too. Each message type needs a WireFormat. Call this
  // before Start.
  template <typename A, typename... Ms>
  void Expose() {
    messages_.Expose<A, Ms...>();
  }

  // Begins to talk to other nodes. Only Expose and Serve may be called before it.
  void Start();
  // Once this has returned, no frame comes in any more.
  void Stop() { transport_.Stop(); }
  // The future is answered when this node is in its cluster and knows the cluster's names, or fails with
  // kDeadlineExceeded.
  Future<void> Joined(Duration timeout) { return membership_.Ask(AwaitJoined{}, timeout); }

  // Makes all nodes forget one that is dead: see ForgetMember.
  Future<void> Forget(std::string name, Duration timeout) {
    return membership_.Ask(ForgetMember{std::move(name)}, timeout);
  }

  // Tells the other members that this node leaves, so that they show it as left instead of dead. It rejoins only by
  // starting again. Call Stop after the answer, which takes 300 ms by default.
  Future<void> Leave(Duration timeout) { return membership_.Ask(LeaveCluster{}, timeout); }

  // From now on this node refuses joiners whose swim::Config::version is lower.
  void RequireVersion(uint32_t version) { membership_.Tell(RequireClusterVersion{version}); }

  NodeIdentity self() const { return directory_.self(); }
  ActorSystem& system() { return system_; }
  RemoteActors& actors() { return actors_; }
  Health& health() { return health_; }
  Tracer& tracer() { return *tracer_; }
  // The number of frames that were dropped because they were malformed, of another cluster, or on a lane that nobody
  // serves.
  uint64_t junk() const { return junk_.count(); }

  // Gives `receiver` a lane that the cluster itself does not use, kRaft, kBulk or kBeats: from now on it gets the
  // frames that arrive on that lane, and is told of losses of what was sent on it. To send, use the transport that this
  // cluster was made with.
  //   When:     before Start or at any time after it, on any thread. A lane is served once and for good: it is a broken
  //             promise (CHECK) to serve it again, or to serve a lane that the cluster uses.
  //   Before:   a frame that comes while nobody serves its lane is dropped and counted as junk. Its sender is not told.
  //   Threads:  as FrameReceiver says: on the transport's threads, one call at a time for each peer and lane.
  //   Lifetime: `receiver` is called until Stop has returned, and must live so long.
  //   Peers:    a frame may come from anybody who reaches the port. The receiver must find out from the frame itself
  //             whether a member sent it.
  void Serve(Lane lane, FrameReceiver& receiver);

  // All nodes, this one included, ascending by name. A node that is dead or has left stays in the list for a day.
  std::vector<swim::Member> Members() const { return directory_.Members(); }
  // As Transport::WhyUnreached.
  std::string WhyUnreached(const std::string& address) const { return transport_.WhyUnreached(address); }
  // How long the last probe of each live member took, by name.
  std::map<std::string, Duration> RoundTrips() const { return directory_.RoundTrips(); }
  // The node on which the actor of this name lives, or lived last.
  std::optional<Directory::Holder> Find(std::string_view name) const { return directory_.Find(name); }

  // Gives an actor of this node a name in the whole cluster until it terminates; an actor may have several names. The
  // errors are those of ActorSystem::Register and Registry::Claim; after an error the actor does not have the name on
  // this node either. If two nodes claim one name at the same time, the older claim wins, and the actor that loses the
  // name gets a NameLost, if it handles that message.
  template <typename A>
  absl::Status Register(const std::string& name, const Address<A>& address) {
    return RegisterAs(TypeName(typeid(A)), name, address);
  }
  // Like Register, with `type` in the registry in place of the C++ class name. Find returns it.
  template <typename A>
  absl::Status RegisterAs(const std::string& type, const std::string& name, const Address<A>& address) {
    if (!IsUtf8(name)) return absl::InvalidArgumentError("a name in a cluster is UTF-8");
    // The name on this node is taken back when this call ends, unless the cluster accepts the claim.
    absl::StatusOr<Registration> registered = system_.RegisterScoped(name, address);
    if (!registered.ok()) return registered.status();
    std::function<void(NameLost)> on_lost;
    if constexpr (Handles<A, NameLost>) on_lost = [address](NameLost lost) { address.Tell(std::move(lost)); };
    // The holder may be another actor, and this the last reference to it. Its destructor may run users' code, which
    // must not happen under the lock that is held while has_name is called.
    absl::StatusOr<Address<A>> holder;
    const auto has_name = [&] {
      holder = system_.Lookup<A>(name);
      return holder.ok() && holder->id() == address.id();
    };
    absl::Status claimed = Claim(name, address.cell(), type, has_name, std::move(on_lost));
    if (claimed.ok()) (*std::move(registered)).Keep();
    return claimed;
  }

  // Finds the actor that has this name, on whatever node. kNotFound: no actor has the name. kUnavailable: its node is
  // dead or is starting again. kFailedPrecondition: the actor is of another type.
  template <typename A>
  absl::StatusOr<Address<A>> Lookup(std::string_view name) {
    std::optional<Directory::Holder> holder = directory_.Find(name);
    if (!holder.has_value() || holder->here) return system_.Lookup<A>(name);
    absl::Status usable = CheckHolder(name, *holder, typeid(A));
    if (!usable.ok()) return usable;
    return Address<A>(actors_.CellOf(holder->node, holder->actor, std::string(name)));
  }

 private:
  // `has_name` says whether the actor still has the name on this node.
  absl::Status Claim(const std::string& name, const std::shared_ptr<Cell>& actor, const std::string& type,
                     absl::FunctionRef<bool()> has_name, std::function<void(NameLost)> on_lost);
  static absl::Status CheckHolder(std::string_view name, const Directory::Holder& holder, const std::type_info& type);

  void OnFrame(const std::string& peer, Lane lane, std::string frame) override;
  void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) override;

  ActorSystem& system_;
  Transport& transport_;
  NodeMemory& memory_;
  ClusterOptions options_;
  MessageTable messages_;
  Directory directory_;
  JunkCounter junk_;
  Health health_;
  const std::shared_ptr<Tracer> tracer_;
  RemoteActors actors_;
  Address<Membership> membership_;
  std::array<std::atomic<FrameReceiver*>, kLanes> served_{};  // null: nobody serves the lane
  // The number of registry frames that wait for the membership's actor.
  std::shared_ptr<std::atomic<int>> registry_frames_ = std::make_shared<std::atomic<int>>(0);
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_CLUSTER_H_
