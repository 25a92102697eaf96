// Starts recording the shard's changes for watches, or keeps doing so (history.h).
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_RENEW_HISTORY_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_RENEW_HISTORY_COMMAND_H_

#include <memory>

#include "kvstore/replica/commands/history.h"
#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class RenewHistoryCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kCoordinationFormat;

  static void Encode(internal::v1::ShardCommand& out) { out.set_renews_history(true); }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.renews_history() ? std::make_unique<RenewHistoryCommand>() : nullptr;
  }

  void Apply(KeyRecords&, StateChange& change) const override { ShardHistory::Renew(*change.applied); }
  bool EnablesHistory() const override { return true; }
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_RENEW_HISTORY_COMMAND_H_
