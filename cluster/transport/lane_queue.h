// The frames that wait for their turn on one lane to one peer: how many may wait, for how long, and which are dropped.
//
// No clock and no thread: the caller passes the time and holds a lock.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_QUEUE_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "cluster/transport/transport.h"

namespace troupe {

class LaneQueue {
 public:
  struct Limits {
    size_t max_frames;
    // Each frame counts kFrameOverhead more than its size, so that empty ones are bounded too.
    size_t max_bytes;
    // Beyond that, frames of up to kSmallFrameBytes find this much more room, so that a refusal gets through.
    size_t max_more_small_bytes = 0;
    // Frames that waited longer are dropped when their turn comes: a ping that is sent late tells a lie.
    Duration max_wait;
    // Whether the oldest frame makes room when the queue is full; if not, the new one is refused.
    bool drop_oldest;
  };
  static constexpr size_t kFrameOverhead = 64;
  // The most that one write takes: enough to fill a connection, and little enough that frames come out while more go
  // in.
  static constexpr size_t kBatchBytes = 256 << 10;
  static constexpr size_t kBatchFrames = 1000;

  static Limits LimitsOf(Lane lane);

  struct Frame {
    uint64_t number;  // only grows
    Instant since;
    std::string bytes;
  };

  explicit LaneQueue(Limits limits) : limits_(limits) {}

  // kResourceExhausted: the queue is full, and the frame was not taken.
  absl::Status Push(uint64_t number, std::string frame, Instant now);
  // Adds to the last frame. Returns false if that has another number, or if the frame or the queue would be too large.
  bool Append(uint64_t number, std::string_view bytes);

  // Takes the frames of the next write: up to a batch, and at least one if any waits that is not too late.
  std::vector<Frame> TakeBatch(Instant now);

  void Clear();

  bool empty() const { return frames_.empty(); }
  // These may be called only while the queue is not empty.
  uint64_t first_number() const { return frames_.front().number; }
  uint64_t last_number() const { return frames_.back().number; }

  // The numbers of frames that were dropped for newer ones or refused, and of frames that waited too long.
  uint64_t dropped_full() const { return dropped_full_; }
  uint64_t dropped_late() const { return dropped_late_; }

 private:
  bool HasRoomFor(size_t bytes) const;
  void PopFront();

  const Limits limits_;
  std::deque<Frame> frames_;
  size_t bytes_ = 0;       // kFrameOverhead included
  bool appended_ = false;  // since the last Push
  uint64_t dropped_full_ = 0;
  uint64_t dropped_late_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_QUEUE_H_
