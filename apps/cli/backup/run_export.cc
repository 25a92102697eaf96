// export: keys as lines of JSON, which import reads.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_leased_keys.h"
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
          .flags = {kSnapshotFlag, kNoSnapshotFlag, {"--after", "TOKEN", "resume a failed export with --no-snapshot"}},
          .summary = "print keys and values as JSON Lines for import",
          .details =
              "Each line is a JSON object with key, value and, if the key has a TTL, ttl_ms. Bytes that are not\n"
              "UTF-8 are written as key_base64 or value_base64.\n\n"
              "An export leaves out keys that are attached to a lease. It also leaves out etcd keyspaces; use\n"
              "backup for those.\n\n"
              "An export shows one point in time, and cannot be resumed. With --no-snapshot it can, but may\n"
              "include some concurrent writes and miss others.",
          .examples = "export >keys.jsonl\nexport user: >users.jsonl"};
}

}  // namespace troupe
