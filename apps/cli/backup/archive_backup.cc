#include "apps/cli/backup/archive_backup.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_archive.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/backup_gaps.h"
#include "apps/cli/backup/backup_spool.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/snapshot_copier.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

// The spool remembers each extent that it spills, so these should not be small.
constexpr size_t kSpoolBytesPerBucket = 16 << 10;
constexpr size_t kMinSpoolBytes = 1 << 20;
// Keeps the manifest within its size limit. kvstore/admin/backup_limit.h has the resulting total.
constexpr int kMaxActorFiles = 35'000;

// Turns a closed pipe into an error that can be reported.
class IgnoredSigpipe {
 public:
  IgnoredSigpipe() = default;
  IgnoredSigpipe(const IgnoredSigpipe&) = delete;
  IgnoredSigpipe& operator=(const IgnoredSigpipe&) = delete;
  ~IgnoredSigpipe() { signal(SIGPIPE, previous_); }

 private:
  const sighandler_t previous_ = signal(SIGPIPE, SIG_IGN);
};

// Its shards may be copied at the same time, and each changes only its own elements of the vectors.
class ArchiveCopy {
 public:
  ArchiveCopy(BackupWriter& writer, ProgressLine& progress) : writer_(writer), progress_(progress) {}

  void Begin(const SnapshotCopier::Views& views) {
    shards_.assign(views.size(), {});
    actors_.assign(views.size(), {});
    progress_.Count("row", "rows");
  }

  absl::Status CopyShard(const ShardView& view) {
    CopiedShard& copied = shards_[view.shard];
    copied.revision = view.held.revision;
    absl::StatusOr<ShardUsers> users = ReadUserRows(view.api, view.shard, view.held, view.patience);
    if (!users.ok()) return users.status();
    copied.users = std::move(users->rows);
    const absl::Status keys = CopyKeys(view);
    return keys.ok() && users->has_actors ? CopyActors(view) : keys;
  }

  absl::Status AddTo(BackupManifest& manifest) {
    std::vector<BackupApi::SystemRow> users;
    for (uint32_t id = 0; id < shards_.size(); ++id) {
      const CopiedShard& copied = shards_[id];
      BackupManifest::Shard& shard = *manifest.add_shards();
      shard.set_id(id);
      shard.set_revision(copied.revision);
      manifest.mutable_buckets()->Add(copied.buckets.begin(), copied.buckets.end());
      manifest.set_leased_keys(manifest.leased_keys() + copied.leased_keys);
      users.insert(users.end(), copied.users.begin(), copied.users.end());
    }
    AddActorFiles(actors_, manifest);
    if (manifest.actors().files_size() + manifest.keyspaces().files_size() > kMaxActorFiles) {
      return absl::OutOfRangeError(
          "the durable actors, topics and keyspaces exceed the 35,000 files of 4 MiB (about 135 GiB) that an archive "
          "can hold; back up to a repository instead");
    }
    return WriteUsers(users, writer_, manifest);
  }

  // Those whose restore or import was unfinished.
  std::vector<std::string> SkippedKeyspaces() const {
    std::vector<std::string> names;
    for (const CopiedShard& shard : shards_)
      names.insert(names.end(), shard.loading_keyspaces.begin(), shard.loading_keyspaces.end());
    return names;
  }

 private:
  struct CopiedShard {
    uint64_t revision = 0;
    std::vector<BackupFile> buckets;
    uint64_t leased_keys = 0;
    std::vector<BackupApi::SystemRow> users;
    std::vector<std::string> loading_keyspaces;
  };

  absl::Status CopyKeys(const ShardView& view) {
    const size_t buckets = view.held.last_bucket - view.held.first_bucket + 1;
    BackupSpool spool(writer_, std::max(kMinSpoolBytes, buckets * kSpoolBytesPerBucket));
    const absl::StatusOr<uint64_t> leased_keys = view.ReadKeys([&](const std::vector<BackupApi::Key>& keys) {
      progress_.Add(keys.size());
      return spool.Add(keys);
    });
    if (!leased_keys.ok()) return leased_keys.status();
    shards_[view.shard].leased_keys = *leased_keys;
    while (!spool.empty()) {
      if (view.patience.stopped()) return absl::CancelledError("interrupted");
      absl::StatusOr<BackupFile> written = spool.WriteNext();
      if (!written.ok()) return written.status();
      shards_[view.shard].buckets.push_back(*std::move(written));
    }
    return absl::OkStatus();
  }

