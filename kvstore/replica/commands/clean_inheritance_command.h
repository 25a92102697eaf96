// Takes one step of the cleanup after a split (inheritance_cleanup.h). The state says where the step begins, so the
// command has no arguments, and one too many does nothing.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_CLEAN_INHERITANCE_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_CLEAN_INHERITANCE_COMMAND_H_

#include <memory>

#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class CleanInheritanceCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kDiskSpaceFormat;

  static void Encode(internal::v1::ShardCommand& out) { out.set_cleans_inheritance(true); }
  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.cleans_inheritance() ? std::make_unique<CleanInheritanceCommand>() : nullptr;
  }

  // The step needs scans rather than records, so the state machine reads and applies it.
  void Apply(KeyRecords& /*records*/, StateChange& /*change*/) const override {}
  bool CleansInheritance() const override { return true; }
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_CLEAN_INHERITANCE_COMMAND_H_
