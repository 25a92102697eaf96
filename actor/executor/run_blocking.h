// Work for a blocking thread whose result, or failure, somebody waits for.
#ifndef TROUPE_ACTOR_EXECUTOR_RUN_BLOCKING_H_
#define TROUPE_ACTOR_EXECUTOR_RUN_BLOCKING_H_

#include <utility>

#include "absl/status/status.h"
#include "actor/base/caught_failure.h"
#include "actor/executor/executor.h"

namespace troupe::internal {

// Executor::RunBlocking or Executor::RunInBackground.
using SubmitWork = bool (Executor::*)(absl::AnyInvocable<void()>);

// Calls `work` on a blocking thread, and there `finish` with its result, or with a Status of what it threw. If too much
// work waits already, `finish` is called with kResourceExhausted before this returns.
template <typename Work, typename Finish>
void RunBlockingThen(Executor& executor, Work work, Finish finish, SubmitWork submit = &Executor::RunBlocking) {
  const bool taken = (executor.*submit)([work = std::move(work), finish]() mutable {
    try {
      finish(work());
    } catch (...) {
      finish(CaughtFailure());
    }
  });
  if (!taken) finish(absl::ResourceExhaustedError("too much work waits for a blocking thread; try again in a moment"));
}

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_EXECUTOR_RUN_BLOCKING_H_
