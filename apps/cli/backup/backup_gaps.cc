#include "apps/cli/backup/backup_gaps.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "support/text.h"

namespace troupe {

ExitCode BackupGaps::Check(const std::vector<std::string>& skipped_keyspaces) {
  const absl::Status checked = CheckRestore();
  if (call_.print.interrupted()) return call_.print.Interrupted();
  if (!checked.ok()) return call_.print.Failed(checked, Printer::Effect::kReads);
  for (const std::string& name : skipped_keyspaces) {
    Add("skipped keyspace " + Escaped(name) + ", whose restore or import is unfinished");
  }
  if (gaps_.empty() || (call_.invocation.Has("--allow-incomplete") && !follows_backup_)) return ExitCode::kDone;
  return call_.print.Error(
      absl::StrCat("the backup would be incomplete, so none was made",
                   "\n  troupe status says how to finish the restore or import; to save the rest now, ",
                   follows_backup_ ? "name a new directory and " : "", "use --allow-incomplete"),
      ExitCode::kUnhealthy);
}

absl::Status BackupGaps::CheckRestore() {
  ProgressLine progress(call_.print.console(), "backed up");
  const auto restore = Patience(call_, progress).Repeat([this](absl::Duration timeout) {
    return call_.api.backup().RecordRestore({}, 0, timeout);
  });
  if (absl::IsDataLoss(restore.status())) {
    Add("the record of the cluster's latest restore is damaged, so this backup may lack data");
    return absl::OkStatus();
  }
  if (!restore.ok()) return restore.status();
  if (restore->id != 0 && !restore->finished) {
    Add("the cluster has an unfinished restore, so this backup may lack data; see troupe status");
  } else if (restore_id_.value_or(restore->id) != restore->id) {
    Add("a restore ran during this backup, which may therefore lack data");
  }
  restore_id_ = restore->id;
  return absl::OkStatus();
}

void BackupGaps::Add(const std::string& gap) {
  if (gaps_.insert(gap).second) call_.print.Note("warning: " + gap);
}

}  // namespace troupe
