// Records the voters that the shard should have. Lower epochs are ignored, so a leader with an old cluster map cannot
// undo a move.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_TARGET_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_TARGET_COMMAND_H_

#include <cstdint>
#include <memory>

#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class TargetCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kScaleOutFormat;

  static void Encode(const ShardTarget& target, internal::v1::ShardCommand& out) {
    out.mutable_target()->set_epoch(target.epoch);
    for (const raft::ReplicaId voter : target.voters) out.mutable_target()->add_voters(voter.value());
  }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    if (!from.has_target()) return nullptr;
    auto command = std::make_unique<TargetCommand>();
    command->target_.epoch = from.target().epoch();
    for (const uint64_t voter : from.target().voters()) command->target_.voters.emplace_back(voter);
    return command;
  }

  void Apply(KeyRecords&, StateChange& change) const override;

 private:
  ShardTarget target_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_TARGET_COMMAND_H_
