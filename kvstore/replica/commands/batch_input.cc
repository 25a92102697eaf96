#include "kvstore/replica/commands/batch_input.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"

namespace troupe::replica {
namespace {

// The store returns whole values.
constexpr size_t kKeysPerRead = 4;
// Reading more would hold up the other actors of the worker.
constexpr size_t kMaxBytesFromMemory = 4 << 20;

size_t NeededValueBytes(const WriteKey& write, bool may_load_all) {
  if (may_load_all && (write.keeps_value || write.return_previous)) return SIZE_MAX;
  const size_t compared = std::max<size_t>(write.condition.value.size(), write.hashed_bytes);
  return NeedsRecord(write) ? std::max(kMaxValueBytesInDetails, compared + 1) : 0;
}

absl::Status AddRangeKeys(StateStore& states, StateId state, SlotRange slots, const std::vector<RowKey>& prefixes,
                          BatchInput& input) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
  if (!view.ok()) return view.status();
  absl::StatusOr<RangeKeys> range = ReadRangeKeys(**view, slots, prefixes);
  if (!range.ok()) return range.status();
  input.range_too_large = range->too_large;
  // These lack their values, so they must not replace the records that were read by key.
  for (KeyRecord& row : range->keys) {
    input.records.emplace(RowKey(std::move(row.key), row.kind), PartialRecord{std::move(row.record)});
  }
  return absl::OkStatus();
}

}  // namespace

size_t LoadedBytesOf(const WriteKeys& request) {
  size_t bytes = HasAction(request, TxnStep::Action::kRead) ? kMaxTxnResultBytes : 0;
  for (const WriteKey& write : request.writes) {
    if (write.keeps_value || write.return_previous) {
      bytes += kMaxValueBytes;
    } else if (NeedsRecord(write)) {
      bytes += kMaxValueBytesInDetails + write.hashed_bytes;
    }
  }
  return bytes;
}

size_t BatchReads::AddRequests(std::span<const WriteKeys> requests, bool all_keys) {
  size_t loaded_bytes = 0;
  for (const WriteKeys& request : requests) {
    // Only a stored log of release 0.3 has fuller entries, so no caller here waits for their previous values. The
    // values that they write again are read when their turn comes.
    const bool may_load_all = loaded_bytes < kFullLoadBytes;
    loaded_bytes += LoadedBytesOf(request);
    for (const WriteKey& write : request.writes) {
      // The steps of a Lock run later, when the history may have been enabled.
      if (!all_keys && !WantsRecord(write) && request.part == nullptr) continue;
      size_t& needed = keys[RowKey(write.key, write.kind)];
      needed = std::max(needed, NeededValueBytes(write, may_load_all));
    }
  }
  return loaded_bytes;
}

absl::StatusOr<BatchInput> ReadBatchInput(StateStore& states, StateId state, SlotRange slots, const BatchReads& reads,
                                          StateStore::ReadFrom from) {
  const bool from_memory = from == StateStore::ReadFrom::kMemory;
  if (from_memory && reads.needs_view()) return absl::UnavailableError("a scan may wait for the disk");
  BatchInput input;
  std::vector<RowKey> keys;
  size_t bytes_read = 0;
  for (auto next = reads.keys.begin(); next != reads.keys.end();) {
    if (from_memory && bytes_read > kMaxBytesFromMemory) return absl::UnavailableError("too much to read in one turn");
    keys.clear();
    for (auto key = next; key != reads.keys.end() && keys.size() < kKeysPerRead; ++key) keys.push_back(key->first);
    absl::StatusOr<StateReading> found = states.Read(state, keys, from);
    if (!found.ok()) return found.status();
    for (size_t i = 0; i < keys.size(); ++i, ++next) {
      std::optional<Record>& record = found->records[i];
      auto& kept = input.records.emplace_hint(input.records.end(), std::move(keys[i]), std::nullopt)->second;
      if (!record.has_value()) continue;
      bytes_read += record->value.size();
      kept = TruncateRecord(*std::move(record), next->second);
    }
  }
  if (reads.cleanup_step) {
    absl::StatusOr<CleanupStep> step = ReadCleanupStep(states, state, slots);
    if (!step.ok()) return step.status();
    input.cleanup_step = *std::move(step);
  }
  if (reads.prefixes.empty()) return input;
  if (absl::Status added = AddRangeKeys(states, state, slots, reads.prefixes, input); !added.ok()) return added;
  return input;
}

}  // namespace troupe::replica
