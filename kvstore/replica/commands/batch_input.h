// Reads what log entries depend on, in bounded memory. A small request can name a gigabyte of values, and every replica
// must be able to apply it. So a value is kept only as far as it is compared, returned or written again.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_BATCH_INPUT_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_BATCH_INPUT_H_

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/replica/commands/inheritance_cleanup.h"
#include "kvstore/replica/commands/judge.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/commands/transaction.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

// An upper bound for the stored values that evaluating the request holds, beyond the request's own size.
size_t LoadedBytesOf(const WriteKeys& request);
// An entry that loads this much takes no further request, and a batch no further entry.
inline constexpr size_t kFullLoadBytes = 8 << 20;

struct BatchReads {
  std::map<RowKey, size_t> keys;  // each with the number of bytes that are needed of its value
  std::vector<RowKey> prefixes;   // those that range deletes name
  bool cleanup_step = false;

  bool needs_view() const { return cleanup_step || !prefixes.empty(); }

  // Adds the keys of one entry's requests, and returns their LoadedBytesOf. Without `all_keys`, those of plain
  // overwrites are left out.
  size_t AddRequests(std::span<const WriteKeys> requests, bool all_keys);
};

struct BatchInput {
  KeyRecords records;
  bool range_too_large = false;
  std::optional<CleanupStep> cleanup_step = std::nullopt;
};

// Nothing may be applied to the state meanwhile. From memory, scans and large amounts are kUnavailable.
absl::StatusOr<BatchInput> ReadBatchInput(StateStore& states, StateId state, SlotRange slots, const BatchReads& reads,
                                          StateStore::ReadFrom from);

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_BATCH_INPUT_H_
