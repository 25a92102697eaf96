// Freezes a shard for its split (kvstore/split). Later commands have no effect.
//
// It aborts the intents whose home is this shard, since their Commit can no longer run. Any other intent may belong to
// a transaction that has committed, and makes the seal void. So does an earlier withdrawal of the seal's attempt
// (withdraw_split_command.h).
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

  SealCommand(ShardId shard, uint32_t attempt) : shard_(shard), attempt_(attempt) {}
  static void Encode(ShardId shard, uint32_t attempt, internal::v1::ShardCommand& out) {
    out.set_seals(shard);
    out.set_split_attempt(attempt);
  }
  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    if (!from.has_seals()) return nullptr;
    return std::make_unique<SealCommand>(static_cast<ShardId>(from.seals()), from.split_attempt());
  }

  void SkipLockedRows(const LockTable& locks) override { is_void_ = locks.HasForeignIntents(shard_); }

  // The entry is the last of its batch, so the point is its own.
  void Apply(KeyRecords&, StateChange& change) const override {
    if (!is_void_ && attempt_ >= change.applied->split_attempt) change.applied->sealed = change.applied->point;
  }

  bool Seals() const override { return true; }

 private:
  const ShardId shard_;
  const uint32_t attempt_;
  bool is_void_ = false;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_SEAL_COMMAND_H_
