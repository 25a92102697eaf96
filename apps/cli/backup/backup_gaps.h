// Finds out whether a backup lacks data because a restore or an import was unfinished, and whether it may be kept.
//
// The backup that is being restored may be the only one with that data. So an incomplete backup needs
// --allow-incomplete, and even then never follows an earlier one, in whose place a restore would
// take it. Its manifest marks it as incomplete.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_GAPS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_GAPS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "apps/cli/commands/command_call.h"

namespace troupe {

class BackupGaps {
 public:
  BackupGaps(CommandCall call, bool follows_backup) : call_(call), follows_backup_(follows_backup) {}

  // To be called before the snapshot, and again before the commit. Unless it returns kDone, it has printed why the
  // backup must stop.
  ExitCode Check(const std::vector<std::string>& skipped_keyspaces = {});

  bool empty() const { return gaps_.empty(); }

 private:
  absl::Status CheckRestore();
  void Add(const std::string& gap);

  const CommandCall call_;
  const bool follows_backup_;
  std::optional<uint64_t> restore_id_;  // the cluster's latest restore, at the previous check
  std::set<std::string> gaps_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_GAPS_H_
