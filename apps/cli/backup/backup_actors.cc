#include "apps/cli/backup/backup_actors.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/backup_wire.h"
#include "durable/actors/schedule_forms.h"
#include "kvstore/keyspace/system_kind.h"
#include "troupe/internal/v1/actor_rows.pb.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/kv/v1/backup.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {
namespace {

// A restore sends a whole file at once, and a shard queues 8 MiB.
constexpr size_t kActorFileBytes = 4 << 20;
// Keeps the manifest within its size limit.
constexpr size_t kMaxActorFiles = 35'000;

// durable/actors/actor_rows.h has the keys.
ActorRestoreStage StageOf(const BackupApi::SystemRow& row) {
  if (row.kind == static_cast<uint32_t>(SystemKind::kActorDue)) return ActorRestoreStage::kDue;
  // A suspension wakes its actor, too.
  if (row.key.starts_with('s')) return ActorRestoreStage::kDue;
  if (row.key.starts_with('h')) return ActorRestoreStage::kHeads;
  return row.key.starts_with('t') ? ActorRestoreStage::kExpiring : ActorRestoreStage::kQueues;
}

// Only topics and pools do. Release 0.3 keeps a whole document of at most 512 KiB in the state.
bool MayGetDataRows(const actor::v1::StoredState& state) {
  if (messaging::v1::TopicInfo topic; state.type() == topic.GetTypeName()) {
    return topic.ParseFromString(state.protobuf()) && topic.has_index();
  }
  internal::v1::StoredPool pool;
  return state.type() == pool.GetTypeName() && pool.ParseFromString(state.protobuf()) &&
         (pool.quota_bytes() > 512 << 10 || pool.last_id() != 0);
}

}  // namespace

bool IsVersion11Row(const BackupApi::SystemRow& row) {
  if (row.kind != static_cast<uint32_t>(SystemKind::kActor)) return false;
  if (row.key.starts_with('d')) return true;
  // durable/actors/journal_rows.h has the value.
  if (row.key.starts_with('e')) return row.value.starts_with('\0');
  if (row.key.starts_with('h')) {
    internal::v1::ActorHead head;
    if (!head.ParseFromString(row.value)) return false;
    if (std::ranges::any_of(head.reminders(), IsNewScheduleForm, &internal::v1::ActorReminder::cron)) return true;
    return head.deleting() || head.journal().purged() < head.journal().deleted() || MayGetDataRows(head.state());
  }
  internal::v1::QueuedMessage message;
  return row.key.starts_with('q') && message.ParseFromString(row.value) && message.has_tag() &&
         !message.call().has_protobuf();
}

absl::Status ActorBackup::Add(const std::vector<BackupApi::SystemRow>& rows) {
  kv::v1::RestoreSystemRowsRequest one;
  for (const BackupApi::SystemRow& row : rows) {
    const ActorRestoreStage stage = StageOf(row);
    if (stage != stage_ || pending_.size() >= kActorFileBytes) {
      if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
      stage_ = stage;
    }
    if (stage == ActorRestoreStage::kHeads) {
      ++actors_.count;
      progress_.Add(1);
    }
    if (row.key.starts_with('q')) ++actors_.queued_messages;
    actors_.has_version_11_rows |= IsVersion11Row(row);
    one.Clear();
    AddSystemRows({&row, 1}, one);
    one.AppendToString(&pending_);
    ++pending_rows_;
  }
  return absl::OkStatus();
}

absl::StatusOr<ShardActors> ActorBackup::Finish() && {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  return std::move(actors_);
}

absl::Status ActorBackup::Flush() {
  if (pending_rows_ == 0) return absl::OkStatus();
  if (++files_ > kMaxActorFiles) {
    return absl::OutOfRangeError(
        "the durable actors and topics exceed the 35,000 files of 4 MiB (about 135 GiB) that a backup can hold; "
        "truncate journals or topics, or save the keys alone with `troupe export --snapshot`");
  }
  absl::StatusOr<BackupFile> written = writer_.WriteSystemRows(pending_, std::exchange(pending_rows_, 0));
  if (!written.ok()) return written.status();
  actors_.files.emplace(stage_, *std::move(written));
  pending_.clear();
  return absl::OkStatus();
}

}  // namespace troupe
