// SpawnOptions: the choices about an actor that its spawner makes.
#ifndef TROUPE_ACTOR_CELL_SPAWN_OPTIONS_H_
#define TROUPE_ACTOR_CELL_SPAWN_OPTIONS_H_

#include <cstddef>

#include "actor/cell/supervision.h"
#include "actor/executor/dispatch.h"
#include "actor/mailbox/mailbox.h"

namespace troupe {

struct SpawnOptions {
  // The number of user messages that may wait.
  size_t mailbox_capacity = 1024;
  Overflow overflow = Overflow::kReject;
  OnFailure on_failure = OnFailure::kRestart;
  RestartLimit restart_limit = {};
  RestartBackoff restart_backoff = {};
  // Decides for each failure what follows it. If null, on_failure does so for all.
  Decide decide = nullptr;
  // For the children of this actor: which of them restart together, and how often they may before the failure of the
  // child at fault escalates. A common restart counts once. With kOneForOne each child has its own restart_limit
  // instead.
  Strategy children = Strategy::kOneForOne;
  RestartLimit children_limit = {};
  // The threads for the actor's turns.
  Dispatch dispatch = {};
};
// The defaults.
inline const SpawnOptions& UsualOptions() {
  static const SpawnOptions usual;
  return usual;
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_SPAWN_OPTIONS_H_
