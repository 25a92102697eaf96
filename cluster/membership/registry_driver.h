// Drives the registry: tells peers of this node's names, takes over theirs, releases the names of actors that have
// terminated, and tells an actor when it loses a name.
//
// The way of one claim: Cluster::Register writes it into the registry, where lookups on this node find it at once, and
// sends NameClaimed to the Membership actor. Claimed makes sure that the actor is watched, and pushes the name to a few
// peers; the others learn it from the digests that two nodes exchange each second. Claims of peers arrive through
// Receive. When the actor terminates, the name is released, and the release spreads like a claim.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_REGISTRY_DRIVER_H_
#define TROUPE_CLUSTER_MEMBERSHIP_REGISTRY_DRIVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/membership/directory.h"
#include "cluster/node_identity.h"
#include "cluster/remote/remote_actors.h"
#include "cluster/swim/message.h"
#include "cluster/transport/transport.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe {

// Tells an actor that its name now belongs to another one: two nodes had claimed it, and the older claim wins. Only
// actors that handle this message get it.
struct NameLost {
  std::string name;
  std::string winner;  // the node that has it now
};

// Says that a name was claimed for an actor of this node. There is one such message for each name, which bounds their
// number.
struct NameClaimed {
  static constexpr bool kControl = true;
  std::string name;
  std::shared_ptr<Cell> actor;
  std::function<void(NameLost)> on_lost;
};

// Runs only in the turns of the Membership actor. The parameter `live` always holds the peers that are active now.
// Everything that the constructor takes by reference must outlive this object.
class RegistryDriver {
 public:
  RegistryDriver(Directory& directory, Transport& transport, const RemoteActors& actors, Random random);

  // Returns true for the first name of an actor: then Terminated must be called when the actor ends.
  bool Claimed(NameClaimed claimed, const std::vector<swim::Node>& live);
  void Terminated(ActorId actor, Instant now, const std::vector<swim::Node>& live);

  // Takes in a peer's digest or deltas. `self` is this run of this node.
  void Receive(const std::string& peer, const internal::v1::ActorFrame& frame, const NodeRun& self);
  // Sends a peer a digest of what is known here, so that it answers with what is missing here. With
  // `answer_with_digest` the peer sends its own digest too, and so gets what it lacks itself.
  void SendDigest(const std::string& peer, bool answer_with_digest);
  // Sends a digest to one live peer, drawn at random.
  void SendDigestToOne(const std::vector<swim::Node>& live);

  // A member is alive that was not, or not in this run.
  void Joined(const swim::Node& node);
  // A member is dead or has left: tombstones no longer wait until it has seen them.
  void Gone(const swim::Node& node) { known_of_ours_.erase(node.id); }
  void Forgotten(const swim::Node& node, Instant now);

  // Drops tombstones that every live peer has seen.
  void Collect(Instant now, const std::vector<swim::Node>& live);
  // Tells actors of the names that they have lost since the last call.
  void TellLost();

 private:
  struct Name {
    std::string name;
    std::function<void(NameLost)> on_lost;
  };

  void SendDeltas(const std::string& peer, const std::vector<registry::Delta>& deltas);
  void Send(const std::string& peer, const internal::v1::ActorFrame& frame);
  void Push(const std::vector<swim::Node>& live);
  const Name* Find(ActorId actor, const std::string& name) const;

  Directory& directory_;
  Transport& transport_;
  const RemoteActors& actors_;
  Random random_;

  std::map<ActorId, std::vector<Name>> names_;
  // Losses of names whose NameClaimed has not arrived yet: a name is in the registry before that message arrives.
  std::map<std::string, std::pair<ActorId, NameLost>> lost_early_;
  uint64_t pushed_version_ = 0;
  // The version up to which each node knows the names of this run, by node id.
  std::map<std::string, uint64_t> known_of_ours_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_REGISTRY_DRIVER_H_
