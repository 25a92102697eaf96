// Marks the log index at which all replicas compute checksums (checksums.h).
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_CHECKSUM_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_CHECKSUM_COMMAND_H_

#include <memory>

#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class ChecksumCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kBaseFormat;

  static void Encode(internal::v1::ShardCommand& out) { out.set_marks_content(true); }

  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    return from.marks_content() ? std::make_unique<ChecksumCommand>() : nullptr;
  }

  void Apply(KeyRecords&, StateChange&) const override {}
  bool TakesChecksums() const override { return true; }
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_CHECKSUM_COMMAND_H_
