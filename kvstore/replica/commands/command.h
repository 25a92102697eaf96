// What an entry of a shard's log does: writes that are judged in order when the entry is applied.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_COMMAND_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/operation.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

namespace internal::v1 {
class ShardChange;
class ShardTrackChanges;
class ShardTxnPart;
class ShardWriteKeys;
class ShardWriteOutcome;
}  // namespace internal::v1

struct LogCommand {
  uint64_t clock = 0;  // the shard's, when the entry was made (shard_clock.h)
  std::vector<WriteKeys> requests;
  std::vector<std::unique_ptr<replica::LogOperation>> operations;  // applied before the requests
  bool scales_limits = false;                                      // sets AppliedPoint::scaled_limits
};

// The first byte is the format (operation.h). A format that this program does not know is kDataLoss.
// The cluster version decides whether the entry keeps the fingerprints. Without one, as in the map group, the entry
// leaves the shard's limits unscaled, like the stored entries of versions below 14.
std::string EncodeCommand(uint64_t clock, const std::vector<const WriteKeys*>& requests, uint32_t cluster_version = 0);
std::string EncodeExpired(uint64_t clock, const std::vector<Expiry>& expired);
std::string EncodeContentMark(uint64_t clock);
std::string EncodeTarget(uint64_t clock, const ShardTarget& target);
std::string EncodeSkipRevisions(uint64_t clock, uint64_t count);
std::string EncodeRenewHistory(uint64_t clock);
std::string EncodeSeal(uint64_t clock, ShardId shard, uint32_t attempt = 0);
std::string EncodeWithdrawSplit(uint64_t clock, uint32_t attempt);
std::string EncodeTrimHistory(uint64_t clock, uint64_t position);
std::string EncodeCleanInheritance(uint64_t clock);
std::string EncodeTrackChanges(uint64_t clock, const TrackChanges& track);
// kInvalidArgument if an entry with this request could not be replicated.
absl::Status CheckEntrySize(const WriteKeys& request);
// The bytes of the keys, values and conditions.
size_t PayloadBytesOf(const WriteKeys& request);
absl::StatusOr<LogCommand> DecodeCommand(std::string_view command);
// LogCommand::clock, without decoding the rest. 0 if the command has none.
uint64_t StampOf(std::string_view command);

// Requests and answers have the same form in the log and between nodes.
void EncodeWrites(const WriteKeys& request, internal::v1::ShardWriteKeys& out);
WriteKeys DecodeWrites(internal::v1::ShardWriteKeys& request);
void EncodeTxnPart(const TxnPart& part, internal::v1::ShardTxnPart& out);
bool IsValidTxnPart(const internal::v1::ShardTxnPart& part);
TxnPart DecodeTxnPart(const internal::v1::ShardTxnPart& part);
void EncodeOutcome(const WriteOutcome& outcome, internal::v1::ShardWriteOutcome& out);
WriteOutcome DecodeOutcome(internal::v1::ShardWriteOutcome& outcome);
void EncodeChange(const KeyChange& change, internal::v1::ShardChange& out);
KeyChange DecodeChange(internal::v1::ShardChange& change);
void EncodeTrackingStep(const TrackChanges& track, internal::v1::ShardTrackChanges& out);
// None if the step is unknown.
std::optional<TrackChanges> DecodeTrackingStep(const internal::v1::ShardTrackChanges& track);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_COMMAND_H_
