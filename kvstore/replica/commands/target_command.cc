#include "kvstore/replica/commands/target_command.h"

namespace troupe::replica {

void TargetCommand::Apply(KeyRecords&, StateChange& change) const {
  ShardTarget& current = change.applied->target;
  if (target_.epoch > current.epoch) current = target_;
}

}  // namespace troupe::replica
