#include "kvstore/replica/commands/change_notes.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {
namespace {

// The notes that an entry writes depend on these three, so changing one needs a new command format.
constexpr size_t kMaxNoteBytes = 32 << 10;
constexpr size_t kNoteOverheadBytes = 48;
constexpr size_t kNotedRowOverheadBytes = 8;
// A read merges this many bytes of notes. It reads them again for each further part that their rows fill.
constexpr size_t kMergedNoteBytes = 256 << 10;

// Where a pass continues: among the notes after `position`, and among their rows after `row`.
struct NoteCursor {
  static constexpr size_t kPositionBytes = 16;

  static NoteCursor Parse(std::string_view bytes) {
    NoteCursor cursor{{ReadBigEndian(bytes.substr(0, 8)), ReadBigEndian(bytes.substr(8, 8))}};
    if (bytes.size() > kPositionBytes) {
      cursor.row.emplace(std::string(bytes.substr(kPositionBytes + 1)), static_cast<SystemKind>(bytes[kPositionBytes]));
    }
    return cursor;
  }
  std::string Encode() const {
    std::string bytes;
    AppendBigEndian(bytes, position.offset, 8);
    AppendBigEndian(bytes, position.stamp, 8);
    return row.has_value() ? bytes + static_cast<char>(row->kind) + row->key : bytes;
  }

  ChangePosition position;
  std::optional<RowKey> row = std::nullopt;
};

absl::Status NotesGoneError() {
  return absl::OutOfRangeError("the shard has no notes of all changes after this position");
}

void DropStoredNotes(ChangeTracking& tracking, uint64_t clock) {
  tracking.trimmed = tracking.stored;
  tracking.trimmed_at = clock;
}

void StartNoting(ChangeTracking& tracking, uint64_t clock) {
  // Skipping an offset invalidates the positions from before the changes that were not noted.
  tracking.last = {tracking.last.offset + 1, clock};
  tracking.stored = tracking.last.offset;
  tracking.enabled = true;
  DropStoredNotes(tracking, clock);
}

void StopNoting(ChangeTracking& tracking, uint64_t clock) {
  tracking.stored = tracking.last.offset;
  tracking.enabled = false;
  DropStoredNotes(tracking, clock);
}

void RecordStart(ChangeTracking& tracking, const TrackChanges& track, uint64_t clock) {
  if (!tracking.enabled) StartNoting(tracking, clock);
  // Nobody waits for a single backup's point, so that backup is recorded only with its point.
  if (track.interval_ms == 0) return;
  tracking.interval_ms = track.interval_ms;
  if (std::exchange(tracking.repository, track.repository) == track.repository) return;
  tracking.backed_up_at = clock;
  tracking.has_point = false;
}

void RecordPoint(ChangeTracking& tracking, const TrackChanges& track, uint64_t clock) {
  tracking.repository = track.repository;
  // A single backup to the repository of a continuous one does not end the wait for that one's points.
  if (track.interval_ms != 0) tracking.interval_ms = track.interval_ms;
  tracking.backed_up_at = clock - std::min(track.point_age_ms, clock);
  tracking.has_point = true;
  if (track.stored_offset <= tracking.last.offset) tracking.stored = std::max(tracking.stored, track.stored_offset);
  if (clock >= tracking.trimmed_at + kNoteTrimIntervalMs || tracking.stored - tracking.trimmed >= kNoteTrimBytes) {
    DropStoredNotes(tracking, clock);
  }
}

}  // namespace

std::optional<BackupProgress> ProgressOfBackup(const ChangeTracking& tracking, uint64_t clock) {
  if (tracking.repository == 0) return std::nullopt;
  return BackupProgress{clock - std::min(tracking.backed_up_at, clock), tracking.interval_ms, tracking.has_point};
}

bool FollowsOtherBackup(const ChangeTracking& tracking, const TrackChanges& track, uint64_t clock) {
  const bool is_backup_step = track.step == TrackChanges::Step::kStart || track.step == TrackChanges::Step::kStored;
  const std::optional<BackupProgress> present = ProgressOfBackup(tracking, clock);
  if (!is_backup_step || !present.has_value() || present->interval_ms == 0) return false;
  return track.repository != tracking.repository && (track.interval_ms == 0 || !present->late());
}

ChangeTracking TrackingAfter(ChangeTracking tracking, const TrackChanges& track, uint64_t clock) {
  if (FollowsOtherBackup(tracking, track, clock)) return tracking;
  switch (track.step) {
    case TrackChanges::Step::kStart:
      RecordStart(tracking, track, clock);
      break;
    case TrackChanges::Step::kStored:
      RecordPoint(tracking, track, clock);
      break;
    case TrackChanges::Step::kForget:
      // The offset stays, so that no position is given twice.
      return {.last = tracking.last, .stored = tracking.last.offset, .trimmed = tracking.last.offset};
    case TrackChanges::Step::kGiveWay:
      if (tracking.stored > tracking.trimmed) {
        DropStoredNotes(tracking, clock);
      } else {
        StopNoting(tracking, clock);
      }
  }
  return tracking;
}

