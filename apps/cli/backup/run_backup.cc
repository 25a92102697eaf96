// backup: saves the cluster's data, and lists and verifies what was saved.
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/archive_backup.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/backup_source.h"
#include "apps/cli/backup/repository/point_catalog.h"
#include "apps/cli/backup/repository/repository_backup.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

// The errors of a backup's files.
std::vector<absl::Status> CheckBackupFiles(CommandCall call, const BackupReader& backup) {
  ProgressLine progress(call.print.console(), "verified");
  std::vector<absl::Status> damage;
  const auto check = [&](const BackupFile& file, absl::Status whole) {
    if (!whole.ok()) damage.push_back(std::move(whole));
    progress.Add(file.keys());
  };
  for (const BackupFile& bucket : backup.manifest().buckets()) {
    if (!call.print.interrupted()) check(bucket, VerifyBucketFile(call, backup, bucket));
  }
  progress.Count("row of actors or keyspaces", "rows of actors and keyspaces");
  for (const auto* files : {&backup.manifest().actors().files(), &backup.manifest().keyspaces().files()}) {
    for (const BackupFile& file : *files) {
      if (!call.print.interrupted()) check(file, backup.ReadSystemRows(file).status());
    }
  }
  check(backup.manifest().system_rows(), backup.ReadUsers().status());
  return damage;
}

ExitCode ReportDamage(CommandCall call, const std::vector<absl::Status>& files, JsonObject json = {}) {
  for (const absl::Status& damage : files) FilesFailed(call, damage);
  if (call.print.format() == Format::kJson)
    call.print.Line(json.Bool("ok", false).Number("damaged_files", files.size()).ToString());
  return ExitCode::kUnhealthy;
}

// Checks the files of all points up to --at.
ExitCode VerifyPoints(CommandCall call, const std::string& source) {
  Repository repository(DestinationOf(call, source));
  const absl::StatusOr<PointCatalog> catalog = ReadCatalog(repository);
  if (!catalog.ok()) return FilesFailed(call, catalog.status());
  ProgressLine progress(call.print.console(), "verified");
  const absl::StatusOr<PointCatalog::Damage> damage = catalog->Check(ChosenTime(call.invocation).value(), progress);
  if (!damage.ok()) return FilesFailed(call, damage.status());
  if (damage->files.empty()) return ExitCode::kDone;
  JsonObject json;
  if (damage->newest_whole.has_value()) json.Text("newest_whole_point", PointTimeText(*damage->newest_whole));
  const ExitCode code = ReportDamage(call, damage->files, json);
  call.print.Note(damage->newest_whole == catalog->entries().back().time
                      ? "the newest restore point is whole; the damage is reported until the older ones expire"
                      : NewestWholePointText(*damage) +
                            "\n  delete a damaged file and restart the backup; new points then no longer depend on it");
  return code;
}

ExitCode VerifyBackup(CommandCall call) {
  const std::string& source = call.invocation.arguments[0].text;
  if (absl::Status usable = CheckBackupSource(call, source); !usable.ok()) return UsageError(call, usable.message());
  if (const ExitCode code = source == "-" ? ExitCode::kDone : VerifyPoints(call, source); code != ExitCode::kDone)
    return code;
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  const std::vector<absl::Status> damage = CheckBackupFiles(call, *backup);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!damage.empty()) return ReportDamage(call, damage);
  return PrintBackupSummary(call.print, "intact:", backup->manifest(),
                            {.point_in_time = source != "-", .shows_time = source != "-"});
}

ExitCode ListRestorePoints(CommandCall call) {
  const std::string& source = call.invocation.arguments[0].text;
  if (absl::Status usable = CheckDestinationName(source); !usable.ok()) return UsageError(call, usable.message());
  Repository repository(DestinationOf(call, source));
  const absl::StatusOr<PointCatalog> catalog = ReadCatalog(repository);
  if (!catalog.ok()) return FilesFailed(call, catalog.status());
  Table table({{"TIME"}, {"STORED", /*right=*/true}});
  for (const PointCatalog::Entry& point : catalog->entries()) {
    const std::string time = PointTimeText(point.time);
    if (call.print.format() == Format::kJson) {
      call.print.Line(JsonObject().Text("time", time).Number("stored_bytes", point.bytes).ToString());
    } else if (call.print.format() == Format::kTable) {
      table.Add({time, SizeText(point.bytes)});
    } else {
      call.print.Line(absl::StrCat(time, "\t", point.bytes));
    }
  }
  table.Print(call.print);
  return ExitCode::kDone;
}

