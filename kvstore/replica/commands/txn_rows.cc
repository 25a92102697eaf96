#include "kvstore/replica/commands/txn_rows.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/command.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {

std::string TxnAttempt::Name() const {
  return absl::StrCat(home, "/", group, "/", fence_version, "/", absl::Hex(random.high, absl::kZeroPad16),
                      absl::Hex(random.low, absl::kZeroPad16));
}

std::optional<TxnAttempt> TxnAttempt::Parse(std::string_view name) {
  constexpr size_t kMaxNameBytes = 80, kHalfDigits = 16;
  if (name.size() > kMaxNameBytes) return std::nullopt;
  const std::vector<absl::string_view> fields = absl::StrSplit(absl::string_view(name.data(), name.size()), '/');
  TxnAttempt attempt;
  uint32_t home = 0;
  const bool valid = fields.size() == 4 && absl::SimpleAtoi(fields[0], &home) && home < kShardIdLimit &&
                     absl::SimpleAtoi(fields[1], &attempt.group) &&
                     absl::SimpleAtoi(fields[2], &attempt.fence_version) && fields[3].size() == 2 * kHalfDigits &&
                     absl::SimpleHexAtoi(fields[3].substr(0, kHalfDigits), &attempt.random.high) &&
                     absl::SimpleHexAtoi(fields[3].substr(kHalfDigits), &attempt.random.low);
  attempt.home = static_cast<ShardId>(home);
  return valid ? std::optional(attempt) : std::nullopt;
}

std::string EncodeIntent(const Intent& intent) {
  internal::v1::ShardIntent row;
  EncodeWrites(intent.lock, *row.mutable_lock());
  row.set_clock(intent.clock);
  row.set_shares_until(intent.shares_until);
  return row.SerializeAsString();
}

std::optional<Intent> DecodeIntent(const std::string& value) {
  internal::v1::ShardIntent row;
  if (!row.ParseFromString(value) || !IsValidTxnPart(row.lock().part())) return std::nullopt;
  return Intent{DecodeWrites(*row.mutable_lock()), row.clock(), row.shares_until()};
}

std::string EncodeDecision(const TxnPart& commit) {
  internal::v1::ShardTxnPart row;
  EncodeTxnPart(commit, row);
  return row.SerializeAsString();
}

std::optional<TxnPart> DecodeDecision(const std::string& value) {
  internal::v1::ShardTxnPart row;
  if (!row.ParseFromString(value) || !IsValidTxnPart(row)) return std::nullopt;
  return DecodeTxnPart(row);
}

}  // namespace troupe
