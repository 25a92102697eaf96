// Serves the addresses of actors on other nodes through the Cell interface, and lets other nodes reach the actors here.
// The front door of this room.
//
// The way of one ask: Address::Ask wraps message and Reply in an envelope, as for any actor. RemoteCell takes the
// envelope apart, keeps the Reply under a number, and sends number and message in a frame on the actors lane. The other
// node makes the same envelope from the frame and delivers it to the actor's LocalCell. The answer comes back under the
// number.
//
// Read next: wire_format.h (the wire form of a message), message_table.h (the messages that actors take from other
// nodes), remote_cell.h (one actor of another node), frame_runs.h (messages that share a frame),
// remote_actors_watches.cc (watches across nodes).
#ifndef TROUPE_CLUSTER_REMOTE_REMOTE_ACTORS_H_
#define TROUPE_CLUSTER_REMOTE_REMOTE_ACTORS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "cluster/node_identity.h"
#include "cluster/remote/frame_runs.h"
#include "cluster/remote/message_table.h"
#include "cluster/swim/message.h"
#include "cluster/transport/junk_counter.h"
#include "cluster/transport/transport.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe {

// Each thread reuses one ActorFrame to send messages and one to receive them, since allocating its fields would cost
// more than encoding them. After a frame above this size, it releases their memory.
inline constexpr size_t kMaxReusedFrameBytes = 64 << 10;

class RemoteCell;
class WatchProxy;

// Asks of actors on other nodes may end in these errors, besides those of local asks:
//   kUnavailable:       the message was not handled: the node is dead, cannot be reached, or does not have the actor.
//   kUnknown:           the connection was lost after the message left; the message may have been handled.
//   kUnimplemented:     the other node knows no such message.
//   kResourceExhausted: too much waits for that node, or the message or its answer is larger than a frame may be.
//
//   Threads:  any. Nothing blocks; the transport may call in while other threads do.
//   Limits:   65,536 asks under way, and 65,536 watches of actors here by other nodes.
//   Lifetime: `messages`, `transport` and `junk` must outlive this object. The system may end first; addresses that
//             outlive this object may only be destroyed.
class RemoteActors {
 public:
  RemoteActors(ActorSystem& system, const MessageTable& messages, Transport& transport, JunkCounter& junk,
               const NodeIdentity& self);
  ~RemoteActors();

  // The cell of the actor `actor` in that run of a node; errors call the actor `name`. The same actor has the same cell
  // while anybody holds it.
  std::shared_ptr<Cell> CellOf(const swim::Node& node, uint64_t actor, const std::string& name);

  // Takes what the transport delivers on the actors lane, except frames of the registry.
  void OnFrame(const std::string& peer, internal::v1::ActorFrame frame) { OnReusedFrame(peer, frame); }
  // The same for a frame that the caller will parse into again. Its content is unspecified afterwards.
  void OnReusedFrame(const std::string& peer, internal::v1::ActorFrame& frame);
  // Takes note of the sender of any frame. Returns false if it is not of this cluster.
  bool NoteSender(const std::string& peer, const internal::v1::ActorFrame& frame);
  void OnLost(const std::string& peer, const FrameLoss& loss);

  // This run of a node is dead, as far as is known: watches of its actors end, and messages to them are refused, until
  // OnAlive says otherwise.
  void OnDead(const swim::Node& node);
  // This run is alive, so the actors of the node's earlier runs have terminated.
  void OnAlive(const swim::Node& node);
  // Membership does not remember the node any more.
  void OnForgotten(const std::string& name);
  // Must be called about once a second: renews watches that a broken connection may have lost, and ends questions that
  // are past their deadline.
  void Tick();
  // This node runs under another cluster id or generation now.
  void SetSelf(const NodeIdentity& self);

  // A frame with the sender's run filled in.
  internal::v1::ActorFrame NewFrame() const;

 private:
  friend class RemoteCell;
  friend class WatchProxy;

