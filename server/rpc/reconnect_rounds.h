// When a node that is cut off from its cluster makes its clients reconnect.
//
// A load balancer sends only new connections to healthy nodes. It needs time to notice this node's state, so one round
// is not enough. But the other nodes may be no better off, so the rounds soon become rare. A balancer without health
// checks keeps sending clients here. They reconnect between the rounds, whenever the node fails one of their calls.
//
// Read next: server/grpc/cut_off_guard.h, which says what a round does.
#ifndef TROUPE_SERVER_RPC_RECONNECT_ROUNDS_H_
#define TROUPE_SERVER_RPC_RECONNECT_ROUNDS_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "absl/status/status.h"

namespace troupe {

inline absl::Status CutOffError() {
  return absl::UnavailableError(
      "this node is cut off: it reaches no quorum; connect to another node, or check `troupe status`");
}

// Whether a call's status, at a node that is cut off, is a reason to try another node.
inline bool MaySucceedElsewhere(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) || absl::IsUnknown(status);
}

// One thread calls Update. Any thread may ask.
class ReconnectRounds {
 public:
  // From then on, an outage is lasting. An interval is half a second.
  static constexpr int64_t kLastingIntervals = 10;

  // Takes the number of intervals for which the node has been out of contact. Returns whether a round begins.
  bool Update(int64_t intervals) {
    constexpr std::array kFirstRounds = {2, 3, 4, 5, 6, 8, 10, 14, 18, 26};
    constexpr int64_t kPeriod = 20;
    const bool due =
        intervals > kFirstRounds.back() ? intervals % kPeriod == 0 : std::ranges::count(kFirstRounds, intervals) > 0;
    if (intervals == 0) current_ = 0;
    lasting_ = intervals >= kLastingIntervals;
    if (due) current_ = ++count_;
    return due;
  }

  // Identifies the latest round of this outage; 0 if there is none.
  uint64_t current() const { return current_; }
  // Whether to end a connection or stream that began when current() was `round`.
  bool DueSince(uint64_t round) const { return current_ > round; }
  bool cut_off() const { return current_ != 0; }
  bool lasting() const { return lasting_; }

 private:
  uint64_t count_ = 0;
  std::atomic<uint64_t> current_ = 0;
  std::atomic<bool> lasting_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RECONNECT_ROUNDS_H_
