// backup and restore.
#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_actor_restore.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_directory.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/shard_backup.h"
#include "apps/cli/commands/local_path.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/commands/run.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

using Manifest = BackupDirectory::Manifest;

ExitCode FilesFailed(CommandCall call, const absl::Status& status) {
  const absl::string_view why = status.message();
  return call.print.Error(Escaped({why.data(), why.size()}),
                          absl::IsDataLoss(status) ? ExitCode::kUnhealthy : ExitCode::kUsage);
}

void AddToManifest(uint32_t shard, const ShardBackup::Result& backup, Manifest& manifest, ProgressLine& progress) {
  for (const Manifest::Bucket& bucket : backup.buckets) {
    progress.Add(bucket.keys());
    *manifest.add_buckets() = bucket;
  }
  manifest.set_leased_keys(manifest.leased_keys() + backup.leased_keys);
  Manifest::Shard& done = *manifest.add_shards();
  done.set_id(shard);
  done.set_revision(backup.revision);
}

std::string ActorsText(const Manifest& manifest) {
  if (!manifest.has_actors()) return "";
  const uint64_t queued = manifest.actors().queued_messages();
  return absl::StrCat(", ", Counted(manifest.actors().count(), "actor", "actors"),
                      queued == 0 ? "" : " and " + Counted(queued, "queued message", "queued messages"));
}

ExitCode Summary(CommandCall call, std::string_view done, const Manifest& manifest,
                 const BackupDirectory::SystemRows& system_rows, uint64_t raised_revision = 0) {
  uint64_t keys = 0, bytes = 0;
  for (const Manifest::Bucket& bucket : manifest.buckets()) keys += bucket.keys(), bytes += bucket.bytes();
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true).Number("keys", keys).Number("bytes", bytes);
    if (!system_rows.empty()) json.Number("system_rows", system_rows.size());
    if (manifest.has_actors()) {
      uint64_t actor_bytes = 0;
      for (const Manifest::Bucket& file : manifest.actors().files()) actor_bytes += file.bytes();
      json.Number("actors", manifest.actors().count()).Number("actor_bytes", actor_bytes);
      json.Number("queued_messages", manifest.actors().queued_messages());
    }
    if (manifest.leased_keys() != 0) json.Number("skipped_leased_keys", manifest.leased_keys());
    if (raised_revision != 0) json.Id("revisions_above", raised_revision);
    call.print.Line(json.ToString());
  } else {
    const char* const users = system_rows.empty() ? "" : ", with users and roles";
    call.print.Ok(absl::StrCat(Absl(done), " ", Counted(keys, "key", "keys"), ", ", SizeText(bytes),
                               ActorsText(manifest), users, SkippedLeasedKeys(manifest.leased_keys())));
  }
  return ExitCode::kDone;
}

