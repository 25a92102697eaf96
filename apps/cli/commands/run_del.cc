// del --prefix and del --all.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/coordination_api.h"
#include "support/text.h"

namespace troupe {

ExitCode RunDelPrefix(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const std::string prefix = invocation.arguments.empty() ? "" : invocation.arguments[0].text;
  const bool dry_run = invocation.Has("--dry-run");
  Console& console = call.print.console();
  WaitProgress progress(call.print);
  uint64_t so_far = 0;
  const auto on_progress = [&](const DeleteRangeOptions::Progress& now) {
    so_far = now.deleted;
    if (so_far > 0 && now.shards_done < now.shards) {
      progress.Show(absl::StrCat(dry_run ? "counted " : "deleted ", Counted(so_far, "key", "keys"), "; ",
                                 now.shards_done, " of ", now.shards, " shards done"));
    }
    return !call.print.interrupted();
  };
  if (!dry_run) console.interrupt_note = "some keys may have been deleted; the same command deletes the rest";
  const absl::StatusOr<uint64_t> count = call.coordination->DeleteRange(
      prefix, {.all_keys = prefix.empty(), .dry_run = dry_run, .on_progress = on_progress},
      invocation.settings.patience);
  console.interrupt_note = nullptr;
  if (!count.ok()) {
    const ExitCode code = call.print.Failed(count.status(), Effect::kReads);
    if (!dry_run && (so_far > 0 || OutcomeUnknown(count.status()))) {
      call.print.Note(absl::StrCat("  stopped after at least ", Counted(so_far, "key", "keys"),
                                   "; the same command deletes the rest"));
    }
    return code;
  }
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bytes("prefix", prefix).Number("keys", *count).Bool("dry_run", dry_run);
    call.print.Line(json.ToString());
  } else {
    call.print.Ok(Counted(*count, "key", "keys") + (dry_run ? " would be removed" : " removed"));
  }
  return ExitCode::kDone;
}

}  // namespace troupe
