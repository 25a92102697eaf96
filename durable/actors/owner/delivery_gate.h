// Stops a shard from accepting deliveries while a backup opens its views. No message then crosses from one shard's
// future into another's past. Pure.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_DELIVERY_GATE_H_
#define TROUPE_DURABLE_ACTORS_OWNER_DELIVERY_GATE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "actor/base/time.h"

namespace troupe::durable {

class DeliveryGate {
 public:
  // Null while a pause lasts. Otherwise the delivery must keep this until it is committed or has failed.
  std::shared_ptr<void> Admit(Instant now) {
    Expire(now);
    return pauses_.empty() ? admitted_ : nullptr;
  }
  bool drained() const { return admitted_.use_count() == 1; }

  // False if there are too many pauses.
  bool Pause(uint64_t token, Instant now, Duration duration) {
    Expire(now);
    if (pauses_.size() >= kMaxPauses) return false;
    pauses_.try_emplace(token, now + duration);
    return true;
  }
  // Whether the pause had not expired.
  bool Resume(uint64_t token, Instant now) {
    Expire(now);
    return pauses_.erase(token) > 0;
  }

 private:
  static constexpr size_t kMaxPauses = 64;

  void Expire(Instant now) {
    std::erase_if(pauses_, [now](const auto& pause) { return pause.second <= now; });
  }

  std::map<uint64_t, Instant> pauses_;
  const std::shared_ptr<int> admitted_ = std::make_shared<int>();
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_DELIVERY_GATE_H_
