// restore: writes a backup into a cluster, or gives up an unfinished restore.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_actor_restore.h"
#include "apps/cli/backup/backup_command.h"
#include "apps/cli/backup/backup_source.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/key_restore.h"
#include "apps/cli/backup/keyspace_restore.h"
#include "apps/cli/backup/repository/repository_lock.h"
#include "apps/cli/backup/restore_protection.h"
#include "apps/cli/backup/restore_recorder.h"
#include "apps/cli/backup/restore_space.h"
#include "apps/cli/backup/restore_splits.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/revision_floor.h"
#include "kvstore/keyspace/slots.h"
#include "support/text.h"

namespace troupe {
namespace {

ExitCode RunSystemRowsRestore(CommandCall call, const BackupReader::SystemRows& rows, Patience& patience) {
  if (rows.empty()) return ExitCode::kDone;
  const absl::Status restored = patience.Try([&] { return RestoreSystemRows(call.api.backup(), rows, patience); });
  if (call.print.interrupted()) return call.print.Interrupted();
  if (absl::IsAlreadyExists(restored)) {
    return call.print.Error(
        "the cluster has its own users and roles, which differ from the backup's; nothing was restored; restore into a "
        "new cluster, or keep the cluster's users with --skip-users",
        ExitCode::kRefused);
  }
  if (!restored.ok()) return call.print.Failed(restored, Printer::Effect::kWrites);
  // Nodes poll the users twice a second. Until they have loaded these, they would serve the restored keys to anybody.
  if (RequiresEtcdLogin(rows)) absl::SleepFor(absl::Seconds(1));
  return ExitCode::kDone;
}

ExitCode RestoreFailed(CommandCall call, const absl::Status& status, Printer::Effect effect) {
  if (call.print.interrupted()) return call.print.Interrupted();
  if (absl::IsAlreadyExists(status)) return call.print.Error(std::string(status.message()), ExitCode::kRefused);
  return absl::IsDataLoss(status) ? FilesFailed(call, status) : call.print.Failed(status, effect);
}

// Any old shard's keys may end up in any new shard, so all shards continue above the highest old revision. Returns a
// revision that all have passed.
absl::StatusOr<uint64_t> RaiseRevisions(CommandCall call, const BackupManifest& manifest, Patience& patience) {
  uint64_t highest = 0;
  for (const BackupManifest::Shard& shard : manifest.shards()) highest = std::max(highest, shard.revision());
  highest = std::max(RevisionFloor(highest, TimeOfBackup(manifest), absl::Now(), kRevisionStep),
                     call.invocation.NumberOf("--above-revision", 0));
  absl::StatusOr<uint64_t> raised;
  absl::Status status = patience.Try([&] {
    raised = call.api.backup().RaiseRevisions(highest, patience.left());
    return raised.status();
  });
  if (!status.ok()) return status;
  return raised;
}

// Actors, topics and state pools count for themselves, and read from the cluster map where to continue.
absl::Status RaiseNumberFloor(CommandCall call, const KvApi::ClusterStatus& cluster, uint64_t floor,
                              Patience& patience) {
  if (cluster.cluster_version < kNumberFloorVersion) return absl::OkStatus();
  cluster::v1::ConfigurePlacementRequest request;
  request.set_number_floor(floor);
  return patience.Try([&] { return call.placement.ConfigurePlacement(request, patience.left()); });
}

bool AddsToCluster(CommandCall call) { return call.invocation.Has("--again") || call.invocation.Has("--mix"); }

// Returns whether the cluster has keys, or kAlreadyExists if it must not.
absl::StatusOr<bool> CheckForKeys(CommandCall call) {
  if (IsClosedForRestore(call)) {
    // The cluster lists no keys now. It had none when it was closed, and a restore is recorded before its first key.
    const auto record = call.api.backup().RecordRestore({}, 0, call.invocation.settings.timeout);
    if (!record.ok()) return record.status();
    if (record->id == 0 || AddsToCluster(call)) return record->id != 0;
    return absl::AlreadyExistsError("the cluster has an unfinished restore; to resume that, add --again");
  }
  const auto page = call.api.List({.page_size = 16, .keys_only = true}, call.invocation.settings.timeout);
  if (!page.ok()) return page.status();
  // The new cluster's backup may be running already.
  const bool has_keys = std::ranges::any_of(
      page->entries, [](const auto& entry) { return !TagOf(entry.key).starts_with(kRepositoryLockPrefix); });
  if (!has_keys || AddsToCluster(call)) return has_keys;
  return absl::AlreadyExistsError(
      "the cluster has keys already, and a backup is restored into an empty one; to resume an interrupted restore, "
      "add --again; to write all keys that are missing, even deleted ones, add --mix");
}

absl::Status FinishRestore(CommandCall call, const BackupManifest& manifest, RestoreRecorder& recorder,
                           Patience& patience) {
  if (!call.invocation.Has("--skip-actors")) return recorder.Finish();
  const absl::StatusOr<bool> partial = HasPartOfActors(call, manifest.actors(), patience);
  if (!partial.ok()) return partial.status();
  if (!*partial) return recorder.Finish();
  call.print.Note(
      "warning: an earlier attempt has written only part of this backup's actors, so the restore stays unfinished; "
      "repeat it with --again, and without --skip-actors, or give up the other actors with `troupe restore --abandon`");
  return absl::OkStatus();
}

absl::Status CheckFormatFits(const BackupManifest& manifest, const KvApi::ClusterStatus& cluster) {
  // Nodes of release 0.7 also serve below that version, where they would misread some rows of any backup.
  const bool reads_all_rows = cluster.cluster_version >= kOldestServingVersion;
  if (reads_all_rows && manifest.format() <= BackupFormatAt(cluster.cluster_version)) return absl::OkStatus();
  return absl::AlreadyExistsError(
      absl::StrCat("the backup needs a higher version than this cluster's, ", cluster.cluster_version,
                   "; nothing was restored; upgrade all nodes, and run `troupe upgrade finalize`"));
}

ExitCode RestoreBackup(CommandCall call, const BackupReader& backup, const BackupReader::SystemRows& system_rows) {
  ProgressLine progress(call.print.console(), "restored");
  Patience patience(call, progress);
  BackupManifest restored = backup.manifest();
  if (system_rows.empty()) restored.clear_system_rows();
  if (call.invocation.Has("--skip-actors")) restored.clear_actors();
  ActorRestore actors(call, backup, restored.actors(), patience, progress);
  if (absl::Status whole = actors.VerifyFiles(); !whole.ok()) return FilesFailed(call, whole);
  KeyspaceRestore keyspaces(call, backup, patience, progress);
  if (absl::Status whole = keyspaces.VerifyFiles(); !whole.ok()) return FilesFailed(call, whole);
  const absl::StatusOr<bool> has_keys = CheckForKeys(call);
  if (!has_keys.ok()) return RestoreFailed(call, has_keys.status(), Printer::Effect::kReads);
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  RestoreRecorder recorder(call, backup.manifest(), patience);
  absl::Status fits = CheckFormatFits(backup.manifest(), *status);
  if (fits.ok()) fits = recorder.CheckCluster(*status, *has_keys);
  if (fits.ok()) fits = CheckProtection(call, backup, patience);
  if (fits.ok()) fits = actors.CheckCluster(AddsToCluster(call));
  if (fits.ok()) fits = keyspaces.CheckCluster(AddsToCluster(call));
  const uint64_t key_and_actor_bytes = BytesOfFiles(restored.buckets()) + BytesOfFiles(restored.actors().files());
  RestoreSpace space(call, backup.manifest(), key_and_actor_bytes + keyspaces.selected_bytes());
  if (fits.ok()) fits = space.Reserve(patience);
  if (!fits.ok()) return RestoreFailed(call, fits, Printer::Effect::kReads);
  const bool kept_actors = actors.complete();
  // These come first, so that a cluster that cannot take them is left unchanged.
  const ExitCode users = RunSystemRowsRestore(call, system_rows, patience);
  if (users != ExitCode::kDone) return users;
  if (absl::Status closed = recorder.CloseCluster(); !closed.ok())
    return RestoreFailed(call, closed, Printer::Effect::kWrites);
  if (!*has_keys) {
    // No split divides a keyspace.
    SplitBeforeRestore(call, key_and_actor_bytes, static_cast<uint32_t>(backup.manifest().shards_size()), patience);
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  // Before any key, so that an interrupted restore leaves no keys in shards that could reuse a version.
  const absl::StatusOr<uint64_t> raised = RaiseRevisions(call, backup.manifest(), patience);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!raised.ok()) return call.print.Failed(raised.status(), Printer::Effect::kWrites);
  if (status->cluster_id == backup.manifest().cluster_id()) {
    call.print.Note("this is the cluster that was backed up: its leases and watches continue, and see ordinary writes");
  }
  KeyRestore keys(call, progress, *has_keys);
  absl::Status written = recorder.Begin();
  if (written.ok()) written = RaiseNumberFloor(call, *status, *raised, patience);
  if (written.ok()) written = keyspaces.CreateClosed();
  if (written.ok()) written = keys.Write(backup);
  if (written.ok()) written = keyspaces.WriteAndOpen();
  // Last, because actors begin to run at once, and may read the keys.
  if (written.ok()) written = actors.Write();
  if (written.ok()) written = FinishRestore(call, backup.manifest(), recorder, patience);
  if (!written.ok()) return RestoreFailed(call, written, Printer::Effect::kWrites);
  restored.mutable_keyspaces()->set_count(keyspaces.written());
  return PrintBackupSummary(call.print, "restored", restored,
                            {.raised_revision = *raised,
                             .restored_keys = keys.counts(),
                             .kept_actors = kept_actors,
                             .kept_keyspaces = keyspaces.kept()});
}

// Keyspaces depend on nothing else in a backup, so the cluster may be in use.
ExitCode RestoreOnlyKeyspaces(CommandCall call, const std::string& source) {
  if (call.invocation.Has("--skip-keyspaces"))
    return UsageError(call, "--keyspace and --skip-keyspaces exclude each other");
  const auto status = call.api.GetStatus(call.invocation.settings.timeout);
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  // The users tell whether the keyspaces needed a login.
  const auto is_needed = [](SystemKind kind, std::string_view) {
    return kind == SystemKind::kEtcd || kind == SystemKind::kAuth;
  };
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source, is_needed);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  ProgressLine progress(call.print.console(), "restored");
  Patience patience(call, progress);
  KeyspaceRestore keyspaces(call, *backup, patience, progress);
  if (absl::Status whole = keyspaces.VerifyFiles(); !whole.ok()) return FilesFailed(call, whole);
  absl::Status written = CheckFormatFits(backup->manifest(), *status);
  if (written.ok()) written = CheckProtection(call, *backup, patience);
  if (written.ok()) written = keyspaces.CheckCluster(AddsToCluster(call));
  RestoreSpace space(call, backup->manifest(), keyspaces.selected_bytes());
  if (written.ok()) written = space.Reserve(patience);
  if (written.ok()) written = keyspaces.CreateClosed();
  if (written.ok()) written = keyspaces.WriteAndOpen();
  if (!written.ok()) return RestoreFailed(call, written, Printer::Effect::kReads);
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true).Number("keyspaces", keyspaces.written()).Number("kept_keyspaces", keyspaces.kept());
    if (backup->manifest().incomplete()) json.Bool("incomplete", true);
    call.print.Line(json.ToString());
  } else {
    call.print.Ok("restored " + Counted(keyspaces.written(), "keyspace", "keyspaces") +
                  KeptText({}, {.kept_keyspaces = keyspaces.kept()}));
  }
  return ExitCode::kDone;
}

}  // namespace

