// Drives the two pure cores: swim/, which knows the members of the cluster, and registry/, which knows the holder of
// each name. The front door of this room.
//
// Membership is an actor, and everything in this room but the Directory runs in its turns. It hands each message to one
// of three parts, and passes on to the others what that part finds out. Membership itself decides only the order of
// things:
//
//   SwimDriver      feeds SWIM, saves what it wants saved, sends what it wants sent, and tells of events.
//   RegistryDriver  pushes this node's names, answers digests, applies what peers claim.
//   JoinGate        decides when this node is joined, and answers the callers that wait for that.
//
// The way of one death: SWIM's deadline comes as SwimDue; SwimDriver calls Swim::Tick, whose effects hold kDied. The
// driver writes the new table into the Directory. Then OnEvent ends the watches of that node's actors, closes its
// connections, and tells the other two parts to wait for that node no longer.
//
// Read next: swim_driver.h (what is saved before what leaves, and why), join_gate.h (what Joined means),
// registry_driver.h, directory.h (what lookups read).
#ifndef TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H_
#define TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H_

#include <memory>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "cluster/health/health.h"
#include "cluster/membership/directory.h"
#include "cluster/membership/join_gate.h"
#include "cluster/membership/member_news.h"
#include "cluster/membership/membership_options.h"
#include "cluster/membership/registry_driver.h"
#include "cluster/membership/swim_driver.h"
#include "cluster/node_identity.h"
#include "cluster/remote/remote_actors.h"
#include "cluster/transport/junk_counter.h"
#include "cluster/transport/transport.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe {

// Frames that came from a peer. Under a flood the oldest are dropped: the newest facts are the best, and all facts are
// told again.
struct ControlFrame {
  std::string peer;
  std::string bytes;
};
struct RegistryFrame {
  std::string peer;
  internal::v1::ActorFrame frame;
  std::shared_ptr<void> place;  // frees this frame's place among those that may wait, when it ends
};
// Sent when the transport has started.
struct BeginToJoin {
  static constexpr bool kControl = true;
};
// The actor's reminder to itself, sent once a second.
struct HousekeepingDue {
  static constexpr bool kControl = true;
};
// A request that is answered when this node is joined: see join_gate.h.
struct AwaitJoined {
  static constexpr bool kControl = true;
};

// Asks to forget a dead node, on all others. kNotFound, kFailedPrecondition: there is none of this name, or it is not
// dead.
struct ForgetMember {
  std::string name;
};

// See Cluster::Leave. The actor sends itself LeaveAnnounced.
struct LeaveCluster {
  static constexpr bool kControl = true;
};
struct LeaveAnnounced {
  static constexpr bool kControl = true;
};
// See Cluster::RequireVersion.
struct RequireClusterVersion {
  static constexpr bool kControl = true;
  uint32_t version = 0;
};

class Membership : public Actor<Membership> {
 public:
  // Everything that is passed by pointer must outlive the actor.
  Membership(MembershipOptions options, Directory* directory, Transport* transport, RemoteActors* actors,
             JunkCounter* junk, NodeMemory* memory, Health* health);

  void Started(Context& context);
  // A new incarnation would know nothing of the cluster and hold none of this node's names: the node itself must start
  // again.
  void Restarting(const absl::Status& failure, Context& context);
  void Handle(BeginToJoin, Context& context);
  void Handle(ControlFrame frame, Context& context);
  void Handle(RegistryFrame frame, Context& context);
  void Handle(SwimDue, Context& context);
  void Handle(PersistAgain, Context& context);
  void Handle(HousekeepingDue, Context& context);
  void Handle(NameClaimed claimed, Context& context);
  void Handle(Terminated terminated, Context& context);
  void Handle(AwaitJoined, Reply<void> reply, Context& context);
  void Handle(ForgetMember forget, Reply<void> reply, Context& context);
  void Handle(LeaveCluster, Reply<void> reply, Context& context);
  void Handle(LeaveAnnounced, Context& context);
  void Handle(RequireClusterVersion required, Context& context);

 private:
  void OnEvents(const std::vector<swim::Event>& events, Context& context);
  void OnEvent(const swim::Event& event, Context& context);
  void OnAlive(const swim::Event& event);
  void OnGone(const swim::Node& node);
  void OnAdmitted();

  const MembershipOptions options_;
  Transport& transport_;
  RemoteActors& actors_;
  JunkCounter& junk_;
  Health& health_;

  SwimDriver swim_;
  RegistryDriver names_;
  MemberNews news_;
  JoinGate gate_;
  std::vector<Reply<void>> leaving_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H_
