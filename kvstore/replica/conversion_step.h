// Runs one step of a state's conversion to the ordered layout (storage/layout_conversion.h).
#ifndef TROUPE_KVSTORE_REPLICA_CONVERSION_STEP_H_
#define TROUPE_KVSTORE_REPLICA_CONVERSION_STEP_H_

#include <cstddef>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/storage/layout_conversion.h"

namespace troupe::replica {

// The shard's writes wait for a step, which takes a few milliseconds at this size.
inline constexpr size_t kConversionStepBytes = 256 << 10;

// The rows are read on a blocking thread while `state` is paused. They are written in the actor's turn, because its
// reads from memory take no snapshot. `done` gets an absl::StatusOr<ConversionProgress> after the pause has ended.
template <typename Context, typename Done>
void RunConversionStep(StateStore& states, ShardStateMachine& state, Context& context, Done done) {
  if (state.paused()) return done(absl::UnavailableError("the previous step or a snapshot barrier is still running"));
  state.Pause();
  context.RunBlocking(
      [&states, id = state.id()] { return ReadConversionStep(states, id, kConversionStepBytes); },
      [&states, &state, id = state.id(), done = std::move(done)](absl::StatusOr<StateChange> step) mutable {
        state.Resume();
        if (id != state.id()) return done(absl::UnavailableError("a snapshot has replaced the state"));
        const absl::Status written = step.ok() ? states.Apply(id, *step) : step.status();
        if (!written.ok()) return done(written);
        done(ConversionProgress{step->writes.size(), step->layout == RowLayout::Ordered()});
      });
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_CONVERSION_STEP_H_
