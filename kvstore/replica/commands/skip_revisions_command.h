// Raises the shard's revision after a recovery, so that the versions of lost writes are not assigned again.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_SKIP_REVISIONS_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_SKIP_REVISIONS_COMMAND_H_

#include <cstdint>
#include <memory>

#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class SkipRevisionsCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kScaleOutFormat;

  explicit SkipRevisionsCommand(uint64_t count) : count_(count) {}

  static void Encode(uint64_t count, internal::v1::ShardCommand& out) { out.set_skip_revisions(count); }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.skip_revisions() == 0 ? nullptr : std::make_unique<SkipRevisionsCommand>(from.skip_revisions());
  }

  void Apply(KeyRecords&, StateChange& change) const override { change.applied->revision += count_; }

 private:
  const uint64_t count_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_SKIP_REVISIONS_COMMAND_H_