ExitCode ForgetBackup(CommandCall call) {
  const absl::Status forgotten = call.api.backup().ForgetBackup(call.invocation.settings.timeout);
  if (!forgotten.ok()) return call.print.Failed(forgotten, Printer::Effect::kWrites);
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", true).ToString());
  } else {
    call.print.Ok("the cluster expects no more restore points; the stored ones stay");
  }
  return ExitCode::kDone;
}

absl::StatusOr<std::optional<absl::Duration>> BackupDurationOf(const Invocation& invocation, const char* flag,
                                                               int max_days) {
  if (!invocation.Has(flag)) return std::nullopt;
  const std::string text = invocation.ValuesOf(flag).back();
  const std::optional<absl::Duration> duration = ParseDurationWithDays(text);
  if (duration.has_value() && *duration >= absl::Seconds(1) && *duration <= max_days * absl::Hours(24)) return duration;
  return absl::InvalidArgumentError(absl::StrCat(flag, ": ", Quoted(text, kMaxShownValueBytes),
                                                 " must be a duration from 1s to ", max_days,
                                                 "d, such as 10s, 12h or 7d"));
}

}  // namespace

static ExitCode RunBackup(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const std::string& destination = invocation.arguments[0].text;
  if (invocation.Has("--at")) return UsageError(call, "--at chooses a point for backup verify, restore and export");
  if (destination == "-") {
    if (invocation.Has("--every") || invocation.Has("--keep"))
      return UsageError(call, "--every and --keep need a repository, because an archive holds one point");
    return BackUpToStandardOutput(call);
  }
  if (invocation.Has("--every") && invocation.Has("--allow-incomplete"))
    return UsageError(call, "--every and --allow-incomplete exclude each other");
  const auto every = BackupDurationOf(invocation, "--every", 365);
  const auto keep = BackupDurationOf(invocation, "--keep", 36'500);
  for (const absl::Status& valid : {CheckDestinationName(destination), every.status(), keep.status()}) {
    if (!valid.ok()) return UsageError(call, valid.message());
  }
  return RepositoryBackup(call, destination, every->value_or(absl::ZeroDuration()), *keep).Run();
}

Command DefineBackup() {
  return {
      .name = "backup",
      .run = RunBackup,
      .usage = "REPO [--FLAG...], or: backup list|verify REPO, or: backup forget",
      .arguments = {{.name = "REPO"}},
      .flags = {{"--every", "10s", "add a restore point at this interval, until the command is stopped"},
                {"--keep", "7d", "delete older points, but never the newest seven (default: as before, or 7d)"},
                {"--allow-incomplete", "", "back up during an unfinished restore or import, to a new REPO or -"},
                kAtFlag},
      .subcommands = {{"list", ListRestorePoints, "list the restore points", {{"REPO"}}, {}, /*needs_cluster=*/false},
                      {"verify",
                       VerifyBackup,
                       "check the files of all restore points",
                       {{"REPO"}},
                       {"--at"},
                       /*needs_cluster=*/false},
                      {"forget", ForgetBackup, "tell the cluster that its backup has ended for good"}},
      .summary = "add restore points to a repository, or list or verify them",
      .details =
          "A restore point holds the keys with their values, versions and TTLs, and the users, durable actors\n"
          "and etcd keyspaces, all from one point in time. It leaves out native leases and the keys that are\n"
          "attached to them, such as locks. The first point copies all data, and later ones what has changed.\n\n"
          "REPO is a directory on this machine, or rclone:REMOTE:PATH for S3 and anything else that rclone\n"
          "reaches. With - as REPO, backup writes one tar archive to standard output, and backup verify reads\n"
          "one from standard input. list and verify need no cluster.\n\n"
          "With --every, backup retries after errors, and status warns once its points stop coming. Run\n"
          "\"backup forget\" to end that warning, and the tracking of changes in the nodes.\n\n"
          "Without --every, the command fails after --timeout (default 30s) without progress, but waits up to\n"
          "10 minutes for a stalled pipe. The exit code is 6 if the backup would be incomplete, or verify\n"
          "finds damage.",
      .examples =
          "backup rclone:s3:acme/troupe --every=10s --keep=7d\n"
          "backup /srv/backup\n"
          "backup list /srv/backup\n"
          "backup verify /srv/backup\n"
          "backup forget\n"
          "backup - >backup.tar"};
}

}  // namespace troupe
