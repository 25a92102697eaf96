// Lets a backup find the rows that have changed since its last restore point, without reading all rows.
//
// While tracking is on, each log entry that changes rows which backups contain also writes a *note*: a system row that
// lists those rows with their new versions, but without values. Every replica writes the same notes, so they survive
// restarts, failovers and moves. A reader looks the listed rows up in the view that has the notes, and so gets each row
// as it is in that view, however often it has changed.
//
// Each note names the position of the one before it. So a reader notices a lost note, and a position that this shard
// has never had. Both children of a split inherit all notes, with only their own rows in them, and continue from there.
//
// The history of watches could not serve instead: it lacks system rows and TTLs, stores every value again, and is
// trimmed by time. Notes stay until a backup has stored them, or until they must give way (history_trimmer.h).
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGE_NOTES_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGE_NOTES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

// Each deleted range slows reads a little, so stored notes are dropped only this often, or once they have this size.
// The outcome of applying an entry depends on these two, so changing one needs a new command format.
inline constexpr uint64_t kNoteTrimIntervalMs = 5 * 60'000;
inline constexpr uint64_t kNoteTrimBytes = 8 << 20;

// None if the shard knows no backup.
std::optional<BackupProgress> ProgressOfBackup(const ChangeTracking& tracking, uint64_t clock);
// Whether the step must be ignored, because the shard follows a continuous backup to another repository. A backup that
// is late gives way to another continuous one.
bool FollowsOtherBackup(const ChangeTracking& tracking, const TrackChanges& track, uint64_t clock);
// What the step makes of `tracking`.
ChangeTracking TrackingAfter(ChangeTracking tracking, const TrackChanges& track, uint64_t clock);

// Stateless: what is retained is in AppliedPoint::tracking.
class ChangeNotes {
 public:
  explicit ChangeNotes(SlotRange slots) : tag_(TagWithin(slots)) {}

  void Track(const TrackChanges& track, StateChange& change) const;
  // If tracking is on, adds the notes for `change.writes` from `first` on. Called after each entry.
  void Add(size_t first, StateChange& change) const;

  // Returns some of the changed rows, of which the deleted ones have version 0. May wait for the disk.
  // kOutOfRange unless the view has all notes after the position.
  absl::StatusOr<BucketPart> Read(StateView& view, const ChangePass& pass) const;

 private:
  // Consecutive notes, merged.
  struct NotedRows {
    std::map<RowKey, uint64_t> versions;
    ChangePosition end;
  };

  std::string KeyOf(uint64_t offset) const;
  absl::StatusOr<NotedRows> ReadNotes(StateView& view, ChangePosition after) const;

  std::string tag_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGE_NOTES_H_
