// The actors of a shard whose stored data is near a limit, including topics, state pools and projections.
//
// They stay so without traffic, and after they leave memory. So the owner measures an actor at each load and commit,
// and reports the fullest ones from a timer. A new owner learns of an actor at its next use, before it can grow.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_FULL_ACTORS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_FULL_ACTORS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "cluster/health/capacity.h"
#include "durable/actors/activation/activation.h"

namespace troupe::durable {

class FullActors {
 public:
  // `inbox_capacity` is that of the actor's type, or 0.
  void Measure(const Activation& activation, uint32_t inbox_capacity);
  void Report() const;
  bool empty() const { return percents_.empty(); }

 private:
  void MeasureState(const std::string& name, const actor::v1::StoredState& state);
  void Set(const Capacity& capacity, std::string_view name, uint64_t percent);

  std::map<const Capacity*, std::map<std::string, uint64_t, std::less<>>> percents_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_FULL_ACTORS_H_
