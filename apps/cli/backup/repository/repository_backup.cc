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
#include "kvstore/keyspace/content_hash.h"
#include "support/text.h"

namespace troupe {
namespace {

// A backup with a longer interval does not wait so long after an error.
constexpr absl::Duration kMaxBackupRetryPause = absl::Minutes(1);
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
                                   absl::Duration keep)
    : call_(call),
      interval_(interval),
      keep_(keep),
      repository_(DestinationOf(call, destination)),
      repository_id_(ChecksumOf(repository_.destination().CanonicalName()) | 1) {}

ExitCode RepositoryBackup::Run() { return continuous() ? RunContinuously() : AddPoint(); }

ExitCode RepositoryBackup::RunContinuously() {
  Console& console = call_.print.console();
  const SignalTrap trap(console, kBackupStopGrace);
  const std::stop_callback on_signal(trap.stop(), [&console] { console.interrupted = true; });
  while (!console.interrupted) {
    absl::Time next = absl::Now() + interval_;
    if (const ExitCode code = AddPoint(); code != ExitCode::kDone) {
      if (hopeless_) return code;
      chain_.reset();
      // A snapshot that fails holds up writes for a moment, so the next one does not follow at once.
      next = absl::Now() + std::min(interval_, kMaxBackupRetryPause);
    }
    console.ClearProgress();
    console.out.flush();
    while (absl::Now() < next && !console.interrupted)
      absl::SleepFor(std::min(next - absl::Now(), absl::Milliseconds(100)));
  }
  lock_.reset();
  return ExitCode::kDone;
}

ExitCode RepositoryBackup::AddPoint() {
  if (!chain_.has_value() || !lock_->held()) {
    if (const ExitCode code = OpenRepository(); code != ExitCode::kDone) return code;
  }
  if (!chain_->damage().ok()) {
    call_.print.Note(
        absl::StrCat("warning: ", Escaped(std::string(chain_->damage().message())), ", so this point copies all data"));
  }
  BackupGaps gaps(call_, /*follows_backup=*/!chain_->empty());
  ExitCode code = gaps.Check();
  if (code == ExitCode::kDone) code = StartTracking();
  if (code == ExitCode::kDone) code = StorePoint(gaps);
  if (code == ExitCode::kDone && absl::Now() >= next_maintenance_) Maintain();
  return code;
}

ExitCode RepositoryBackup::OpenRepository() {
  const auto cluster = call_.api.GetStatus(call_.invocation.settings.timeout);
  if (!cluster.ok()) return call_.print.Failed(cluster.status(), Printer::Effect::kReads);
  cluster_id_ = cluster->cluster_id;
  // A destination that is not ours is left as it is, without even a lock.
  if (const absl::Status ours = ReadRepository(); !ours.ok()) {
    // A backup that has never reached its destination must become late too.
    if (continuous() && !absl::IsFailedPrecondition(ours) && !absl::IsCancelled(ours)) StartTracking();
    return RepositoryFailed(ours);
  }
  if (const absl::Status locked = Lock(); !locked.ok()) {
    if (call_.print.interrupted() || absl::IsAborted(locked) || absl::IsInternal(locked))
      return RepositoryFailed(locked);
    return call_.print.Failed(locked, Printer::Effect::kReads);
  }
  // The previous holder of the lock may have added points meanwhile.
  absl::Status status = ReadRepository();
  if (status.ok()) status = chain_->Load();
  if (status.ok() && lock_->held()) status = chain_->DeleteUnfinished();
  next_maintenance_ = absl::InfinitePast();
  return status.ok() ? ExitCode::kDone : RepositoryFailed(status);
}

absl::Status RepositoryBackup::ReadRepository() {
  chain_.emplace(repository_, keep_);
  const absl::Status listed = repository_.List();
  return listed.ok() ? chain_->CheckOwner(cluster_id_) : listed;
}

absl::Status RepositoryBackup::Lock() {
  // Even a lock that is still held is taken anew, because its directory may have been replaced.
  lock_.reset();
  lock_.emplace(call_);
  bool announced = false;
  return Patience(call_, progress_).Try([&] {
    absl::Status locked = lock_->TryAcquire(repository_.destination(), repository_id_);
    if (absl::IsAborted(locked) && !std::exchange(announced, true))
      call_.print.Note("waiting: " + Escaped(std::string(locked.message())));
    // A cluster with full disks needs its backup most. Points are right even if two backups store them.
    return absl::IsResourceExhausted(locked) ? absl::OkStatus() : locked;
  });
}

ExitCode RepositoryBackup::StartTracking() {
  const absl::Status started =
      call_.api.backup().TrackBackup({repository_id_, interval_}, call_.invocation.settings.timeout);
  // After any other error, as below cluster version 16, the shards that note no changes are copied in full.
  if (!absl::IsAlreadyExists(started)) return ExitCode::kDone;
  return call_.print.Error(
      "the cluster has a continuous backup to another repository; stop that one and run `troupe backup forget`, or "
      "copy "
      "its repository if you need two",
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
    writer.emplace(repository_.destination(), PlanPoint(views, chain_->previous(), chain_->NextTime(taken), keep_),
                   chain_->previous(), progress_);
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
  // Another backup may have deleted the point's files, as those of an interrupted one.
  if (code == ExitCode::kDone && lock_->holds_lease() && !lock_->held())
    code = call_.print.Error("the repository's lock was lost; run the backup again", ExitCode::kUnavailable);
  if (code != ExitCode::kDone) {
    if (writer.has_value()) writer->Discard();
    return code;
  }

  point.set_incomplete(!gaps.empty());
  // After an error the manifest may be there all the same, so the files stay.
  if (const absl::Status committed = chain_->Commit(point); !committed.ok()) return copier.Failed(committed);
  // If this fails, the shards keep their notes for longer, and the status lags by a point.
  call_.api.backup()
      .TrackBackup({repository_id_, interval_, std::move(views), std::max(absl::Now() - taken, absl::ZeroDuration())},
                   call_.invocation.settings.timeout)
      .IgnoreError();
  Report(point, writer->contents());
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
  absl::Status status = continuous() ? chain_->Recheck() : absl::OkStatus();
  // If the newest point is not whole, the expired ones may be all that is left.
  if (status.ok() && chain_->damage().ok()) status = chain_->DeleteExpired();
  if (!status.ok() && !call_.print.interrupted())
    call_.print.Note("warning: expired restore points were not deleted: " + Escaped(std::string(status.message())));
  next_maintenance_ = began + (absl::Now() - began) / kMaintenanceShare;
}

ExitCode RepositoryBackup::RepositoryFailed(const absl::Status& error) {
  hopeless_ = absl::IsFailedPrecondition(error);
  return call_.print.interrupted() ? call_.print.Interrupted() : FilesFailed(call_, error);
}

}  // namespace troupe
