#include "kvstore/replica/commands/inheritance_cleanup.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/system_kind.h"
#include "kvstore/replica/commands/history.h"
#include "kvstore/replica/commands/lock_table.h"

namespace troupe::replica {
namespace {

struct LeaseUse {
  std::optional<size_t> first_key_bytes = std::nullopt;  // the size of its first key's value; none without a key
  std::vector<Expiry> stale = {};                        // without a key, all of its entries in the expiry index
};

// The index also lists keys that were overwritten since, and replicas differ in those. So only the records decide.
absl::StatusOr<LeaseUse> FindUseOfLease(StateStore& states, StateId state, uint64_t lease) {
  const uint64_t expires = ExpiresWithLease(lease);
  size_t checked = 0;
  for (size_t most = 1;; most *= 4) {
    absl::StatusOr<std::vector<Expiry>> index = states.ExpiriesBetween(state, expires, expires, most);
    if (!index.ok()) return index.status();
    for (; checked < index->size(); ++checked) {
      const absl::StatusOr<StateReading> found =
          states.Read(state, {(*index)[checked].key}, StateStore::ReadFrom::kDisk);
      if (!found.ok()) return found.status();
      const std::optional<Record>& record = found->records.front();
      if (record.has_value() && record->expires == expires) return LeaseUse{.first_key_bytes = record->value.size()};
    }
    if (index->size() < most) return LeaseUse{.stale = *std::move(index)};
  }
}

absl::Status AddUnusedParticipants(StateStore& states, StateId state, StateView& view, SlotRange slots,
                                   CleanupStep& step) {
  CleanupProgress& progress = step.progress;
  ScanRequest scan{.prefix = absl::StrCat(kParticipantRowPrefix, TagWithin(slots), "/"),
                   .max_entries = CleanupStep::kMaxLeases,
                   .max_bytes = CleanupStep::kMaxBytes,
                   .keys_only = true,
                   .kind = SystemKind::kLease};
  if (!progress.last_participant.empty()) scan.after = progress.last_participant;
  const absl::StatusOr<ScanResult> rows = view.Scan(slots, scan);
  if (!rows.ok()) return rows.status();
  size_t loaded_bytes = 0;
  for (const KeyRecord& row : rows->entries) {
    if (loaded_bytes >= CleanupStep::kMaxBytes) return absl::OkStatus();
    progress.last_participant = row.key;
    uint64_t lease = 0;
    if (!absl::SimpleHexAtoi(row.key.substr(scan.prefix.size()), &lease)) continue;
    absl::StatusOr<LeaseUse> use = FindUseOfLease(states, state, lease);
    if (!use.ok()) return use.status();
    loaded_bytes += use->first_key_bytes.value_or(0);
    if (use->first_key_bytes.has_value()) continue;
    step.unused_participants.push_back(row.key);
    std::ranges::move(use->stale, std::back_inserter(step.stale_expiries));
  }
  // Every later entry writes the applied point again, so this keeps only what is still needed.
  if (!rows->more) progress = {.leases_dropped_at = progress.leases_dropped_at, .done = true};
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CleanupStep> ReadCleanupStep(StateStore& states, StateId state, SlotRange slots) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
  if (!view.ok()) return view.status();
  const AppliedPoint& applied = (*view)->applied();
  CleanupStep step{.progress = applied.cleanup};
  if (!NeedsCleanup(applied)) return step;

  CleanupProgress& progress = step.progress;
  // The position of the seal would do, but the children that release 0.6 has made do not know it.
  if (progress.history_end == 0) progress.history_end = applied.history.last;
  const absl::StatusOr<uint64_t> reached =
      ShardHistory(slots).DropForeignChanges(**view,
                                             {.after = progress.history_through,
                                              .through = progress.history_end,
                                              .max_rows = CleanupStep::kMaxHistoryRows,
                                              .max_bytes = CleanupStep::kMaxBytes},
                                             step.history_writes);
  if (!reached.ok()) return reached.status();
  progress.history_through = *reached;
  if (progress.history_through < progress.history_end) return step;

  if (absl::Status added = AddUnusedParticipants(states, state, **view, slots, step); !added.ok()) return added;
  return step;
}

void ApplyCleanupStep(CleanupStep step, const LockTable& locks, StateChange& change) {
  AppliedPoint& applied = *change.applied;
  applied.cleanup = std::move(step.progress);
  std::ranges::move(step.history_writes, std::back_inserter(change.writes));
  std::ranges::move(step.stale_expiries, std::back_inserter(change.drop_expiries));
  for (std::string& key : step.unused_participants) {
    if (locks.Blocks(OneWrite({.key = key, .kind = SystemKind::kLease}))) continue;
    applied.cleanup.leases_dropped_at = ++applied.revision;
    change.writes.push_back({.key = std::move(key), .revision = applied.revision, .kind = SystemKind::kLease});
  }
}

}  // namespace troupe::replica
