#include "apps/cli/backup/repository/repository_backup.h"

#include <algorithm>
#include <stop_token>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/snapshot_copier.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/commands/signal_trap.h"
#include "support/text.h"

namespace troupe {
namespace {

// A backup with a longer interval does not wait so long after an error.
constexpr absl::Duration kMaxBackupRetryPause = absl::Minutes(1);
constexpr absl::Duration kMaxPauseBetweenCopies = absl::Hours(1);
constexpr absl::Duration kBackupStopGrace = absl::Seconds(20);
// Listing a repository of many points is slow, so that and the retention get only this share of the time.
constexpr double kMaintenanceShare = 0.02;

// A manifest with the totals of a point that has copied all shards, for its summary.
BackupManifest TotalsOfPoint(const RestorePoint& point, const PointContents& contents) {
  BackupManifest totals = ManifestOfPoint(point);
  BackupFile& keys = *totals.add_buckets();
  keys.set_keys(contents.keys);
  keys.set_bytes(contents.key_bytes);
  if (contents.user_rows != 0) totals.mutable_system_rows()->set_keys(contents.user_rows);
  if (contents.actor_bytes != 0) {
    totals.mutable_actors()->add_files()->set_bytes(contents.actor_bytes);
    totals.mutable_actors()->set_count(contents.actors.actors);
    totals.mutable_actors()->set_queued_messages(contents.actors.queued_messages);
  }
  totals.mutable_keyspaces()->add_files()->set_bytes(contents.keyspace_bytes);
  totals.mutable_keyspaces()->set_count(contents.actors.open_keyspaces);
  return totals;
}

}  // namespace

RepositoryBackup::RepositoryBackup(CommandCall call, const std::string& destination, absl::Duration interval,
                                   std::optional<absl::Duration> keep)
    : call_(call),
      interval_(interval),
      uses_rclone_(destination.starts_with(kRclonePrefix)),
      repository_(DestinationOf(call, destination)),
      chain_(repository_, keep) {}

ExitCode RepositoryBackup::Run() {
  if (continuous()) return RunContinuously();
  const ExitCode code = CheckCluster();
  return code == ExitCode::kDone ? AddPoint() : code;
}

ExitCode RepositoryBackup::RunContinuously() {
  Console& console = call_.print.console();
  const SignalTrap trap(console, kBackupStopGrace);
  const std::stop_callback on_signal(trap.stop(), [&console] { console.interrupted = true; });
  for (bool goes_on = false; !console.interrupted;) {
    const absl::Time began = absl::Now();
    ExitCode code = goes_on ? ExitCode::kDone : CheckCluster();
    if (code == ExitCode::kDone) code = AddPoint();
    if (hopeless_) return code;
    goes_on = code == ExitCode::kDone;
    // A snapshot that fails holds up writes for a moment, so the next one does not follow at once.
    const absl::Time next = goes_on ? began + pause_ : absl::Now() + std::min(interval_, kMaxBackupRetryPause);
    console.ClearProgress();
    console.out.flush();
    while (absl::Now() < next && !console.interrupted)
      absl::SleepFor(std::min(next - absl::Now(), absl::Milliseconds(100)));
  }
  lock_.reset();
  return ExitCode::kDone;
}

ExitCode RepositoryBackup::CheckCluster() {
  const auto cluster = call_.api.GetStatus(call_.invocation.settings.timeout);
  if (!cluster.ok()) return call_.print.Failed(cluster.status(), Printer::Effect::kReads);
  if (std::exchange(cluster_id_, cluster->cluster_id) != cluster->cluster_id) open_ = false;
  return ExitCode::kDone;
}

ExitCode RepositoryBackup::AddPoint() {
  if (!open_ || !lock_->held()) {
    if (const ExitCode code = OpenRepository(); code != ExitCode::kDone) return code;
  }
  if (!chain_.damage().ok()) {
    call_.print.Note(
        absl::StrCat("warning: ", Escaped(std::string(chain_.damage().message())), ", so this point copies all data"));
  }
  BackupGaps gaps(call_, /*follows_backup=*/!chain_.empty());
  ExitCode code = gaps.Check();
  if (code == ExitCode::kDone) code = StartTracking();
  if (code == ExitCode::kDone) code = StorePoint(gaps);
  if (!open_ && !call_.print.interrupted() && chain_.MakeRoom(absl::Now())) {
    call_.print.Note("deleted the restore points that are older than the new --keep; trying again");
    code = StorePoint(gaps);
  }
  if (!open_ && !call_.print.interrupted())
    call_.print.Note("  if the repository is full, enlarge it or lower --keep; the newest seven points always stay");
  if (code == ExitCode::kDone && absl::Now() >= next_maintenance_) Maintain();
  return code;
}

ExitCode RepositoryBackup::OpenRepository() {
  open_ = false;
  // A destination that is not ours is left as it is, without even a lock.
  absl::Status status = chain_.CheckOwner(cluster_id_);
  if (status.ok()) {
    status = Lock();
    const bool is_of_cluster = !status.ok() && !absl::IsAborted(status) && !absl::IsInternal(status);
    if (is_of_cluster && !call_.print.interrupted()) return call_.print.Failed(status, Printer::Effect::kReads);
  }
  // The previous holder of the lock may have added points meanwhile.
  if (status.ok()) status = chain_.CheckOwner(cluster_id_);
  if (status.ok()) status = chain_.Load();
  if (status.ok()) status = chain_.DeleteUnfinished(absl::Now());
  // A backup that has never reached its destination must become late too.
  if (continuous() && (absl::IsInternal(status) || absl::IsDataLoss(status))) {
    call_.api.backup().TrackBackup({tracked_id(), interval_}, call_.invocation.settings.timeout).IgnoreError();
  }
  open_ = status.ok();
  next_maintenance_ = absl::InfinitePast();
  return status.ok() ? ExitCode::kDone : RepositoryFailed(status);
}

absl::Status RepositoryBackup::Lock() {
  // Even a lock that is still held is taken anew, because its directory may have been replaced.
  lock_.reset();
  lock_.emplace(call_);
  bool announced = false;
  return Patience(call_, progress_).Try([&] {
    absl::Status locked = lock_->TryAcquire(repository_.destination(), chain_.repository_id());
    if (absl::IsAborted(locked) && !std::exchange(announced, true))
      call_.print.Note("waiting: " + Escaped(std::string(locked.message())));
    // A cluster with full disks needs its backup most. Points are right even if two backups store them.
    return absl::IsResourceExhausted(locked) ? absl::OkStatus() : locked;
  });
}

ExitCode RepositoryBackup::StartTracking() {
  tracking_ = call_.api.backup().TrackBackup({tracked_id(), interval_}, call_.invocation.settings.timeout);
  // After any other error, as below cluster version 16, the shards that note no changes are copied in full.
  if (!absl::IsAlreadyExists(tracking_)) return ExitCode::kDone;
  return call_.print.Error(
      "the cluster has a continuous backup to another repository; stop that one and run `troupe backup forget`, "
      "or copy its repository if you need two",
      ExitCode::kRefused);
}

ExitCode RepositoryBackup::StorePoint(BackupGaps& gaps) {
  SnapshotCopier copier(call_, progress_, continuous());
  std::optional<PointWriter> writer;
  std::vector<BackupApi::HeldShard> views;
  absl::Time taken;
  const auto begin = [&](const std::vector<BackupApi::HeldShard>& snapshot) {
    taken = absl::Now();
    views = snapshot;
    if (writer.has_value()) writer->Discard();
    writer.emplace(repository_.destination(),
                   PlanPoint(views, chain_.previous(), chain_.NextTime(taken), chain_.keep()), chain_.previous(),
                   progress_);
    progress_.Count("row", "rows");
  };
  absl::Status status = copier.Run(begin, [&](const ShardView& view) { return writer->WriteShard(view); });
  if (status.ok()) status = writer->Finish();
  RestorePoint point = writer.has_value() ? writer->point() : RestorePoint();
  if (status.ok()) status = Describe(point);
  ExitCode code = status.ok() ? gaps.Check(writer->contents().loading_keyspaces) : copier.Failed(status);
  // A client follows its cluster to the one that was restored from it.
  if (code == ExitCode::kDone && point.cluster_id() != cluster_id_)
    code = call_.print.Error("another cluster has answered meanwhile", ExitCode::kRefused);
  if (code != ExitCode::kDone) {
    if (absl::IsInternal(status)) open_ = false;
    if (writer.has_value()) writer->Discard();
    return code;
  }

  point.set_incomplete(!gaps.empty());
  // After an error the manifest may be there all the same, so the files stay.
  if (const absl::Status committed = chain_.Commit(point, absl::Now()); !committed.ok()) {
    open_ = false;
    return copier.Failed(committed);
  }
  // If this fails, the shards keep their notes for longer, and the status lags by a point.
  call_.api.backup()
      .TrackBackup({tracked_id(), interval_, std::move(views), std::max(absl::Now() - taken, absl::ZeroDuration())},
                   call_.invocation.settings.timeout)
      .IgnoreError();
  Report(point, writer->contents());
  if (continuous()) SpaceOutCopies(writer->contents().shards_without_notes);
  return ExitCode::kDone;
}

absl::Status RepositoryBackup::Describe(RestorePoint& point) {
  BackupManifest described;
  if (absl::Status read = DescribeCluster(call_, progress_, described); !read.ok()) return read;
  point.set_cluster_id(described.cluster_id());
  point.set_backup_format(described.format());
  point.set_tls_required(described.tls_required());
  point.set_stored_bytes(described.stored_bytes());
  // The lock of this backup is no key that the user would miss.
  if (lock_->holds_lease() && point.leased_keys() > 0) point.set_leased_keys(point.leased_keys() - 1);
  return absl::OkStatus();
}

void RepositoryBackup::Report(const RestorePoint& point, const PointContents& contents) {
  call_.print.console().ClearProgress();
  const std::string time = PointTimeText(point.time());
  if (BaseOf(point) == point.time()) {
    PrintBackupSummary(call_.print, "backed up", TotalsOfPoint(point, contents),
                       {.point_in_time = true, .shows_time = true});
    return;
  }
  uint64_t bytes = 0;
  for (const RestorePoint::File& file : point.files()) bytes += file.bytes();
  if (call_.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true).Number("changed_rows", contents.changed_rows).Number("copied_shards", contents.copied_shards);
    call_.print.Line(json.Number("stored_bytes", bytes).Bool("point_in_time", true).Text("time", time).ToString());
    return;
  }
  const std::string copied =
      contents.copied_shards == 0 ? "" : " and all of " + Counted(contents.copied_shards, "shard", "shards");
  call_.print.Ok(absl::StrCat("backed up ", Counted(contents.changed_rows, "changed row", "changed rows"), copied, ", ",
                              SizeText(bytes), "; one point in time: ", time));
}

