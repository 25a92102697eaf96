// The switch for the CheckInvariants methods of the store and the durable actors. They recount what their classes keep
// track of, after every step, and abort on a difference. Simulations turn them on. Nodes do not, because they are slow,
// and because a damaged row or a peer's message must never abort a node.
#ifndef TROUPE_SUPPORT_INVARIANTS_H_
#define TROUPE_SUPPORT_INVARIANTS_H_

#include <atomic>
#include <cstddef>

namespace troupe {

class Invariants {
 public:
  // A larger collection is not recounted, or filling it would take quadratic time.
  static constexpr size_t kMaxRecounted = 256;

  // For the rest of the process. Call it before making the objects to check.
  static void Enable() { enabled_ = true; }
  static bool enabled() { return enabled_.load(std::memory_order_relaxed); }

 private:
  static inline std::atomic<bool> enabled_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SUPPORT_INVARIANTS_H_
