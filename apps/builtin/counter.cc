#include "apps/builtin/counter.h"

#include <cstdint>

#include "durable/actors/durable_actor.h"

namespace troupe {
namespace {

class CounterActor : public DurableActor<counter::v1::Value> {
 public:
  absl::StatusOr<counter::v1::Value> Handle(const counter::v1::Add& add, Context&) {
    int64_t sum = 0;
    if (__builtin_add_overflow(state().value(), add.n(), &sum)) {
      return absl::OutOfRangeError("overflow: the sum does not fit in 64 bits");
    }
    mutable_state().set_value(sum);
    return state();
  }

  counter::v1::Value Handle(const counter::v1::Get&, const Context&) const { return state(); }

  counter::v1::Value Handle(const counter::v1::Reset&, Context&) {
    counter::v1::Value before = state();
    ClearState();
    return before;
  }
};

}  // namespace

void AddCounter(App& app) {
  app.Virtual<CounterActor, counter::v1::Add, counter::v1::Get, counter::v1::Reset>(
      "counter", VirtualOptions{.dispatch = Dispatch()});
}

}  // namespace troupe
