// del: deletes keys, or all keys with a prefix.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/coordination_api.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

// Leaves the prefix of `del --prefix` as its only argument, whether it was given as one or as the flag's value.
absl::Status CheckDel(Invocation& del) {
  const auto wrong = [&](const char* text) {
    return absl::InvalidArgumentError(absl::StrCat(text, "\n  usage: ", UsageOf(*del.command)));
  };
  if (!del.Has("--prefix") && !del.Has("--all")) {
    if (del.Has("--dry-run")) return wrong("--dry-run needs --prefix or --all");
    return del.arguments.empty() ? wrong("KEY is missing") : absl::OkStatus();
  }
  if (!del.Has("--prefix") && !del.arguments.empty()) return wrong("--all takes no KEY");
  for (std::string& prefix : del.ValuesOf("--prefix")) {
    if (!prefix.empty()) del.arguments.push_back({std::move(prefix), /*literal=*/true});
  }
  if (del.arguments.size() > 1) return wrong("--prefix takes one PREFIX and no KEY");
  if (del.Has("--all") || (!del.arguments.empty() && !del.arguments[0].text.empty())) return absl::OkStatus();
  return absl::InvalidArgumentError("an empty prefix matches every key; add --all if you mean that");
}

// Counting reads every key, so the question waits only this long for an exact number.
constexpr absl::Duration kCountBeforeQuestion = absl::Seconds(2);

std::string DelConsequence(CommandCall call) {
  const Invocation& invocation = call.invocation;
  // Keys that are named one by one hold no surprise.
  if ((!invocation.Has("--prefix") && !invocation.Has("--all")) || invocation.Has("--dry-run")) return "";
  const std::string prefix = invocation.arguments.empty() ? "" : invocation.arguments[0].text;
  const absl::Time deadline = absl::Now() + kCountBeforeQuestion;
  uint64_t so_far = 0;
  const auto on_progress = [&](const DeleteRangeOptions::Progress& now) {
    so_far = now.deleted;
    return absl::Now() < deadline && !call.print.interrupted();
  };
  const absl::StatusOr<uint64_t> count = call.coordination->DeleteRange(
      prefix, {.all_keys = prefix.empty(), .dry_run = true, .on_progress = on_progress}, kCountBeforeQuestion);
  std::string text = "This permanently deletes every key";
  if (!prefix.empty()) absl::StrAppend(&text, " that starts with ", Quoted(prefix, kMaxShownValueBytes));
  if (count.ok()) return absl::StrCat(text, " (", Counted(*count, "key", "keys"), " now).");
  return so_far == 0 ? text + "." : absl::StrCat(text, " (at least ", Counted(so_far, "key", "keys"), ").");
}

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

}  // namespace

static ExitCode RunDel(CommandCall call) {
  if (call.invocation.Has("--prefix") || call.invocation.Has("--all")) return RunDelPrefix(call);
  const std::vector<Word>& keys = call.invocation.arguments;
  const bool several = keys.size() > 1;
  // One invalid key must not leave the command half done.
  for (const Word& word : keys) {
    const absl::Status valid = ValidateDelete(word.text);
    if (!valid.ok()) return call.print.Failed(valid, Printer::Effect::kWrites);
  }
  std::vector<std::string> missing;
  for (const Word& word : keys) {
    const auto deleted = call.api.Delete(word.text, {}, call.invocation.settings.timeout).Wait();
    if (!deleted.ok()) return call.print.Failed(deleted.status(), Printer::Effect::kWrites, several ? word.text : "");
    if (!deleted->existed) missing.push_back(Quoted(word.text, kMaxShownValueBytes));
    if (call.print.format() == Format::kJson) {
      JsonObject json;
      json.Bytes("key", word.text).Bool("deleted", deleted->existed);
      call.print.Line(json.Number("shard", deleted->shard).Id("revision", deleted->revision).ToString());
    }
  }
  if (call.print.format() != Format::kJson) {
    const size_t removed = keys.size() - missing.size();
    if (missing.empty()) {
      call.print.Ok(several ? absl::StrCat(Grouped(removed), " removed") : "removed");
    } else if (several) {
      call.print.No(absl::StrCat(Grouped(removed), " of ", Grouped(keys.size()), " removed; ", missing[0],
                                 missing.size() > 1 ? " and others do not exist" : " does not exist"));
    } else {
      call.print.No("the key does not exist");
    }
  }
  return missing.empty() ? ExitCode::kDone : ExitCode::kNo;
}

Command DefineDel() {
  return {.name = "del",
          .run = RunDel,
          .check = CheckDel,
          .consequence = DelConsequence,
          .usage = "KEY..., or: del --prefix PREFIX [--dry-run], or: del --all [--dry-run]",
          .alias = "delete",
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey, .optional = true, .repeated = true}},
          .flags = {{.name = "--prefix",
                     .value = "PREFIX",
                     .summary = "delete all keys that start with PREFIX",
                     .kind = Argument::Kind::kKey,
                     .value_optional = true},
                    {"--all", "", "allow an empty prefix, and so delete every key"},
                    {"--dry-run", "", "with --prefix or --all, only count the keys"}},
          .summary = "delete keys, or all keys with a prefix",
          .details =
              "With KEY arguments, the exit code is 1 if any of them did not exist. The others are still\n"
              "deleted.\n\n"
              "With --prefix or --all, keys are deleted in steps of up to 4,000. The deletion is not atomic,\n"
              "and spares keys that are written after it has started. If it is interrupted, run it again. It\n"
              "fails after --timeout (default 30s) without progress, and exits with 0 even if no key matched.",
          .examples = "del user:1\ndel user:1 user:2\ndel --prefix session: --dry-run",
          .words_per_key = 1};
}

}  // namespace troupe