std::string ChangeNotes::KeyOf(uint64_t offset) const {
  std::string key = tag_;
  AppendBigEndian(key, offset, 8);
  return key;
}

void ChangeNotes::Track(const TrackChanges& track, StateChange& change) const {
  ChangeTracking& tracking = change.applied->tracking;
  const ChangeTracking before = std::exchange(tracking, TrackingAfter(tracking, track, change.applied->clock));
  if (before.note_bytes() == 0 || tracking.trimmed == before.trimmed) return;
  change.drop_system_rows_before[SystemKind::kChangeNote] = KeyOf(tracking.trimmed + 1);
  change.frees_space |= track.step != TrackChanges::Step::kStored;
}

void ChangeNotes::Add(size_t first, StateChange& change) const {
  AppliedPoint& applied = *change.applied;
  if (!applied.tracking.enabled) return;
  ChangePosition& last = applied.tracking.last;
  for (size_t next = first, end = change.writes.size(); next < end;) {
    internal::v1::ShardChangeNote note;
    size_t bytes = kNoteOverheadBytes;
    for (; next < end && bytes < kMaxNoteBytes; ++next) {
      const KeyWrite& write = change.writes[next];
      if (IsTransient(write.kind)) continue;
      note.add_kinds(static_cast<uint32_t>(write.kind));
      note.add_keys(write.key);
      note.add_versions(write.value.has_value() ? write.revision : 0);
      bytes += kNotedRowOverheadBytes + write.key.size();
    }
    if (note.keys().empty()) return;
    note.set_previous_offset(last.offset);
    note.set_previous_stamp(last.stamp);
    note.set_stamp(applied.clock);
    last = {last.offset + bytes, applied.clock};
    change.writes.push_back({.key = KeyOf(last.offset),
                             .value = note.SerializeAsString(),
                             .revision = applied.revision,
                             .kind = SystemKind::kChangeNote});
  }
}

absl::StatusOr<ChangeNotes::NotedRows> ChangeNotes::ReadNotes(StateView& view, ChangePosition after) const {
  NotedRows noted{.end = after};
  bool follows = false;
  size_t bytes = 0;
  internal::v1::ShardChangeNote note;
  const auto add = [&](std::string_view key, std::string_view value) {
    follows = note.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
              ChangePosition{note.previous_offset(), note.previous_stamp()} == noted.end &&
              note.kinds_size() == note.keys_size() && note.versions_size() == note.keys_size();
    if (!follows) return false;
    for (int i = 0; i < note.keys_size(); ++i) {
      noted.versions[{note.keys(i), static_cast<SystemKind>(note.kinds(i))}] = note.versions(i);
    }
    noted.end = {ReadBigEndian(key.substr(tag_.size())), note.stamp()};
    bytes += value.size();
    return bytes < kMergedNoteBytes;
  };
  absl::Status read = view.VisitSystemRows(SystemKind::kChangeNote, KeyOf(after.offset + 1), KeyOf(UINT64_MAX), add);
  if (!read.ok()) return read;
  if (!follows) return NotesGoneError();
  return noted;
}

absl::StatusOr<BucketPart> ChangeNotes::Read(StateView& view, const ChangePass& pass) const {
  const ChangeTracking& tracking = view.applied().tracking;
  NoteCursor cursor =
      pass.cursor.size() < NoteCursor::kPositionBytes ? NoteCursor{pass.after} : NoteCursor::Parse(pass.cursor);
  if (!tracking.enabled) return NotesGoneError();
  if (cursor.position == tracking.last) return BucketPart();
  const absl::StatusOr<NotedRows> noted = ReadNotes(view, cursor.position);
  if (!noted.ok()) return noted.status();

  BucketPart part;
  size_t bytes = 0;
  auto next = cursor.row.has_value() ? noted->versions.upper_bound(*cursor.row) : noted->versions.begin();
  for (; next != noted->versions.end() && bytes < kMaxPageBytes; ++next) {
    const auto& [row, version] = *next;
    absl::StatusOr<std::optional<Record>> found = view.Find(row);
    if (!found.ok()) return found.status();
    Record record = std::move(*found).value_or(Record());
    bytes += kNoteOverheadBytes + row.key.size() + record.value.size();
    // A row with another version has changed again, so it comes with a later note.
    if (record.version == version)
      part.records.push_back({.key = row.key, .record = std::move(record), .kind = row.kind});
  }
  cursor = next == noted->versions.end() ? NoteCursor{noted->end} : NoteCursor{cursor.position, std::prev(next)->first};
  part.more = cursor.position != tracking.last;
  if (part.more) part.next = cursor.Encode();
  return part;
}

}  // namespace troupe::replica
