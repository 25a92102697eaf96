// Bytes between nodes: frames on lanes, from one address to another. The front door of this room.
//
// Transport is what the rest of cluster/ sees. Behind it stand TCP connections (tcp_transport.h) or, in tests, the
// simulator's links. Nothing here knows what is in a frame, or which nodes make a cluster.
//
// The way of one frame: Send gives it a number and puts it among those that wait for the peer on that lane
// (lane_queue.h). When the lane's stream is open and free, a batch of the waiting frames goes out in one write. At the
// other end the frame comes out of the stream and arrives at FrameReceiver::OnFrame. When a stream breaks, OnLost tells
// the numbers of the frames that may have been lost.
//
// Connecting times out after 1 s, or 2 s with TLS, and backs off from 100 ms to 1 s. Keepalive pings go every 10 s,
// with a timeout of 20 s. Each peer and lane queues 32 MiB; heartbeats and gossip are dropped after 250 ms.
//
// Read next: tcp_transport.h, and lane_links.h for the rules by which two nodes share one connection.
#ifndef TROUPE_CLUSTER_TRANSPORT_TRANSPORT_H_
#define TROUPE_CLUSTER_TRANSPORT_TRANSPORT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

// Each lane has its own connection, so that a snapshot cannot delay a ping. What waits too long on kControl or kBeats
// is dropped, since something newer follows.
enum class Lane { kControl, kRaft, kActors, kBulk, kBeats };
inline constexpr int kLanes = 5;

// Larger frames are refused by both ends.
inline constexpr size_t kMaxFrameBytes = 4 << 20;
// Except on the Raft lane: a stored log of release 0.3 may hold an entry that is as large as a frame.
inline constexpr size_t kMaxRaftFrameBytes = kMaxFrameBytes + (64 << 10);
constexpr size_t MaxFrameBytesOf(Lane lane) { return lane == Lane::kRaft ? kMaxRaftFrameBytes : kMaxFrameBytes; }
// There is room for a frame as small as this when larger ones are refused because too much waits.
inline constexpr size_t kSmallFrameBytes = 4 << 10;

// Frames that were lost with a connection, or because none could be made.
struct FrameLoss {
  // All frames up to this number are gone, unless they have arrived.
  uint64_t through = 0;
  // Frames from this number on have not left this node.
  uint64_t first_unsent = 0;
  absl::Status reason;
};

// The receiver of a node's frames.
//   Threads: called on the transport's threads, one call at a time for each peer and lane; must be quick and not block.
class FrameReceiver {
 public:
  virtual ~FrameReceiver() = default;

  // Takes a frame from the node that serves at `peer`.
  virtual void OnFrame(const std::string& peer, Lane lane, std::string frame) = 0;

  // Tells of frames to `peer` that were lost. Not called for the control lane.
  virtual void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) = 0;
};

//   Peers:   are named by the address (host:port) at which they serve, as they advertise it.
//   Threads: any thread may call anything; only Stop blocks.
//   Order:   frames from one node to another keep their order within a lane, for as long as the connection lasts.
class Transport {
 public:
  virtual ~Transport() = default;

  // Frames arrive at `receiver` from now on, until Stop has returned. Called once.
  virtual void Start(FrameReceiver& receiver) = 0;
  virtual void Stop() = 0;

  // Takes a frame for `peer`, connecting if need be, and returns its number, which only grows for one peer and lane.
  // The number does not promise that the frame arrives. A frame that is lost with its connection is followed by OnLost.
  // Only kControl and kBeats drop frames silently, as datagrams are dropped: the oldest when too many wait, and those
  // that waited too long. kResourceExhausted: too much waits already, or the frame is above kMaxFrameBytes.
  virtual absl::StatusOr<uint64_t> Send(const std::string& peer, Lane lane, std::string frame) = 0;

  // Adds bytes to the end of the frame with this number, if that is the last one for `peer` and still waits, and if
  // there is room. Returns whether it has done so. The bytes then share the frame's fate.
  virtual bool Append(const std::string& /*peer*/, Lane /*lane*/, uint64_t /*frame*/, std::string_view /*bytes*/) {
    return false;
  }

  // Closes the connections to `peer` for control and actors, and drops the frames that wait for them; OnLost tells of
  // those. A later Send connects anew. The other lanes are for protocols that judge their peers by themselves: a node
  // that is taken for dead by mistake must not lose its place in Raft.
  virtual void Disconnect(const std::string& peer) = 0;

  // For people: why the last try to connect the control lane to `peer` has failed. Empty if it is connected, was never
  // tried, or if that is not known.
  virtual std::string WhyUnreached(const std::string& peer) const {
    (void)peer;
    return "";
  }

  // Dials `peer` again on each lane for Raft, actors or snapshots whose last dial has failed, and returns the reason of
  // one such failure. Empty if there is none. Without this, a lane would be dialled again only for its next frame.
  virtual std::string RedialFailedLanes(const std::string& /*peer*/) { return ""; }
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_TRANSPORT_H_
