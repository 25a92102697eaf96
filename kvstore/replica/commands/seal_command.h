// Freezes a shard for its split (kvstore/split). Later commands have no effect.
//
// It aborts the intents whose home is this shard, since their Commit can no longer run. Any other intent may belong to
// a transaction that has committed, and makes the seal void.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_SEAL_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_SEAL_COMMAND_H_

#include <memory>

#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class SealCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kSplitFormat;

  explicit SealCommand(ShardId shard) : shard_(shard) {}

  static void Encode(ShardId shard, internal::v1::ShardCommand& out) { out.set_seals(shard); }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.has_seals() ? std::make_unique<SealCommand>(static_cast<ShardId>(from.seals())) : nullptr;
  }

  void SkipLockedRows(const LockTable& locks) override { is_void_ = locks.HasForeignIntents(shard_); }

  // The entry is the last of its batch, so the point is its own.
  void Apply(KeyRecords&, StateChange& change) const override {
    if (!is_void_) change.applied->sealed = change.applied->point;
  }

  bool Seals() const override { return true; }

 private:
  const ShardId shard_;
  bool is_void_ = false;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_SEAL_COMMAND_H_
