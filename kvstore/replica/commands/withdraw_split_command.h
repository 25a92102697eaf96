// Withdraws the order to split a shard. The log decides between this and the Seal: whichever comes first makes the
// other void. A replica that has the space keeps its copy until it applies this, since a seal may still come first.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_WITHDRAW_SPLIT_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_WITHDRAW_SPLIT_COMMAND_H_

#include <algorithm>
#include <cstdint>
#include <memory>

#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class WithdrawSplitCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kDiskSpaceFormat;

  explicit WithdrawSplitCommand(uint32_t attempt) : attempt_(attempt) {}
  static void Encode(uint32_t attempt, internal::v1::ShardCommand& out) { out.set_withdraws_split(attempt); }
  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.has_withdraws_split() ? std::make_unique<WithdrawSplitCommand>(from.withdraws_split()) : nullptr;
  }

  void Apply(KeyRecords&, StateChange& change) const override {
    change.applied->split_attempt = std::max(change.applied->split_attempt, attempt_ + 1);
  }

 private:
  const uint32_t attempt_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_WITHDRAW_SPLIT_COMMAND_H_
