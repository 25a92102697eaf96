// Drives the SWIM core: feeds it messages, commands and time, and carries out the effects that it returns.
//
// The order of persisting. One call of the core gives effects: perhaps an identity to save, messages to send, events to
// tell. They are carried out in this order, and the effects of a later call come after all those of an earlier one:
//
//   1. The identity (cluster id, generation) is on the disk.
//   2. This node answers to it: Directory and RemoteActors take it over.
//   3. The messages are sent.
//   4. The events are told: the live peers, the Directory's table, then the rest of the node, through Membership.
//   5. The addresses of the peers go to the disk. That is a hint for the next start, and nothing waits for it.
//
// Why 1 comes before 3. Peers order the runs of a node by generation, and take everything that bears one generation for
// one run: what SWIM knows of it, its names and their versions in the registry, the answers to its questions. Suppose
// that a node spoke under a generation that its disk does not hold, and crashed. It would start again with the next
// number after the one on the disk, and might use the same generation a second time. Then lookups would find the dead
// run's names at the living run, and peers would drop the living run's news as already known. A cluster id that was
// spoken and forgotten is as bad: after the crash the node is in no cluster, and may found or join another while the
// first one counts on it.
//
// Why later effects wait too, though they save nothing themselves. The core stamps each message with its newest
// identity as soon as it has one. So while a save is under way no message leaves, whatever it is about. The core itself
// goes on, since a core that stood still would miss answers and accuse others. The effects that wait are bounded:
// beyond kMaxHeldEffects incoming messages are dropped, as datagrams may be, and ticks wait for the disk.
//
// Why 2 comes before 3. An answer to a message must find this node under the identity that the message bore, since
// frames for another run are refused.
//
// A save that could not begin, because too much work waited for the blocking threads, is tried again. A save that
// failed ends the node, even if the disk was only full: the node may neither speak under the new identity nor go back
// to the old one.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_SWIM_DRIVER_H_
#define TROUPE_CLUSTER_MEMBERSHIP_SWIM_DRIVER_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "actor/base/log_limit.h"
#include "cluster/membership/directory.h"
#include "cluster/membership/membership_options.h"
#include "cluster/node_identity.h"
#include "cluster/remote/remote_actors.h"
#include "cluster/swim/live_peers.h"
#include "cluster/swim/swim.h"
#include "cluster/transport/transport.h"

namespace troupe {

class Lineage;
class Membership;
struct LineageEffects;

// Reminders that the driver sends itself through the actor in which it lives.
struct SwimDue {
  static constexpr bool kControl = true;
};
struct PersistAgain {
  static constexpr bool kControl = true;
};

// Runs only in the turns of the Membership actor. Everything that the constructor takes by reference must outlive this
// object.
class SwimDriver {
 public:
  using Context = ActorContext<Membership>;
  using Told = std::function<void(const std::vector<swim::Event>& events, Context& context)>;

  SwimDriver(const MembershipOptions& options, Directory& directory, Transport& transport, RemoteActors& actors,
             NodeMemory& memory, Told told);
  ~SwimDriver();

  // Writes the first table of members into the Directory. Must be called before all else.
  void Start(Instant now);
  // Asks the seeds to let this node in.
  void Join(Context& context);
  // Feeds a message to the core. kInvalidArgument: the bytes are no message of SWIM, and were dropped.
  absl::Status Receive(const std::string& bytes, Context& context);
  // As Swim::LetGo.
  bool LetGo(const std::string& name, Context& context);
  // As in Swim.
  void Leave(Context& context);
  void RequireVersion(uint32_t version) { core_.RequireVersion(version); }
  // Handles SwimDue.
  void Tick(Context& context);
  // Handles PersistAgain.
  void Persist(Context& context);
  // Saves the peers' addresses if they have changed since the last save. After a failure the next call tries again.
  void SavePeers(Context& context);
  // As Lineage::Tick.
  void TickLineage(Context& context);

  const swim::Swim& core() const { return core_; }
  // The other nodes that are active, ascending by name.
  const std::vector<swim::Node>& live() const { return live_.nodes(); }

 private:
  absl::Status CheckRelease(const swim::Message& message, uint32_t supported_version) const;
  void Deliver(const swim::Message& message, Context& context);
  void CarryOut(swim::Effects effects, Context& context);
  void CarryOut(LineageEffects effects, Context& context);
  void Saved(const std::string& cluster_id, uint64_t generation, Context& context);
  void SendAndTell(swim::Effects effects, Context& context);
  void ArmTimer(Context& context);
  void ShowMembers();
  void AddReasons(swim::Event& event) const;
  std::vector<std::string> PeersToSave() const;

  const MembershipOptions& options_;
  Directory& directory_;
  Transport& transport_;
  RemoteActors& actors_;
  NodeMemory& memory_;
  const Told told_;

  swim::Swim core_;
  swim::LivePeers live_;
  std::unique_ptr<Lineage> lineage_;  // null if the node stores none

  std::optional<TimerId> timer_;
  Instant timer_due_;

  // Whether this node's identity is on its way to the disk, and the effects that wait for that, in order.
  bool persisting_ = false;
  std::deque<swim::Effects> after_persisting_;

  bool peers_changed_ = false;  // whether the peers have changed since their last save began
  bool saving_peers_ = false;
  LogLimit unsaved_log_;
  std::vector<std::string> saved_peers_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_SWIM_DRIVER_H_
