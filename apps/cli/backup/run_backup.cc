// backup: saves the cluster's data, or verifies a backup.
#include <signal.h>
#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_archive.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/backup_directory.h"
#include "apps/cli/backup/backup_gaps.h"
#include "apps/cli/backup/cluster_backup.h"
#include "apps/cli/backup/restore_space.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/local_path.h"
#include "apps/cli/output/progress_line.h"
#include "support/text.h"

namespace troupe {
namespace {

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

ExitCode VerifyBackup(CommandCall call) {
  const std::string& source = call.invocation.arguments[0].text;
  if (absl::Status usable = CheckBackupSource(call, source); !usable.ok()) return UsageError(call, usable.message());
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  ProgressLine progress(call.print.console(), "verified");
  uint64_t damaged = 0;
  for (const BackupFile& bucket : backup->manifest().buckets()) {
    const absl::Status whole = VerifyBucketFile(call, *backup, bucket);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!whole.ok()) {
      FilesFailed(call, whole);
      ++damaged;
    }
    progress.Add(bucket.keys());
  }
  progress.Count("row of actors or keyspaces", "rows of actors and keyspaces");
  auto files = backup->manifest().actors().files();
  files.MergeFrom(backup->manifest().keyspaces().files());
  for (const BackupFile& file : files) {
    if (const auto rows = backup->ReadSystemRows(file); !rows.ok()) {
      FilesFailed(call, rows.status());
      ++damaged;
    }
    progress.Add(file.keys());
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  const auto system_rows = backup->ReadUsers();
  if (!system_rows.ok()) {
    FilesFailed(call, system_rows.status());
    ++damaged;
  }
  if (damaged == 0) return PrintBackupSummary(call.print, "intact:", backup->manifest());
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", false).Number("damaged_files", damaged).ToString());
  }
  return ExitCode::kUnhealthy;
}

// The buckets of the previous backup whose files can be kept if their hashes are unchanged. This reads the files, so it
// comes before the snapshot. Stops early if the command is interrupted.
BucketFiles FindReusableBuckets(CommandCall call, const BackupDirectory& directory) {
  BucketFiles reusable;
  for (const BackupFile& bucket : directory.previous().buckets()) {
    if (call.print.interrupted()) break;
    // TTLs run down, so such buckets are read again, as are those whose file is damaged or missing.
    if (!bucket.has_ends() && directory.HasIntact(bucket)) reusable[bucket.bucket()] = bucket;
  }
  return reusable;
}

ExitCode WriteBackup(CommandCall call, const KvApi::ClusterStatus& cluster, BackupWriter& writer, BucketFiles reusable,
                     Printer& summary) {
  if (call.print.interrupted()) return call.print.Interrupted();
  BackupGaps gaps(call, writer.replaces_backup());
  if (const ExitCode code = gaps.Check(); code != ExitCode::kDone) return code;
  BackupManifest manifest;
  manifest.set_cluster_id(cluster.cluster_id);
  manifest.set_made(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone()));
  ClusterBackup backup(call, writer, std::move(reusable));
  const absl::Status copied = backup.AddTo(manifest);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!copied.ok()) return call.print.Failed(copied, Printer::Effect::kReads, backup.failed_shard());
  if (const ExitCode code = gaps.Check(backup.SkippedKeyspaces()); code != ExitCode::kDone) {
    writer.Discard();
    return code;
  }
  manifest.set_incomplete(!gaps.empty());
  manifest.set_stored_bytes(StoredBytesOfCluster(call.api, call.invocation.settings.timeout).value_or(0));
  if (absl::Status committed = writer.Commit(manifest); !committed.ok()) return FilesFailed(call, committed);
  call.print.console().ClearProgress();
  return PrintBackupSummary(summary, "backed up", manifest, {.point_in_time = true});
}

ExitCode BackUpToDirectory(CommandCall call, const std::string& path) {
  if (absl::Status local = CheckLocalPath(path); !local.ok()) return UsageError(call, local.message());
  const auto cluster = call.api.GetStatus(call.invocation.settings.timeout);
  if (!cluster.ok()) return call.print.Failed(cluster.status(), Printer::Effect::kReads);
  const auto directory = BackupDirectory::OpenToWrite(path, cluster->cluster_id);
  if (!directory.ok()) return FilesFailed(call, directory.status());
  return WriteBackup(call, *cluster, **directory, FindReusableBuckets(call, **directory), call.print);
}

ExitCode BackUpToStandardOutput(CommandCall call) {
  Console& console = call.print.console();
  if (console.out_is_terminal) {
    return UsageError(call, "standard output is a terminal; pipe or redirect the archive, as in: backup - >backup.tar");
  }
  const auto cluster = call.api.GetStatus(call.invocation.settings.timeout);
  if (!cluster.ok()) return call.print.Failed(cluster.status(), Printer::Effect::kReads);
  console.out.flush();
  const IgnoredSigpipe ignored;
  const ArchiveStream out = StandardStream(call, STDOUT_FILENO);
  BackupArchiveWriter writer(out);
  Console errors{.out = console.err, .err = console.err};
  Printer summary(errors, call.invocation.settings, "");
  return WriteBackup(call, *cluster, writer, {}, summary);
}

}  // namespace

static ExitCode RunBackup(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  return arguments[0].text == "-" ? BackUpToStandardOutput(call) : BackUpToDirectory(call, arguments[0].text);
}

// A directory holds one backup, and the earlier one may be the only place where deleted data still exists.
static std::string BackupConsequence(CommandCall call) {
  const std::string& path = call.invocation.arguments[0].text;
  if (path == "-") return "";
  const absl::StatusOr<BackupReader> earlier = BackupDirectory::OpenToRead(path);
  if (!earlier.ok()) return "";
  return absl::StrCat("This permanently replaces the backup in ", Escaped(path), ", which was made at ",
                      Escaped(earlier->manifest().made()), ".");
}

Command DefineBackup() {
  return {.name = "backup",
          .run = RunBackup,
          .consequence = BackupConsequence,
          .usage = "DIR [--allow-incomplete], or: backup verify DIR",
          .arguments = {{.name = "DIR"}},
          .flags = {{"--allow-incomplete", "", "back up during an unfinished restore or import, to a new DIR or -"}},
          .subcommands = {{"verify", VerifyBackup, "check a backup", {{"DIR"}}, {}, /*needs_cluster=*/false}},
          .summary = "back up the cluster's data, or verify a backup",
          .details =
              "A backup holds the keys with their values, versions and TTLs, and the users, durable actors and\n"
              "etcd keyspaces, all from one point in time. It leaves out native leases and the keys that are\n"
              "attached to them, such as locks.\n\n"
              "DIR is a directory on this machine. If it holds an earlier backup, the new one replaces it, and\n"
              "only changed keys and keys with TTLs are copied. An interrupted backup leaves the earlier one\n"
              "intact. With - as DIR, backup writes a tar archive to standard output.\n\n"
              "\"backup verify DIR\" checks the files of a backup, and needs no cluster. With - as DIR, it reads\n"
              "an archive from standard input.\n\n"
              "The command fails after --timeout (default 30s) without progress, but waits up to 10 minutes for\n"
              "a stalled pipe. The exit code is 6 if the backup would be incomplete, or verify finds damage.",
          .examples =
              "backup /srv/backup\n"
              "backup - >backup.tar\n"
              "backup verify /srv/backup"};
}

}  // namespace troupe
