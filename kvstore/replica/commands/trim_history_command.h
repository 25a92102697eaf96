// Drops the older part of the shard's history, because a replica's disk needs the space (history_trimmer.h). Every
// replica must keep the same rows, so the log orders this, and no replica trims by itself.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_TRIM_HISTORY_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_TRIM_HISTORY_COMMAND_H_

#include <cstdint>
#include <memory>

#include "kvstore/replica/commands/history.h"
#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class TrimHistoryCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kDiskSpaceFormat;

  explicit TrimHistoryCommand(uint64_t position) : position_(position) {}
  static void Encode(uint64_t position, internal::v1::ShardCommand& out) { out.set_trims_history_through(position); }
  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    const uint64_t position = from.trims_history_through();
    return position == 0 ? nullptr : std::make_unique<TrimHistoryCommand>(position);
  }

  void Apply(KeyRecords&, StateChange&) const override {}
  void ApplyToHistory(const ShardHistory& history, StateChange& change) const override {
    history.TrimEarly(position_, change);
  }

 private:
  const uint64_t position_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_TRIM_HISTORY_COMMAND_H_