  struct Question {
    std::string peer;
    uint64_t frame = 0;  // the frame's number on the lane
    Instant deadline;
    std::shared_ptr<const std::string> asked;  // the actor's label
    WireReply reply;
  };
  // Where a frame's messages go, until one names another actor or message.
  struct Recipient {
    bool in_this_run;
    uint64_t actor;
    const std::string* message;
    std::shared_ptr<LocalCell> cell = nullptr;
    MessageTable::Inbound make = nullptr;
  };
  using ActorKey = std::tuple<std::string, uint64_t, uint64_t>;  // node id, generation, actor
  using WatchKey = std::pair<std::string, uint64_t>;             // peer, our actor

  // RemoteCell sends through these functions.
  absl::Status CheckReachable(const swim::Node& node) const;
  absl::Status Send(const swim::Node& to, const internal::v1::ActorFrame& frame);
  absl::Status SendTell(const swim::Node& to, OutgoingMessage& message);
  absl::Status SendQuestion(const swim::Node& to, OutgoingMessage& message, Question question);
  // If the frame cannot be sent now, the next Tick tries again.
  void SendWatch(const swim::Node& to, internal::v1::ActorFrame frame);

  absl::Status CheckReachableLocked(const swim::Node& node) const TROUPE_REQUIRES(mutex_);
  void SetSender(internal::v1::ActorFrame& frame) const TROUPE_REQUIRES(mutex_);
  // Returns the number of the frame that holds the message.
  absl::StatusOr<uint64_t> SendMessage(const swim::Node& to, OutgoingMessage& message) TROUPE_REQUIRES(mutex_);

  bool IsForThisRun(const internal::v1::ActorRef& ref) const;
  // Handles a frame that begins with a message or an answer.
  void OnRun(const std::string& peer, internal::v1::ActorFrame& frame);
  void LookUp(Recipient& recipient) const;
  void OnDeliver(const std::string& peer, const Recipient& recipient, const std::string& payload, uint64_t ask,
                 uint64_t timeout_micros);
  void OnStop(const std::string& peer, const internal::v1::StopActor& stop);
  void OnAnswer(const std::string& peer, uint64_t ask, absl::StatusOr<std::string> result);
  void OnWatch(const std::string& peer, const internal::v1::Watch& watch);
  void OnTerminated(const std::string& peer, const internal::v1::WatchedTerminated& terminated);
  void SendAnswer(const std::string& peer, uint64_t ask, const absl::StatusOr<std::string>& result);
  void SendTerminated(const std::string& peer, uint64_t actor, const absl::Status& reason);
  // Returns false if the frame was not taken.
  bool SendFrame(const std::string& peer, const internal::v1::ActorFrame& frame);
  ActorId NewId() TROUPE_REQUIRES(mutex_);

  ActorSystem& system_;
  const MessageTable& messages_;
  Transport& transport_;
  JunkCounter& junk_;

  // Held while a question is sent, so that the loss of its frame cannot be reported before the question is in the map.
  // Not held when a cell or a Reply is destroyed, since that may run foreign code.
  mutable Mutex mutex_;
  NodeIdentity self_ TROUPE_GUARDED_BY(mutex_);
  FrameRuns runs_ TROUPE_GUARDED_BY(mutex_);
  uint64_t next_ask_ TROUPE_GUARDED_BY(mutex_);
  uint64_t next_id_ TROUPE_GUARDED_BY(mutex_);
  std::map<uint64_t, Question> questions_ TROUPE_GUARDED_BY(mutex_);
  std::map<ActorKey, std::weak_ptr<RemoteCell>> cells_ TROUPE_GUARDED_BY(mutex_);
  std::map<WatchKey, std::shared_ptr<WatchProxy>> watch_proxies_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::string> shaken_ TROUPE_GUARDED_BY(mutex_);  // peers to which watches must be renewed
  uint64_t ticks_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<std::string, uint64_t> latest_ TROUPE_GUARDED_BY(mutex_);  // by node name: the generation heard of last
  std::set<std::string> dead_ TROUPE_GUARDED_BY(mutex_);              // names of nodes whose latest run is dead
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_REMOTE_REMOTE_ACTORS_H_
