#include "durable/actors/event_sourced_actor.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/capacity.h"
#include "durable/actors/actor_limits.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe {
namespace {

constexpr uint32_t kMaxSnapshotInterval = 1000;
constexpr size_t kSnapshotAfterBytes = 256 << 10;

// The owner knows a state's size only from snapshots, so a change of this level needs one.
int WarningLevelOf(size_t state_bytes) {
  if (!Capacity::IsNear(state_bytes, kMaxStateBytes)) return 0;
  return 100 * state_bytes < Capacity::kWarnFromPercent * kMaxStateBytes ? 1 : 2;
}

}  // namespace

void EventSourcedBase::Append(const google::protobuf::Message& event, Context& context) {
  actor::v1::Event& stored = *emitted_.Add();
  stored.set_sequence(std::max(last_event(), context.batch_.event_floor()) + 1);
  stored.set_skipped(stored.sequence() - 1 - last_event());
  ++emitted_count_;
  skipped_ += stored.skipped();
  stored.set_type(event.GetDescriptor()->full_name());
  stored.set_version(SchemaVersion());
  stored.set_protobuf(event.SerializeAsString());
  stored.set_time_ms(absl::ToUnixMillis(context.Now()));
  invalid_event_.Update(CheckParses(event, stored.protobuf()));
  emitted_bytes_ += stored.protobuf().size();
  OnEmitted(stored, context);
}

absl::Status EventSourcedBase::Restore(const actor::v1::StoredState* stored, uint64_t snapshot,
                                       const std::vector<const actor::v1::Event*>& events) {
  if (absl::Status loaded = DurableActorBase::Restore(stored, 0, {}); !loaded.ok()) return loaded;
  snapshot_ = snapshot;
  last_ = snapshot + events.size();
  bytes_since_snapshot_ = 0;
  for (const actor::v1::Event* event : events) {
    if (event->version() > SchemaVersion()) {
      return absl::FailedPreconditionError(absl::StrCat("event ", event->sequence(), " has schema version ",
                                                        event->version(), ", and this program knows only ",
                                                        SchemaVersion()));
    }
    if (absl::Status replayed = Replay(*event); !replayed.ok()) return replayed;
    bytes_since_snapshot_ += event->protobuf().size();
  }
  return absl::OkStatus();
}

bool EventSourcedBase::IsSnapshotDue() const {
  // Only a snapshot can store a change that has no event.
  if (emitted_count_ == 0) return undo_ != nullptr;
  // An activation replays consecutive events, so a gap must be before the snapshot.
  if (skipped_ != 0) return true;
  return changes_warning_ || last_event() - snapshot_ >= std::min(Journal().snapshot_every, kMaxSnapshotInterval) ||
         BytesSinceSnapshot() >= kSnapshotAfterBytes;
}

absl::Status EventSourcedBase::CollectChanges(internal::v1::TurnResult& result) {
  result.mutable_events()->Swap(&emitted_);
  const size_t bytes = emitted_count_ > 0 ? StateMessage().ByteSizeLong() : 0;
  changes_warning_ = emitted_count_ > 0 && WarningLevelOf(bytes) != WarningLevelOf(undo_->ByteSizeLong());
  // An oversize state fails its snapshot. Waiting for that would fail later turns, even those that shrink it.
  const bool oversize = bytes > kMaxStateBytes;
  if (!invalid_event_.ok() || !(oversize || IsSnapshotDue())) return invalid_event_;
  result.set_keep_events(Journal().keep_events);
  return WriteState(result);
}

void EventSourcedBase::EndTurn(bool keep) {
  if (keep) {
    const bool snapshot = IsSnapshotDue();
    bytes_since_snapshot_ = snapshot ? 0 : BytesSinceSnapshot();
    last_ = last_event();
    if (snapshot) snapshot_ = last_;
  }
  DurableActorBase::EndTurn(keep);
  emitted_ = google::protobuf::RepeatedPtrField<actor::v1::Event>();  // Clear would keep the memory
  emitted_count_ = 0;
  skipped_ = 0;
  emitted_bytes_ = 0;
  invalid_event_ = absl::OkStatus();
}

}  // namespace troupe
