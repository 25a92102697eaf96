// The rows of log and state as bytes: one byte for the row's version, then a message of raft.proto. A version that this
// program does not know is kDataLoss, and the error says so.
#ifndef TROUPE_KVSTORE_STORAGE_ROWS_H_
#define TROUPE_KVSTORE_STORAGE_ROWS_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/storage/copy.h"

namespace troupe {

namespace internal::v1 {
class RaftPoint;
}

std::string EncodeEntry(const raft::Entry& entry);
// What precedes `entry.data` in its row.
std::string EncodeEntryHeader(const raft::Entry& entry);
// The index stands in the row's key.
absl::StatusOr<raft::EntryPtr> DecodeEntry(raft::LogIndex index, std::string_view row);

std::string EncodeHardState(const raft::HardState& hard_state);
absl::StatusOr<raft::HardState> DecodeHardState(std::string_view row);

std::string EncodeCopy(const Copy& copy);
absl::StatusOr<Copy> DecodeCopy(std::string_view row);

std::string EncodeApplied(const AppliedPoint& applied);
absl::StatusOr<AppliedPoint> DecodeApplied(std::string_view row);

void ToProto(const raft::LogPoint& point, internal::v1::RaftPoint& out);
raft::LogPoint FromProto(const internal::v1::RaftPoint& point);

// Numbers in keys are big-endian, so that bytewise order is numeric order.
void AppendBigEndian(std::string& out, uint64_t value, int bytes);
uint64_t ReadBigEndian(std::string_view bytes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROWS_H_
