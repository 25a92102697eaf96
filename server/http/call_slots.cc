#include "server/http/call_slots.h"

namespace troupe {

bool CallSlots::Acquire(const std::string& type, size_t payload_bytes) {
  constexpr size_t kHeldPerFreeSlot = 4;
  const size_t slots = SlotsFor(payload_bytes);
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