// The point is stored, so an error here is only a warning.
void RepositoryBackup::Maintain() {
  const absl::Time began = absl::Now();
  absl::Status status = continuous() ? chain_.Recheck() : absl::OkStatus();
  // If the newest point is not whole, the expired ones may be all that is left.
  if (status.ok() && chain_.damage().ok()) status = chain_.DeleteExpired();
  if (!status.ok() && !call_.print.interrupted())
    call_.print.Note("warning: expired restore points were not deleted: " + Escaped(std::string(status.message())));
  next_maintenance_ = began + (absl::Now() - began) / kMaintenanceShare;
}

void RepositoryBackup::SpaceOutCopies(uint32_t shards_without_notes) {
  pause_ = shards_without_notes == 0 ? interval_ : std::max(interval_, std::min(2 * pause_, kMaxPauseBetweenCopies));
  if (shards_without_notes == 0) return;
  call_.print.Note(absl::StrCat(
      "warning: copied ", Counted(shards_without_notes, "shard", "shards"), " in full, for lack of change notes: ",
      tracking_.ok() ? "they had grown too large, a disk needed their space, or `backup forget` has run"
                     : Escaped(std::string(tracking_.message())),
      "; the next point follows in ", DurationText(pause_)));
}

ExitCode RepositoryBackup::RepositoryFailed(const absl::Status& error) {
  hopeless_ = absl::IsFailedPrecondition(error);
  return call_.print.interrupted() ? call_.print.Interrupted() : FilesFailed(call_, error);
}

}  // namespace troupe