static absl::Status CheckRestore(Invocation& invocation) {
  if (invocation.Has("--abandon") == invocation.arguments.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(invocation.arguments.empty() ? "restore needs REPO" : "--abandon takes no REPO");
}

static ExitCode RunAbandon(CommandCall call) {
  ProgressLine progress(call.print.console(), "restored");
  Patience patience(call, progress);
  const absl::StatusOr<bool> abandoned = AbandonRestore(call, patience);
  if (!abandoned.ok()) return RestoreFailed(call, abandoned.status(), Printer::Effect::kWrites);
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", true).Bool("abandoned", *abandoned).ToString());
  } else {
    call.print.Ok(*abandoned ? "abandoned the restore; the cluster serves what was restored"
                             : "no restore is unfinished");
  }
  return ExitCode::kDone;
}

static ExitCode RunRestore(CommandCall call) {
  if (call.invocation.Has("--abandon")) return RunAbandon(call);
  const std::string& source = call.invocation.arguments[0].text;
  if (absl::Status usable = CheckBackupSource(call, source); !usable.ok()) return UsageError(call, usable.message());
  if (call.invocation.Has("--replace") && call.invocation.Has("--skip-keyspaces"))
    return UsageError(call, "--replace and --skip-keyspaces exclude each other");
  if (call.invocation.Has("--keyspace")) return RestoreOnlyKeyspaces(call, source);
  // A backup from elsewhere may take hours to arrive, so this is also checked first.
  if (source == "-" || source.starts_with(kRclonePrefix)) {
    if (const auto keys = CheckForKeys(call); !keys.ok())
      return RestoreFailed(call, keys.status(), Printer::Effect::kReads);
  }
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  // Nothing is written before all of it is known to be whole.
  for (const BackupFile& bucket : backup->manifest().buckets()) {
    if (absl::Status whole = VerifyBucketFile(call, *backup, bucket); !whole.ok()) return FilesFailed(call, whole);
  }
  auto system_rows = backup->ReadUsers();
  if (!system_rows.ok()) return FilesFailed(call, system_rows.status());
  if (call.invocation.Has("--skip-users")) system_rows->clear();
  return RestoreBackup(call, *backup, *system_rows);
}

