// A shard's recent changes to users' keys. They are system rows, written together with the keys, so they survive
// restarts and move with snapshots. Every replica writes the same rows.
//
// Recording doubles the bytes that a write stores, so it runs only while it is renewed (renew_history_command.h).
//
// The log could not serve instead, since it has commands and not outcomes. Changes are numbered without gaps, so a lost
// row is detected, and a restored key with an old version is not skipped.
//
// A child of a split inherits all rows, and later replaces each run of other shards' changes with one gap marker. That
// is a row at the run's last position which has only the run's length, and whether a transaction ended in it. So every
// position is still accounted for, and the rows that stay are not written again.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_HISTORY_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

// The outcome of applying an entry depends on these three, so changing one needs a new command format.
// A change is retained until it is this old or this many bytes follow it. A busy shard keeps up to twice as much.
inline constexpr uint64_t kHistoryRetentionMs = 5 * 60'000;
inline constexpr uint64_t kHistoryRetentionBytes = 8 << 20;  // times the LimitScale
// Without a renewal for so long, recording stops and the history is dropped.
inline constexpr uint64_t kHistoryLapseMs = 60 * 60'000;

// Stateless: what is retained is in AppliedPoint::history.
class ShardHistory {
 public:
  explicit ShardHistory(SlotRange slots) : slots_(slots), tag_(TagWithin(slots)) {}

  static void Renew(AppliedPoint& applied);
  // If recording is enabled, adds history rows for `change.writes` from `first` on, and appends them to `recorded`.
  void Record(size_t first, bool atomic, StateChange& change, std::vector<KeyChange>& recorded) const;
  // Drops what need not be retained. Called after each entry.
  void Trim(StateChange& change, LimitScale scale = {}) const;

  // Drops the changes up to this position before their time, because a disk needs the space.
  void TrimEarly(uint64_t position, StateChange& change) const;

  struct Stretch {
    uint64_t after = 0;
    uint64_t through = 0;
    size_t max_rows = 0;
    size_t max_bytes = 0;
  };
  // Adds the writes that replace other shards' changes with gap markers. Returns the position that it has reached
  // within the limits. May wait for the disk.
  absl::StatusOr<uint64_t> DropForeignChanges(StateView& view, Stretch stretch, std::vector<KeyWrite>& writes) const;

  // kOutOfRange unless all changes after this position are retained.
  static absl::Status CheckPosition(const HistoryExtent& extent, uint64_t position);
  // Ignores `read.wait_ms`. May wait for the disk.
  absl::StatusOr<ChangePage> Read(StateView& view, const ReadChanges& read) const;

 private:
  std::string KeyOf(uint64_t position) const;
  absl::StatusOr<ScanResult> ScanRows(StateView& view, uint64_t after, size_t max_rows, size_t max_bytes) const;
  void DropThrough(uint64_t position, StateChange& change) const;
  absl::Status ReadInitialKeys(StateView& view, const ReadChanges& read, ChangePage& page) const;

  SlotRange slots_;
  std::string tag_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_HISTORY_H_
