// Deletes expired keys, except those that were written again or locked after the leader listed them.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_EXPIRE_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_EXPIRE_COMMAND_H_

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class ExpireCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kBaseFormat;

  static void Encode(const std::vector<Expiry>& expired, internal::v1::ShardCommand& out) {
    for (const Expiry& expiry : expired) {
      internal::v1::ShardExpiry& added = *out.add_expired();
      added.set_at(expiry.at);
      added.set_key(expiry.key);
    }
  }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    if (from.expired().empty()) return nullptr;
    auto command = std::make_unique<ExpireCommand>();
    for (auto& expiry : *from.mutable_expired()) {
      command->expired_.push_back({expiry.at(), std::move(*expiry.mutable_key())});
    }
    return command;
  }

  void AddKeys(std::set<RowKey>& keys) const override {
    for (const Expiry& expiry : expired_) keys.insert(expiry.key);
  }

  void SkipLockedRows(const LockTable& locks) override {
    std::erase_if(expired_, [&locks](const Expiry& expiry) { return locks.DefersExpiry(expiry.key); });
  }

  void Apply(KeyRecords& records, StateChange& change) const override {
    for (const Expiry& expiry : expired_) {
      EndKey(expiry, records, change.applied->revision, change.writes, change.drop_expiries);
    }
  }

 private:
  std::vector<Expiry> expired_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_EXPIRE_COMMAND_H_