ExitCode VerifyBackup(CommandCall call, const std::string& path) {
  const absl::StatusOr<BackupDirectory> directory = BackupDirectory::Open(path);
  if (!directory.ok()) return FilesFailed(call, directory.status());
  ProgressLine progress(call.print.console(), "verified");
  uint64_t damaged = 0;
  for (const Manifest::Bucket& bucket : directory->manifest().buckets()) {
    const auto keys = directory->Read(bucket);
    if (!keys.ok()) {
      FilesFailed(call, keys.status());
      ++damaged;
    }
    progress.Add(bucket.keys());
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  progress.Count("row of actors", "rows of actors");
  for (const Manifest::Bucket& file : directory->manifest().actors().files()) {
    if (const auto rows = directory->ReadSystemRows(file); !rows.ok()) {
      FilesFailed(call, rows.status());
      ++damaged;
    }
    progress.Add(file.keys());
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  const auto system_rows = directory->ReadUsers();
  if (!system_rows.ok()) {
    FilesFailed(call, system_rows.status());
    ++damaged;
  }
  if (damaged == 0) return Summary(call, "intact:", directory->manifest(), *system_rows);
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", false).Number("damaged_files", damaged).ToString());
  }
  return ExitCode::kUnhealthy;
}

ExitCode RunSystemRowsRestore(CommandCall call, uint32_t shards, const BackupDirectory::SystemRows& rows,
                              Patience& patience) {
  if (rows.empty()) return ExitCode::kDone;
  const absl::Status restored =
      patience.Try([&] { return RestoreSystemRows(call.api.backup(), shards, rows, patience); });
  if (call.print.interrupted()) return call.print.Interrupted();
  if (absl::IsAlreadyExists(restored)) {
    return call.print.Error(
        "the cluster has its own users and roles, which differ from the backup's; nothing was restored; restore into a "
        "new cluster, or keep the cluster's users with --skip-users",
        ExitCode::kRefused);
  }
  if (absl::IsFailedPrecondition(restored) || absl::IsUnimplemented(restored)) {
    return call.print.Error(
        "the backup has users and roles, which need cluster version 7; nothing was restored; upgrade all nodes and run "
        "`troupe upgrade finalize`, or restore only the keys with --skip-users",
        ExitCode::kRefused);
  }
  return restored.ok() ? ExitCode::kDone : call.print.Failed(restored, Printer::Effect::kWrites);
}

ExitCode ActorsNotRestored(CommandCall call, const absl::Status& status, Printer::Effect effect) {
  if (call.print.interrupted()) return call.print.Interrupted();
  if (absl::IsAlreadyExists(status)) return call.print.Error(std::string(status.message()), ExitCode::kRefused);
  return absl::IsDataLoss(status) ? FilesFailed(call, status) : call.print.Failed(status, effect);
}

// Any old shard's keys may end up in any new shard, so all shards continue above the highest old revision. Returns a
// revision that all have passed, or 0 if the node cannot raise revisions.
absl::StatusOr<uint64_t> RaiseRevisions(CommandCall call, const Manifest& manifest, Patience& patience) {
  uint64_t highest = call.invocation.NumberOf("--above-revision", 0);
  for (const Manifest::Shard& shard : manifest.shards()) highest = std::max(highest, shard.revision());
  absl::StatusOr<uint64_t> raised;
  const absl::Status status = patience.Try([&] {
    raised = call.api.backup().RaiseRevisions(highest, patience.left());
    return raised.status();
  });
  if (!absl::IsUnimplemented(status)) return raised;
  call.print.Note(
      "warning: the node runs an earlier release and cannot raise revisions, so versions that were assigned before may "
      "recur; upgrade it, and repeat the restore with --again");
  return 0;
}

}  // namespace

ExitCode RunBackup(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  if (absl::Status local = CheckLocalPath(arguments.back().text); !local.ok()) return UsageError(call, local.message());
  const bool verifies = arguments[0].text == "verify";
  if (verifies && arguments.size() == 2) return VerifyBackup(call, arguments[1].text);
  if (verifies || arguments.size() != 1) {
    return call.print.Error("wanted: backup DIR, or backup verify DIR", ExitCode::kUsage);
  }
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  absl::StatusOr<BackupDirectory> directory = BackupDirectory::OpenToWrite(arguments[0].text, status->cluster_id);
  if (!directory.ok()) return FilesFailed(call, directory.status());
  Manifest manifest;
  manifest.set_cluster_id(status->cluster_id);
  manifest.set_made(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone()));
  ProgressLine progress(call.print.console(), "backed up");
  Patience patience(call, progress);
  BackupDirectory::SystemRows system_rows;
  const ReusableBuckets reusable = FindReusableBuckets(call, *directory);
  if (call.print.interrupted()) return call.print.Interrupted();
  bool has_actors = false;
  for (uint32_t shard = 0; shard < status->shards; ++shard) {
    absl::StatusOr<ShardBackup::Result> backup;
    const absl::Status done = patience.TryWithViews([&] {
      backup = ShardBackup(call, *directory, reusable, shard, patience).Run();
      return backup.status();
    });
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!done.ok()) return call.print.Failed(done, Printer::Effect::kReads, absl::StrCat("shard ", shard));
    AddToManifest(shard, *backup, manifest, progress);
    std::ranges::move(backup->users.rows, std::back_inserter(system_rows));
    has_actors = has_actors || backup->users.has_actors;
  }
  // Views without any actor are consistent as they are, so a cluster that has none is never paused.
  if (has_actors) {
    const absl::Status done =
        patience.TryWithViews([&] { return ActorBackup(call, *directory, patience, progress).AddTo(manifest); });
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!done.ok()) return call.print.Failed(done, Printer::Effect::kReads, "actors");
  }
  if (!system_rows.empty()) {
    const auto written = directory->WriteSystemRows(system_rows);
    if (!written.ok()) return FilesFailed(call, written.status());
    *manifest.mutable_system_rows() = *written;
  }
  if (absl::Status committed = directory->Commit(std::move(manifest)); !committed.ok()) {
    return FilesFailed(call, committed);
  }
  return Summary(call, "backed up", directory->manifest(), system_rows);
}