// Without --replace and --mix, a restore only writes to an empty cluster, or finishes what an earlier one has begun.
static std::string RestoreConsequence(CommandCall call) {
  if (call.invocation.Has("--abandon")) return "This lets applications use the cluster, although data may be missing.";
  const std::vector<std::string> keyspaces = call.invocation.ValuesOf("--keyspace");
  std::vector<std::string> sentences;
  if (call.invocation.Has("--replace")) {
    sentences.push_back(
        keyspaces.empty()
            ? "This permanently discards each etcd keyspace that the backup also has, and restores the backup's."
            : absl::StrCat("This permanently discards the present contents of the etcd ",
                           keyspaces.size() == 1 ? "keyspace " : "keyspaces ", Escaped(absl::StrJoin(keyspaces, ", ")),
                           ", and restores the backup's."));
  }
  if (call.invocation.Has("--mix")) {
    sentences.emplace_back(
        "This adds the backup's data to the cluster's for good, and brings back what was deleted since the backup.");
  }
  return absl::StrJoin(sentences, "\n");
}

Command DefineRestore() {
  return {
      .name = "restore",
      .run = RunRestore,
      .check = CheckRestore,
      .consequence = RestoreConsequence,
      .usage = "REPO [--FLAG...], or: restore --abandon",
      .arguments = {{.name = "REPO", .optional = true}},
      .flags = {kAtFlag,
                {"--again", "", "resume an unfinished restore of this backup"},
                {"--mix", "", "add to a cluster in use: write only the missing keys, even deleted ones"},
                {"--abandon", "", "give up an unfinished restore, and let the cluster serve what it has"},
                {"--skip-users", "", "keep the cluster's users, roles and tokens instead of restoring the backup's"},
                {"--skip-actors", "", "keep the cluster's durable actors instead of restoring the backup's"},
                {"--skip-keyspaces", "", "keep the cluster's etcd keyspaces instead of restoring the backup's"},
                {"--skip-space-check", "", "begin even if the nodes seem to lack the disk space"},
                {"--allow-unprotected", "", "restore data that needed a login into a cluster that needs none"},
                {"--keyspace", "NAME", "restore only this etcd keyspace, also into a cluster in use; repeatable"},
                {"--replace", "", "discard the cluster's etcd keyspaces that have the restored ones' names"},
                {"--above-revision", "N", "also raise revisions above N, such as the highest fencing token in use",
                 Argument::Kind::kNumber}},
      .summary = "restore a backup into an empty cluster",
      .details =
          "REPO is a directory or an rclone:REMOTE:PATH that backup has written. Its newest restore point is\n"
          "restored, unless --at chooses another. With - as REPO, restore reads a backup's tar archive from\n"
          "standard input. Either way, it needs room for the uncompressed data in TMPDIR.\n\n"
          "The whole backup is verified before anything is written. The cluster must have no keys, but may\n"
          "have a different number of nodes and shards than the one that was backed up.\n\n"
          "The restore first reserves disk space on the nodes. If a node lacks the space, the command waits\n"
          "for --timeout (default 30s), and then fails without having written anything.\n\n"
          "What is restored:\n"
          "  keys       Each keeps its version, and gets the TTL that it had left at the time of the backup.\n"
          "             New versions, and the numbers of messages and events, jump above all earlier ones.\n"
          "  users      Users, roles and tokens are restored first.\n"
          "  keyspaces  An etcd keyspace opens once it is complete, and its watchers must list again.\n"
          "             If the cluster has a keyspace of the same name, add --skip-keyspaces to keep the\n"
          "             cluster's keyspaces, or --replace to discard that one.\n"
          "  actors     Durable actors come last.\n\n"
          "Until the restore has finished, the calls of applications fail with UNAVAILABLE. Clients of the\n"
          "cluster that was backed up then move to this one, if it has their endpoints.\n\n"
          "To resume an interrupted restore, repeat it with --again. Data that needed a login is restored\n"
          "only into a cluster that needs one too, unless you add --allow-unprotected.\n\n"
          "With -o json, the result includes written_keys, kept_keys, differing_keys, revisions_above,\n"
          "actors, actor_bytes, queued_messages, keyspaces, keyspace_bytes and kept_keyspaces.",
      .examples =
          "restore /srv/backup\n"
          "restore rclone:s3:acme/troupe --at=2027-03-01T14:05:00Z\n"
          "restore /srv/backup --again\n"
          "restore /srv/backup --keyspace=blue --replace\n"
          "restore - <backup.tar"};
}

}  // namespace troupe
