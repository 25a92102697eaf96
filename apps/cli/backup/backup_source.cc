#include "apps/cli/backup/backup_source.h"

#include <unistd.h>

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "apps/cli/backup/backup_archive.h"
#include "apps/cli/backup/backup_command.h"
#include "support/text.h"

namespace troupe {
namespace {

absl::StatusOr<BackupReader> OpenRestorePoint(CommandCall call, const std::string& source,
                                              const PointRowFilter& filter) {
  Repository repository(DestinationOf(call, source));
  const absl::StatusOr<PointCatalog> catalog = ReadCatalog(repository);
  if (!catalog.ok()) return catalog.status();
  const absl::StatusOr<PointCatalog::Entry> chosen = catalog->Find(ChosenTime(call.invocation).value());
  if (!chosen.ok()) return chosen.status();

  ProgressLine progress(call.print.console(), "read");
  const auto merge = [&]() -> absl::StatusOr<BackupReader> {
    const absl::StatusOr<NamedPoint> point = repository.ReadPoint(chosen->name);
    return point.ok() ? MergePoint(repository, *point, filter, progress) : point.status();
  };
  absl::StatusOr<BackupReader> backup = chosen->is_plain() ? repository.OpenPlainBackup() : merge();
  // Clients have seen the versions of the newest point, also if an older one is restored.
  if (backup.ok()) backup->RaiseRevisions(catalog->highest_revision());
  if (chosen->is_plain() || !absl::IsDataLoss(backup.status())) return backup;
  const absl::StatusOr<PointCatalog::Damage> damage = catalog->Check(chosen->time, progress);
  if (!damage.ok()) return backup;
  return absl::DataLossError(absl::StrCat(backup.status().message(), "; ", NewestWholePointText(*damage)));
}

}  // namespace

absl::StatusOr<PointTime> ChosenTime(const Invocation& invocation) {
  if (!invocation.Has(kAtFlag.name)) return INT64_MAX;
  const std::string text = invocation.ValuesOf(kAtFlag.name).back();
  if (absl::Time time; absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) return absl::ToUnixMillis(time);
  return absl::InvalidArgumentError(
      absl::StrCat("--at: ", Quoted(text, kMaxShownValueBytes),
                   " must be a time with its zone, such as 2027-03-01T14:05:00Z or 2027-03-01T15:05:00+01:00"));
}

absl::Status CheckBackupSource(CommandCall call, const std::string& source) {
  if (const absl::StatusOr<PointTime> time = ChosenTime(call.invocation); !time.ok()) return time.status();
  if (source != "-") return CheckDestinationName(source);
  if (call.invocation.Has(kAtFlag.name))
    return absl::InvalidArgumentError("--at needs a repository, because an archive holds one point");
  if (call.print.console().values == nullptr) return absl::InvalidArgumentError("standard input cannot be read here");
  if (isatty(STDIN_FILENO) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError("standard input is a terminal; pipe or redirect an archive into the command");
}

absl::StatusOr<BackupReader> OpenBackup(CommandCall call, const std::string& source, const PointRowFilter& filter) {
  const bool piped = source == "-";
  if (piped) call.print.console().values = nullptr;
  absl::StatusOr<BackupReader> backup =
      piped ? ReadBackupArchive(StandardStream(call, STDIN_FILENO)) : OpenRestorePoint(call, source, filter);
  if (!backup.ok()) return backup;
  if (call.invocation.Has(kAtFlag.name))
    call.print.Note("using the restore point of " + Harmless(backup->manifest().made()));
  if (backup->manifest().incomplete()) {
    call.print.Note("warning: this backup is incomplete: it was made during an unfinished restore or import");
  }
  return backup;
}

absl::StatusOr<PointCatalog> ReadCatalog(Repository& repository) {
  if (absl::Status listed = repository.List(); !listed.ok()) return listed;
  return PointCatalog::Read(repository);
}

std::string NewestWholePointText(const PointCatalog::Damage& damage) {
  if (!damage.newest_whole.has_value()) return "no restore point up to this one is whole";
  return "the newest restore point that is whole is --at=" + PointTimeText(*damage.newest_whole);
}

}  // namespace troupe
