// The reply of a sealed shard. It proves that the shard has split, and that this attempt had no effect. An earlier
// attempt of the same request may have had one, which both children remember.
#ifndef TROUPE_KVSTORE_KEYSPACE_SPLIT_ERROR_H_
#define TROUPE_KVSTORE_KEYSPACE_SPLIT_ERROR_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/ids.h"

namespace troupe {

inline constexpr char kSplitUrl[] = "troupe/split";

inline absl::Status SplitError(ShardId shard) {
  absl::Status error = absl::UnavailableError(absl::StrCat("shard ", shard, " has split"));
  error.SetPayload(kSplitUrl, absl::Cord(absl::StrCat(shard)));
  return error;
}

inline bool IsSplit(const absl::Status& error) { return error.GetPayload(kSplitUrl).has_value(); }

// An error may have been handed on from another shard, so only this proves that `shard` has split.
inline bool IsSplitOf(const absl::Status& error, ShardId shard) {
  const auto named = error.GetPayload(kSplitUrl);
  return named.has_value() && *named == absl::StrCat(shard);
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_SPLIT_ERROR_H_
