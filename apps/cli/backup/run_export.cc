// export: keys as lines of JSON, which import reads.
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "apps/cli/backup/backup_source.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/keys/run_keys.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/internal/calls/keyspace_calls.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

// One run of `export`.
class Exporter {
 public:
  explicit Exporter(CommandCall call)
      : call_(call),
        prefix_(call.invocation.arguments.empty() ? "" : call.invocation.arguments[0].text),
        progress_(call.print.console(), "exported") {}

  ExitCode Run() {
    const ExitCode code = WantsSnapshot(call_.invocation) ? PrintSnapshot() : PrintPages();
    if (code == ExitCode::kDone && leased_keys_ != 0) {
      call_.print.Note(
          absl::StrCat("exported ", Counted(progress_.keys(), "key", "keys"), SkippedLeasedKeys(leased_keys_)));
    }
    if (code == ExitCode::kDone && prefix_.empty()) NoteKeyspaces();
    return code;
  }

  ExitCode PrintBackup(const std::string& source) {
    if (absl::Status usable = CheckBackupSource(call_, source); !usable.ok())
      return UsageError(call_, usable.message());
    const auto is_wanted = [this](SystemKind kind, std::string_view key) {
      return kind == SystemKind::kNone && key.starts_with(prefix_);
    };
    const absl::StatusOr<BackupReader> backup = OpenBackup(call_, source, is_wanted);
    if (!backup.ok()) return FilesFailed(call_, backup.status());
    bool found = false;
    const auto print = [&](BackupReader::Keys keys) {
      for (BackupApi::Key& key : keys) {
        if (!is_wanted(SystemKind::kNone, key.key)) continue;
        found = true;
        Print({.key = std::move(key.key), .value = std::move(key.value), .ttl = absl::Milliseconds(key.ttl_ms)});
      }
      return call_.print.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
    };
    // An import at the other end of the pipe should get no key from a damaged backup.
    absl::Status read;
    for (const BackupFile& bucket : backup->manifest().buckets()) read.Update(VerifyBucketFile(call_, *backup, bucket));
    for (const BackupFile& bucket : backup->manifest().buckets()) {
      if (read.ok()) read = backup->ReadKeys(bucket, print);
    }
    if (read.ok() && !found) call_.print.Note("warning: the backup has no such key; --at chooses an earlier point");
    return read.ok() ? ExitCode::kDone : FilesFailed(call_, read);
  }

 private:
  // Says nothing to a user who may not list them.
  void NoteKeyspaces() {
    if (call_.keyspaces == nullptr) return;
    const auto keyspaces = call_.keyspaces->List("", absl::Seconds(2));
    if (!keyspaces.ok() || keyspaces->empty()) return;
    call_.print.Note("note: an export has only native keys; to save the etcd keyspaces too, use backup");
  }

  ExitCode PrintPages() {
    KvApi::ListQuery query{.prefix = prefix_, .page_size = static_cast<uint32_t>(kMaxPageEntries)};
    if (call_.invocation.Has("--after")) query.page_token = call_.invocation.ValuesOf("--after").back();
    while (true) {
      const auto page = call_.api.List(query, call_.invocation.settings.timeout);
      if (!page.ok()) {
        if (progress_.keys() > 0) {
          call_.print.Note(absl::StrCat(Grouped(progress_.keys()), " keys are out; for the others: export",
                                        prefix_.empty() ? "" : " " + AsWord(prefix_),
                                        " --no-snapshot --after=", Harmless(query.page_token)));
        }
        return call_.print.Failed(page.status(), Effect::kReads);
      }
      for (const KvApi::KeyValue& entry : page->entries) Print(entry);
      if (call_.print.interrupted()) return call_.print.Interrupted();
      if (page->next_page_token.empty()) return ExitCode::kDone;
      if (page->next_page_token == query.page_token) {
        return call_.print.Error("the server keeps returning the same page", ExitCode::kRefused);
      }
      query.page_token = page->next_page_token;
    }
  }

  ExitCode PrintSnapshot() {
    return ScanKeys(call_, {.prefix = prefix_}, [this](const KvApi::KeyValue& entry) { Print(entry); });
  }

  void Print(const KvApi::KeyValue& entry) {
    if (entry.lease != 0) {
      ++leased_keys_;
      return;
    }
    JsonObject line;
    line.Bytes("key", entry.key).Bytes("value", entry.value);
    if (entry.ttl > absl::ZeroDuration()) {
      line.Number("ttl_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(entry.ttl)));
    }
    call_.print.Line(line.ToString());
    progress_.Add(1);
  }

  const CommandCall call_;
  const std::string prefix_;
  ProgressLine progress_;
  uint64_t leased_keys_ = 0;
};

}  // namespace

static ExitCode RunExport(CommandCall call) {
  if (call.invocation.Has("--backup")) {
    if (call.invocation.Has("--after")) return UsageError(call, "--after and --backup exclude each other");
    return Exporter(call).PrintBackup(call.invocation.ValuesOf("--backup").back());
  }
  if (call.invocation.Has("--at"))
    return UsageError(call, "--at needs --backup, because the cluster has only its present keys");
  if (WantsSnapshot(call.invocation) && call.invocation.Has("--after")) {
    return UsageError(call, "--after needs --no-snapshot, because a snapshot cannot resume");
  }
  return Exporter(call).Run();
}

Command DefineExport() {
  return {.name = "export",
          .run = RunExport,
          .check = CheckSnapshotFlags,
          .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
          .flags = {kSnapshotFlag,
                    kNoSnapshotFlag,
                    {"--after", "TOKEN", "resume a failed export with --no-snapshot"},
                    {"--backup", "REPO", "read the keys from a backup, without a cluster"},
                    kAtFlag},
          .summary = "print keys and values as JSON Lines for import",
          .details =
              "Each line is a JSON object with key, value and, if the key has a TTL, ttl_ms. Bytes that are not\n"
              "UTF-8 are written as key_base64 or value_base64.\n\n"
              "An export leaves out keys that are attached to a lease. It also leaves out etcd keyspaces; use\n"
              "backup for those.\n\n"
              "An export shows one point in time, and cannot be resumed. With --no-snapshot it can, but may\n"
              "include some concurrent writes and miss others.",
          .examples =
              "export >keys.jsonl\nexport user: >users.jsonl\n"
              "export config/ --backup=/srv/backup --at=2027-03-01T14:05:00Z >config.jsonl"};
}

}  // namespace troupe
