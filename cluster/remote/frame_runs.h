// Lets a run of messages to one node share a frame, and with it the header that names the cluster and the nodes.
//
// A message or an answer is appended to the last frame for its peer while that frame still waits in the transport's
// queue. Nothing is held back for this, and the transport keeps the order and reports losses as for any frame.
#ifndef TROUPE_CLUSTER_REMOTE_FRAME_RUNS_H_
#define TROUPE_CLUSTER_REMOTE_FRAME_RUNS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "cluster/swim/message.h"
#include "cluster/transport/transport.h"
#include "troupe/internal/v1/remote.pb.h"

namespace troupe {

// The most entries of ActorFrame::more.
inline constexpr int kMaxAppendedToFrame = 256;

// A message on its way to an actor of another node.
struct OutgoingMessage {
  uint64_t actor;
  const std::string& name;
  std::string payload;
  uint64_t ask = 0;  // 0 for a tell
  uint64_t timeout_micros = 0;
};

// Not thread-safe.
class FrameRuns {
 public:
  explicit FrameRuns(Transport& transport) : transport_(transport) {}

  // Takes note of a frame that has come from a node of this cluster.
  void Received(const std::string& peer, const internal::v1::ActorFrame& frame);
  // Takes note of a frame with a message or an answer, which the transport has taken under this number.
  void Sent(const std::string& peer, uint64_t number, const internal::v1::ActorFrame& frame);
  // Appends nothing more to the frames that were sent so far.
  void EndAll();

  // Returns the number of the frame that now holds the message, or nothing if the message needs a frame of its own.
  std::optional<uint64_t> Append(const swim::Node& to, const OutgoingMessage& message);
  // The same for a successful answer. Returns whether it was appended.
  bool AppendAnswer(const std::string& peer, uint64_t ask, const std::string& payload);

 private:
  // The last frame for a peer.
  struct Run {
    uint64_t frame;
    size_t bytes;
    int appended = 0;
    // The name of its last message. Only a frame that begins with a message names a node, and can take others.
    std::optional<std::string> message;
  };
  struct Peer {
    std::string id;
    uint64_t generation = 0;
    std::optional<Run> run;
  };

  // Null unless the peer's last frame may take this payload.
  Peer* PeerWithRoom(const std::string& peer, const std::string& payload);
  internal::v1::NextInFrame& NewEntry();
  // Appends the entry that NewEntry has returned.
  bool AppendEntry(const std::string& address, Peer& peer);

  Transport& transport_;
  std::map<std::string, Peer> peers_;  // by address
  // These two keep their memory from one message to the next.
  internal::v1::ActorFrame tail_;
  std::string encoded_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_REMOTE_FRAME_RUNS_H_
