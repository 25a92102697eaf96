// Starts or stops the shard's change notes, drops those that a backup has stored, and records how that backup is doing
// (change_notes.h).
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_TRACK_CHANGES_COMMAND_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_TRACK_CHANGES_COMMAND_H_

#include <memory>
#include <optional>

#include "kvstore/replica/commands/change_notes.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/operation.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {

class TrackChangesCommand final : public LogOperation {
 public:
  static constexpr char kFormat = kFingerprintFormat;

  explicit TrackChangesCommand(const TrackChanges& track) : track_(track) {}
  static void Encode(const TrackChanges& track, internal::v1::ShardCommand& out) {
    EncodeTrackingStep(track, *out.mutable_tracks_changes());
  }
  static std::unique_ptr<LogOperation> Decode(internal::v1::ShardCommand& from) {
    const std::optional<TrackChanges> track = DecodeTrackingStep(from.tracks_changes());
    return track.has_value() ? std::make_unique<TrackChangesCommand>(*track) : nullptr;
  }

  void Apply(KeyRecords&, StateChange&) const override {}
  void ApplyToNotes(const ChangeNotes& notes, StateChange& change) const override { notes.Track(track_, change); }

 private:
  const TrackChanges track_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_TRACK_CHANGES_COMMAND_H_