ExitCode RunRestore(CommandCall call) {
  const std::string& path = call.invocation.arguments[0].text;
  if (absl::Status local = CheckLocalPath(path); !local.ok()) return UsageError(call, local.message());
  const absl::StatusOr<BackupDirectory> directory = BackupDirectory::Open(path);
  if (!directory.ok()) return FilesFailed(call, directory.status());
  // Nothing is written before all of it is known to be whole.
  for (const Manifest::Bucket& bucket : directory->manifest().buckets()) {
    if (const auto keys = directory->Read(bucket); !keys.ok()) return FilesFailed(call, keys.status());
  }
  auto system_rows = directory->ReadUsers();
  if (!system_rows.ok()) return FilesFailed(call, system_rows.status());
  if (call.invocation.Has("--skip-users")) system_rows->clear();
  ProgressLine progress(call.print.console(), "restored");
  Patience patience(call, progress);
  Manifest restored = directory->manifest();
  if (call.invocation.Has("--skip-actors")) restored.clear_actors();
  ActorRestore actors(call, *directory, restored.actors(), patience, progress);
  if (absl::Status whole = actors.VerifyFiles(); !whole.ok()) return FilesFailed(call, whole);
  if (!call.invocation.Has("--again")) {
    const auto page = call.api.List({.page_size = 1, .keys_only = true}, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Printer::Effect::kReads);
    if (!page->entries.empty()) {
      return call.print.Error(
          "the cluster has keys already, and a backup is restored into an empty one; to resume a restore that was "
          "cut off: --again",
          ExitCode::kRefused);
    }
  }
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  if (absl::Status fits = actors.CheckCluster(status->shards, call.invocation.Has("--again")); !fits.ok()) {
    return ActorsNotRestored(call, fits, Printer::Effect::kReads);
  }
  // These come first, so that a cluster that cannot take them is left unchanged.
  const ExitCode users = RunSystemRowsRestore(call, status->shards, *system_rows, patience);
  if (users != ExitCode::kDone) return users;
  // Before any key, so that an interrupted restore leaves no keys in shards that could reuse a version.
  const absl::StatusOr<uint64_t> raised = RaiseRevisions(call, directory->manifest(), patience);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!raised.ok()) return call.print.Failed(raised.status(), Printer::Effect::kWrites);
  if (status->cluster_id == directory->manifest().cluster_id()) {
    call.print.Note("this is the cluster that was backed up: its leases and watches continue, and see ordinary writes");
  }
  std::vector<BackupApi::Key> batch;
  size_t bytes = 0;
  const auto flush = [&] {
    if (batch.empty()) return ExitCode::kDone;
    const absl::Status written = patience.Try([&] { return call.api.backup().RestoreKeys(batch, patience.left()); });
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!written.ok()) return call.print.Failed(written, Printer::Effect::kWrites);
    progress.Add(batch.size());
    batch.clear();
    bytes = 0;
    return ExitCode::kDone;
  };
  for (const Manifest::Bucket& bucket : directory->manifest().buckets()) {
    auto keys = directory->Read(bucket);
    if (!keys.ok()) return FilesFailed(call, keys.status());
    for (BackupApi::Key& key : *keys) {
      const size_t more = key.key.size() + key.value.size();
      if (batch.size() == kMaxBatchKeys || bytes + more > kMaxPageBytes) {
        if (const ExitCode written = flush(); written != ExitCode::kDone) return written;
      }
      bytes += more;
      batch.push_back(std::move(key));
    }
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  if (const ExitCode written = flush(); written != ExitCode::kDone) return written;
  // Last, because actors begin to run at once, and may read the keys.
  if (absl::Status written = actors.Write(); !written.ok()) {
    return ActorsNotRestored(call, written, Printer::Effect::kWrites);
  }
  return Summary(call, "restored", restored, *system_rows, *raised);
}

}  // namespace troupe
