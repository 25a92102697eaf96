#include "server/http/call_slots.h"

#include "cluster/health/capacity.h"

namespace troupe {
namespace {

constexpr Capacity kHttpCalls{.what = "HTTP calls that wait",
                              .remedy = "use an SDK, or spread the calls over more nodes"};

}  // namespace

bool CallSlots::Acquire(const std::string& type, size_t payload_bytes) {
  constexpr size_t kHeldPerFreeSlot = 4;
  const size_t slots = SlotsFor(payload_bytes);
  const auto known = held_.find(type);
  const size_t own = known == held_.end() ? 0 : known->second;
  kHttpCalls.Report(own, (own + free_) * kHeldPerFreeSlot / (kHeldPerFreeSlot + 1));
  if (slots > free_) return false;
  size_t& held = held_[type];
  // A type's first call may take the last slots.
  if (held > 0 && held + slots > kHeldPerFreeSlot * (free_ - slots)) return false;
  held += slots;
  free_ -= slots;
  return true;
}

void CallSlots::Release(const std::string& type, size_t payload_bytes) {
  const size_t slots = SlotsFor(payload_bytes);
  free_ += slots;
  size_t& held = held_.at(type);
  held -= slots;
  if (held == 0) held_.erase(type);
}

}  // namespace troupe
