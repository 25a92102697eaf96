// Divides the capacity for waiting actor calls among actor types. A type may hold four times as many slots as remain
// free. So one that is slow or has no worker gets at most 80%, a second one 80% of the rest, and so on.
#ifndef TROUPE_SERVER_HTTP_CALL_SLOTS_H_
#define TROUPE_SERVER_HTTP_CALL_SLOTS_H_

#include <cstddef>
#include <map>
#include <string>

namespace troupe {

// Not thread-safe.
class CallSlots {
 public:
  // Each slot has an equal share of `bytes`, and a call with a larger payload takes several.
  CallSlots(size_t slots, size_t bytes) : bytes_per_slot_(bytes / slots), free_(slots) {}

  bool Acquire(const std::string& type, size_t payload_bytes);
  void Release(const std::string& type, size_t payload_bytes);

 private:
  size_t SlotsFor(size_t payload_bytes) const { return 1 + payload_bytes / bytes_per_slot_; }

  const size_t bytes_per_slot_;
  size_t free_;
  std::map<std::string, size_t> held_;  // only types that hold some
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_CALL_SLOTS_H_