  absl::Status CopyActors(const ShardView& view) {
    ActorBackup backup(writer_);
    const absl::StatusOr<bool> more = view.ReadRows({"", SystemKind::kActor}, {"", SystemKind::kEtcd},
                                                    [&](const std::vector<BackupApi::SystemRow>& rows) {
                                                      progress_.Add(rows.size());
                                                      return backup.Add(rows);
                                                    });
    absl::Status read = more.value_or(false) ? CopyKeyspaces(view, backup) : more.status();
    if (!read.ok()) return read;
    absl::StatusOr<ShardActors> actors = std::move(backup).Finish();
    if (actors.ok()) std::swap(actors_[view.shard], *actors);
    return actors.status();
  }

  // Leaves out closed keyspaces, whose rows are incomplete. kvstore/etcd/model/rows.h has the keys.
  absl::Status CopyKeyspaces(const ShardView& view, ActorBackup& backup) {
    constexpr SystemKind kKind = SystemKind::kEtcd;
    std::set<std::string, std::less<>> open;
    const auto take_heads = [&](const std::vector<BackupApi::SystemRow>& rows) {
      for (const BackupApi::SystemRow& row : rows) {
        const KeyspaceState state = StateOfKeyspace(row.value);
        if (state == KeyspaceState::kDamaged) return absl::DataLossError("a keyspace is damaged; run `troupe verify`");
        if (state == KeyspaceState::kOpen) open.emplace(TagOf(row.key));
        if (state == KeyspaceState::kLoading) shards_[view.shard].loading_keyspaces.emplace_back(TagOf(row.key));
      }
      return absl::OkStatus();
    };
    const auto take_rows = [&](std::vector<BackupApi::SystemRow> rows) {
      std::erase_if(rows, [&](const BackupApi::SystemRow& row) { return !open.contains(TagOf(row.key)); });
      progress_.Add(rows.size());
      return backup.Add(rows);
    };
    absl::StatusOr<bool> more = view.ReadRows({"h", kKind}, {"i", kKind}, take_heads);
    if (more.ok()) more = view.ReadRows({"", kKind}, {"\xff", kKind}, take_rows);
    if (!more.value_or(false)) return more.status();
    return absl::FailedPreconditionError("the cluster has data that this release cannot back up; use a newer troupe");
  }

  BackupWriter& writer_;
  ProgressLine& progress_;
  std::vector<CopiedShard> shards_;
  std::vector<ShardActors> actors_;
};

}  // namespace

ExitCode BackUpToStandardOutput(CommandCall call) {
  Console& console = call.print.console();
  if (console.out_is_terminal) {
    return UsageError(call, "standard output is a terminal; pipe or redirect the archive, as in: backup - >backup.tar");
  }
  console.out.flush();
  const IgnoredSigpipe ignored;
  const ArchiveStream out = StandardStream(call, STDOUT_FILENO);
  BackupArchiveWriter writer(out);
  BackupGaps gaps(call, /*follows_backup=*/false);
  if (const ExitCode code = gaps.Check(); code != ExitCode::kDone) return code;

  BackupManifest manifest;
  manifest.set_made(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone()));
  ProgressLine progress(console, "backed up");
  SnapshotCopier copier(call, progress);
  ArchiveCopy copy(writer, progress);
  absl::Status copied = copier.Run([&](const SnapshotCopier::Views& views) { copy.Begin(views); },
                                   [&](const ShardView& view) { return copy.CopyShard(view); });
  if (copied.ok()) copied = DescribeCluster(call, progress, manifest);
  if (copied.ok()) copied = copy.AddTo(manifest);
  if (!copied.ok() || call.print.interrupted()) return copier.Failed(copied);
  if (const ExitCode code = gaps.Check(copy.SkippedKeyspaces()); code != ExitCode::kDone) return code;
  manifest.set_incomplete(!gaps.empty());
  if (absl::Status committed = writer.Commit(manifest); !committed.ok()) return FilesFailed(call, committed);

  console.ClearProgress();
  Console errors{.out = console.err, .err = console.err};
  Printer summary(errors, call.invocation.settings, "");
  return PrintBackupSummary(summary, "backed up", manifest, {.point_in_time = true});
}

}  // namespace troupe
