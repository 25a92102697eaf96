// backup and restore.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/backup/backup_actor_restore.h"
#include "apps/cli/backup/backup_archive.h"
#include "apps/cli/backup/backup_directory.h"
#include "apps/cli/backup/backup_gaps.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/cluster_backup.h"
#include "apps/cli/backup/key_restore.h"
#include "apps/cli/backup/keyspace_restore.h"
#include "apps/cli/backup/restore_recorder.h"
#include "apps/cli/backup/restore_space.h"
#include "apps/cli/backup/restore_splits.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/local_path.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/cluster_version.h"
#include "support/text.h"
#include "troupe/internal/v1/auth_rows.pb.h"

namespace troupe {
namespace {

// The other end of a pipe may upload a large part, or ask for a passphrase.
constexpr absl::Duration kMaxPipeStall = absl::Minutes(10);

// Turns a closed pipe into an error that can be reported.
class IgnoredSigpipe {
 public:
  IgnoredSigpipe() = default;
  IgnoredSigpipe(const IgnoredSigpipe&) = delete;
  IgnoredSigpipe& operator=(const IgnoredSigpipe&) = delete;
  ~IgnoredSigpipe() { signal(SIGPIPE, previous_); }

 private:
  const sighandler_t previous_ = signal(SIGPIPE, SIG_IGN);
};

ArchiveStream StandardStream(CommandCall call, int fd) {
  return {fd, std::max(kMaxPipeStall, call.invocation.settings.patience), call.print.console().interrupted};
}

ExitCode FilesFailed(CommandCall call, const absl::Status& status) {
  if (absl::IsCancelled(status)) return call.print.Interrupted();
  const absl::string_view why = status.message();
  return call.print.Error(Escaped({why.data(), why.size()}),
                          absl::IsDataLoss(status) ? ExitCode::kUnhealthy : ExitCode::kUsage);
}

// Whether `source` can name a backup to read: a local directory, or - for an archive on standard input.
absl::Status CheckBackupSource(CommandCall call, const std::string& source) {
  if (source != "-") return CheckLocalPath(source);
  if (call.print.console().values == nullptr) return absl::InvalidArgumentError("standard input cannot be read here");
  if (isatty(STDIN_FILENO) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError("standard input is a terminal; pipe or redirect an archive into the command");
}

absl::StatusOr<BackupReader> OpenBackup(CommandCall call, const std::string& source) {
  const bool piped = source == "-";
  if (piped) call.print.console().values = nullptr;
  absl::StatusOr<BackupReader> backup =
      piped ? ReadBackupArchive(StandardStream(call, STDIN_FILENO)) : BackupDirectory::OpenToRead(source);
  if (backup.ok() && backup->manifest().incomplete()) {
    call.print.Note("warning: this backup is incomplete: it was made during an unfinished restore or import");
  }
  return backup;
}

uint64_t BytesOfFiles(const google::protobuf::RepeatedPtrField<BackupFile>& files) {
  uint64_t bytes = 0;
  for (const BackupFile& file : files) bytes += file.bytes();
  return bytes;
}

std::string ActorsText(const BackupManifest& manifest) {
  if (!manifest.has_actors()) return "";
  const uint64_t queued = manifest.actors().queued_messages();
  return absl::StrCat(", ", Counted(manifest.actors().count(), "actor", "actors"),
                      queued == 0 ? "" : " and " + Counted(queued, "queued message", "queued messages"));
}

std::string KeyspacesText(const BackupManifest& manifest) {
  const uint64_t count = manifest.keyspaces().count();
  return count == 0 ? "" : ", " + Counted(count, "etcd keyspace", "etcd keyspaces");
}

// What a summary says besides the contents of the manifest.
struct BackupOutcome {
  std::optional<bool> point_in_time = std::nullopt;
  uint64_t raised_revision = 0;
  std::optional<BackupApi::RestoredKeys> restored_keys = std::nullopt;
  bool kept_actors = false;
  uint64_t kept_keyspaces = 0;
};

// What a restore has found in the cluster, and left as it is.
std::string KeptText(const BackupManifest& manifest, const BackupOutcome& outcome) {
  const BackupApi::RestoredKeys keys = outcome.restored_keys.value_or(BackupApi::RestoredKeys());
  std::string text;
  if (keys.kept != 0) text += "; kept " + Counted(keys.kept, "existing key", "existing keys");
  if (keys.differing != 0) text += ", of which " + Counted(keys.differing, "differs", "differ") + " from the backup";
  if (outcome.kept_actors) text += "; kept " + Counted(manifest.actors().count(), "actor", "actors");
  if (outcome.kept_keyspaces != 0) text += "; kept " + Counted(outcome.kept_keyspaces, "keyspace", "keyspaces");
  return text;
}

ExitCode Summary(Printer& print, std::string_view done, const BackupManifest& manifest, BackupOutcome outcome = {}) {
  uint64_t keys = 0;
  for (const BackupFile& bucket : manifest.buckets()) keys += bucket.keys();
  const uint64_t key_bytes = BytesOfFiles(manifest.buckets());
  const uint64_t actor_bytes = BytesOfFiles(manifest.actors().files());
  const uint64_t keyspace_bytes = manifest.keyspaces().count() == 0 ? 0 : BytesOfFiles(manifest.keyspaces().files());
  if (print.format() == Format::kJson) {
    JsonObject json;
    json.Bool("ok", true).Number("keys", keys).Number("bytes", key_bytes);
    if (const auto& counts = outcome.restored_keys; counts.has_value()) {
      json.Number("written_keys", counts->written).Number("kept_keys", counts->kept);
      json.Number("differing_keys", counts->differing);
    }
    if (outcome.kept_actors) json.Number("kept_actors", manifest.actors().count());
    if (manifest.has_system_rows()) json.Number("system_rows", manifest.system_rows().keys());
    if (manifest.has_actors()) {
      json.Number("actors", manifest.actors().count()).Number("actor_bytes", actor_bytes);
      json.Number("queued_messages", manifest.actors().queued_messages());
    }
    if (manifest.keyspaces().count() != 0) {
      json.Number("keyspaces", manifest.keyspaces().count()).Number("keyspace_bytes", keyspace_bytes);
    }
    if (outcome.kept_keyspaces != 0) json.Number("kept_keyspaces", outcome.kept_keyspaces);
    if (manifest.leased_keys() != 0) json.Number("skipped_leased_keys", manifest.leased_keys());
    if (outcome.raised_revision != 0) json.Id("revisions_above", outcome.raised_revision);
    if (outcome.point_in_time.has_value()) json.Bool("point_in_time", *outcome.point_in_time);
    if (manifest.incomplete()) json.Bool("incomplete", true);
    print.Line(json.ToString());
    return ExitCode::kDone;
  }
  const uint64_t written = outcome.restored_keys.has_value() ? outcome.restored_keys->written : keys;
  const uint64_t bytes = key_bytes + (outcome.kept_actors ? 0 : actor_bytes) + keyspace_bytes;
  std::string text =
      absl::StrCat(Absl(done), " ",
                   manifest.keyspaces().count() == 0 ? Counted(written, "key", "keys")
                                                     : Counted(written, "native key", "native keys"),
                   written == keys ? ", " + SizeText(bytes) : "", outcome.kept_actors ? "" : ActorsText(manifest),
                   KeyspacesText(manifest), manifest.has_system_rows() ? ", with users and roles" : "",
                   KeptText(manifest, outcome), SkippedLeasedKeys(manifest.leased_keys()));
  if (outcome.point_in_time.has_value()) {
    text += *outcome.point_in_time ? "; one point in time"
                                   : "; shards were read at different times, since the cluster version is below 11";
  }
  if (manifest.incomplete()) text += "; incomplete";
  print.Ok(text);
  return ExitCode::kDone;
}

absl::Status VerifyBucketFile(CommandCall call, const BackupReader& backup, const BackupFile& bucket) {
  return backup.ReadKeys(bucket, [&](const BackupReader::Keys&) {
    return call.print.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
  });
}

ExitCode VerifyBackup(CommandCall call) {
  const std::string& source = call.invocation.arguments[0].text;
  if (absl::Status usable = CheckBackupSource(call, source); !usable.ok()) return UsageError(call, usable.message());
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  ProgressLine progress(call.print.console(), "verified");
  uint64_t damaged = 0;
  for (const BackupFile& bucket : backup->manifest().buckets()) {
    const absl::Status whole = VerifyBucketFile(call, *backup, bucket);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!whole.ok()) {
      FilesFailed(call, whole);
      ++damaged;
    }
    progress.Add(bucket.keys());
  }
  progress.Count("row of actors or keyspaces", "rows of actors and keyspaces");
  auto files = backup->manifest().actors().files();
  files.MergeFrom(backup->manifest().keyspaces().files());
  for (const BackupFile& file : files) {
    if (const auto rows = backup->ReadSystemRows(file); !rows.ok()) {
      FilesFailed(call, rows.status());
      ++damaged;
    }
    progress.Add(file.keys());
    if (call.print.interrupted()) return call.print.Interrupted();
  }
  const auto system_rows = backup->ReadUsers();
  if (!system_rows.ok()) {
    FilesFailed(call, system_rows.status());
    ++damaged;
  }
  if (damaged == 0) return Summary(call.print, "intact:", backup->manifest());
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Bool("ok", false).Number("damaged_files", damaged).ToString());
  }
  return ExitCode::kUnhealthy;
}

bool RequiresEtcdLogin(const BackupReader::SystemRows& users) {
  return std::ranges::count(users, kEtcdLoginRequiredKey, &BackupApi::SystemRow::key) > 0;
}

// For a restore that leaves out the backup's users.
void WarnOfUnprotectedKeyspaces(CommandCall call, const BackupReader& backup) {
  const absl::StatusOr<BackupReader::SystemRows> users = backup.ReadUsers();
  if (!users.ok() || !RequiresEtcdLogin(*users) || call.invocation.Has("--skip-keyspaces")) return;
  call.print.Note(
      "warning: the backup's keyspaces needed a login, but its users are not restored; unless this cluster needs a "
      "login "
      "too, anybody can use their keys; check with `etcdctl auth status`");
}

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
  if (absl::IsFailedPrecondition(restored) || absl::IsUnimplemented(restored)) {
    return call.print.Error(
        "the backup has users and roles, which need cluster version 7; nothing was restored; upgrade all nodes and run "
        "`troupe upgrade finalize`, or restore only the keys with --skip-users",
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
// revision that all have passed, or 0 if the node cannot raise revisions.
absl::StatusOr<uint64_t> RaiseRevisions(CommandCall call, const BackupManifest& manifest, Patience& patience) {
  uint64_t highest = call.invocation.NumberOf("--above-revision", 0);
  for (const BackupManifest::Shard& shard : manifest.shards()) highest = std::max(highest, shard.revision());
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

// The buckets of the previous backup whose files can be kept if their hashes are unchanged. This reads the files, so it
// comes before the snapshot. Stops early if the command is interrupted.
BucketFiles FindReusableBuckets(CommandCall call, const BackupDirectory& directory) {
  BucketFiles reusable;
  for (const BackupFile& bucket : directory.previous().buckets()) {
    if (call.print.interrupted()) break;
    // TTLs run down, so such buckets are read again, as are those whose file is damaged or missing.
    if (!bucket.has_ends() && directory.HasIntact(bucket)) reusable[bucket.bucket()] = bucket;
  }
  return reusable;
}

ExitCode WriteBackup(CommandCall call, const KvApi::ClusterStatus& cluster, BackupWriter& writer, BucketFiles reusable,
                     Printer& summary) {
  if (call.print.interrupted()) return call.print.Interrupted();
  BackupGaps gaps(call, cluster.cluster_version, writer.replaces_backup());
  if (const ExitCode code = gaps.Check(); code != ExitCode::kDone) return code;
  BackupManifest manifest;
  manifest.set_cluster_id(cluster.cluster_id);
  manifest.set_made(absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(), absl::UTCTimeZone()));
  ClusterBackup backup(call, cluster.shards, writer, std::move(reusable));
  const absl::Status copied = backup.AddTo(manifest);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!copied.ok()) return call.print.Failed(copied, Printer::Effect::kReads, backup.failed_shard());
  if (const ExitCode code = gaps.Check(backup.SkippedKeyspaces()); code != ExitCode::kDone) {
    writer.Discard();
    return code;
  }
  manifest.set_incomplete(!gaps.empty());
  manifest.set_stored_bytes(StoredBytesOfCluster(call.api, call.invocation.settings.timeout).value_or(0));
  if (absl::Status committed = writer.Commit(manifest); !committed.ok()) return FilesFailed(call, committed);
  call.print.console().ClearProgress();
  return Summary(summary, "backed up", manifest, {.point_in_time = backup.point_in_time()});
}

ExitCode BackUpToDirectory(CommandCall call, const std::string& path) {
  if (absl::Status local = CheckLocalPath(path); !local.ok()) return UsageError(call, local.message());
  const auto cluster = call.api.GetStatus(call.invocation.settings.timeout);
  if (!cluster.ok()) return call.print.Failed(cluster.status(), Printer::Effect::kReads);
  const auto directory = BackupDirectory::OpenToWrite(path, cluster->cluster_id);
  if (!directory.ok()) return FilesFailed(call, directory.status());
  return WriteBackup(call, *cluster, **directory, FindReusableBuckets(call, **directory), call.print);
}

ExitCode BackUpToStandardOutput(CommandCall call) {
  Console& console = call.print.console();
  if (console.out_is_terminal) {
    return UsageError(call, "standard output is a terminal; pipe or redirect the archive, as in: backup - >backup.tar");
  }
  const auto cluster = call.api.GetStatus(call.invocation.settings.timeout);
  if (!cluster.ok()) return call.print.Failed(cluster.status(), Printer::Effect::kReads);
  console.out.flush();
  const IgnoredSigpipe ignored;
  const ArchiveStream out = StandardStream(call, STDOUT_FILENO);
  BackupArchiveWriter writer(out);
  Console errors{.out = console.err, .err = console.err};
  Printer summary(errors, call.invocation.settings, "");
  return WriteBackup(call, *cluster, writer, {}, summary);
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
  const auto page = call.api.List({.page_size = 1, .keys_only = true}, call.invocation.settings.timeout);
  if (!page.ok()) return page.status();
  if (page->entries.empty() || AddsToCluster(call)) return !page->entries.empty();
  return absl::AlreadyExistsError(
      "the cluster has keys already, and a backup is restored into an empty one; to resume an interrupted restore, or "
      "to write only the keys that are missing, add --again");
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

// Nodes of release 0.4 would neither honour, show nor revoke the permission.
absl::Status CheckRolesFit(const BackupReader::SystemRows& rows, uint32_t cluster_version) {
  const auto is_too_new = [](const BackupApi::SystemRow& row) {
    internal::v1::UserRow user;
    if (row.key.starts_with("{auth}user/")) return user.ParseFromString(row.value) && !user.keyspace().empty();
    internal::v1::RoleRow role;
    return row.key.starts_with("{auth}role/") && role.ParseFromString(row.value) && !role.manage().empty();
  };
  if (cluster_version >= kManageAndKeyspaceGrantsVersion || std::ranges::none_of(rows, is_too_new)) {
    return absl::OkStatus();
  }
  return absl::AlreadyExistsError(
      absl::StrCat("the backup has a role with --manage or a user with --keyspace, which needs cluster version ",
                   kManageAndKeyspaceGrantsVersion,
                   "; nothing was restored; upgrade all nodes and run `troupe upgrade finalize`, or use --skip-users"));
}

absl::Status CheckEtcdUsersFit(const BackupReader::SystemRows& rows, uint32_t cluster_version) {
  const auto is_too_new = [](const BackupApi::SystemRow& row) { return IsRowOfEtcdUsers(row.key, row.value); };
  if (cluster_version >= kEtcdAuthVersion || std::ranges::none_of(rows, is_too_new)) return absl::OkStatus();
  return absl::AlreadyExistsError(
      absl::StrCat("the backup has users or roles of etcd's API, which need cluster version ", kEtcdAuthVersion,
                   "; nothing was restored; upgrade all nodes and run `troupe upgrade finalize`, or use --skip-users"));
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
  absl::Status fits = recorder.CheckCluster(*status, *has_keys);
  if (fits.ok()) fits = actors.CheckCluster(status->cluster_version, AddsToCluster(call));
  if (fits.ok()) fits = keyspaces.CheckCluster(status->cluster_version, AddsToCluster(call));
  if (fits.ok()) fits = CheckRolesFit(system_rows, status->cluster_version);
  if (fits.ok()) fits = CheckEtcdUsersFit(system_rows, status->cluster_version);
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
  if (!*has_keys && status->cluster_version >= kSplitVersion) {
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
  KeyRestore keys(call, progress, *has_keys, status->cluster_version);
  absl::Status written = recorder.Begin();
  if (written.ok()) written = keyspaces.CreateClosed();
  if (written.ok()) written = keys.Write(backup);
  if (written.ok()) written = keyspaces.WriteAndOpen();
  // Last, because actors begin to run at once, and may read the keys.
  if (written.ok()) written = actors.Write();
  if (written.ok()) written = FinishRestore(call, backup.manifest(), recorder, patience);
  if (!written.ok()) return RestoreFailed(call, written, Printer::Effect::kWrites);
  restored.mutable_keyspaces()->set_count(keyspaces.written());
  return Summary(call.print, "restored", restored,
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
  const absl::StatusOr<BackupReader> backup = OpenBackup(call, source);
  if (!backup.ok()) return FilesFailed(call, backup.status());
  ProgressLine progress(call.print.console(), "restored");
  Patience patience(call, progress);
  KeyspaceRestore keyspaces(call, *backup, patience, progress);
  if (absl::Status whole = keyspaces.VerifyFiles(); !whole.ok()) return FilesFailed(call, whole);
  WarnOfUnprotectedKeyspaces(call, *backup);
  absl::Status written = keyspaces.CheckCluster(status->cluster_version, AddsToCluster(call));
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

static ExitCode RunBackup(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  return arguments[0].text == "-" ? BackUpToStandardOutput(call) : BackUpToDirectory(call, arguments[0].text);
}

// A directory holds one backup, and the earlier one may be the only place where deleted data still exists.
static std::string BackupConsequence(CommandCall call) {
  const std::string& path = call.invocation.arguments[0].text;
  if (path == "-") return "";
  const absl::StatusOr<BackupReader> earlier = BackupDirectory::OpenToRead(path);
  if (!earlier.ok()) return "";
  return absl::StrCat("This permanently replaces the backup in ", Escaped(path), ", which was made at ",
                      Escaped(earlier->manifest().made()), ".");
}

Command DefineBackup() {
  return {.name = "backup",
          .run = RunBackup,
          .consequence = BackupConsequence,
          .usage = "DIR [--allow-incomplete], or: backup verify DIR",
          .arguments = {{.name = "DIR"}},
          .flags = {{"--allow-incomplete", "", "back up during an unfinished restore or import, to a new DIR or -"}},
          .subcommands = {{"verify", VerifyBackup, "check a backup", {{"DIR"}}, {}, /*needs_cluster=*/false}},
          .summary = "back up the cluster's data, or verify a backup",
          .details =
              "A backup holds the keys with their values, versions and TTLs, and the users, durable actors and\n"
              "etcd keyspaces, all from one point in time. It leaves out native leases and the keys that are\n"
              "attached to them, such as locks. Below cluster version 11, each shard is read at a different\n"
              "time, and the summary says so.\n\n"
              "DIR is a directory on this machine. If it holds an earlier backup, the new one replaces it, and\n"
              "only changed keys and keys with TTLs are copied. An interrupted backup leaves the earlier one\n"
              "intact. With - as DIR, backup writes a tar archive to standard output.\n\n"
              "\"backup verify DIR\" checks the files of a backup, and needs no cluster. With - as DIR, it reads\n"
              "an archive from standard input.\n\n"
              "The command fails after --timeout (default 30s) without progress, but waits up to 10 minutes for\n"
              "a stalled pipe. The exit code is 6 if the backup would be incomplete, or verify finds damage.",
          .examples =
              "backup /srv/backup\n"
              "backup - >backup.tar\n"
              "backup verify /srv/backup"};
}

static absl::Status CheckRestore(Invocation& invocation) {
  if (invocation.Has("--abandon") == invocation.arguments.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(invocation.arguments.empty() ? "restore needs DIR" : "--abandon takes no DIR");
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
  // An archive may take hours to arrive, so this is also checked first.
  if (source == "-") {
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
  if (call.invocation.Has("--skip-users")) {
    WarnOfUnprotectedKeyspaces(call, *backup);
    system_rows->clear();
  }
  return RestoreBackup(call, *backup, *system_rows);
}

// Without --replace, --again and --mix, a restore refuses to touch a cluster's existing data.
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
  if (AddsToCluster(call)) {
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
      .usage = "DIR [--FLAG...], or: restore --abandon",
      .arguments = {{.name = "DIR", .optional = true}},
      .flags = {{"--again", "", "resume a restore: write missing keys, even deleted ones, and keep the rest"},
                {"--mix", "", "like --again, even if another backup was restored into the cluster"},
                {"--abandon", "", "give up an unfinished restore, and let the cluster serve what it has"},
                {"--skip-users", "", "keep the cluster's users, roles and tokens instead of restoring the backup's"},
                {"--skip-actors", "", "keep the cluster's durable actors instead of restoring the backup's"},
                {"--skip-keyspaces", "", "keep the cluster's etcd keyspaces instead of restoring the backup's"},
                {"--skip-space-check", "", "begin even if the nodes seem to lack the disk space"},
                {"--keyspace", "NAME", "restore only this etcd keyspace, also into a cluster in use; repeatable"},
                {"--replace", "", "discard the cluster's etcd keyspaces that have the restored ones' names"},
                {"--above-revision", "N", "also raise revisions above N, such as the highest fencing token in use",
                 Argument::Kind::kNumber}},
      .summary = "restore a backup into an empty cluster",
      .details =
          "DIR is a directory that backup has written. With - as DIR, restore reads a backup's tar\n"
          "archive from standard input, and needs room for it in TMPDIR.\n\n"
          "The whole backup is verified before anything is written. The cluster must have no keys, but may\n"
          "have a different number of nodes and shards than the one that was backed up.\n\n"
          "The restore first reserves disk space on the nodes. If a node lacks the space, the command waits\n"
          "for --timeout (default 30s), and then fails without having written anything.\n\n"
          "What is restored:\n"
          "  keys       Each keeps its version, and gets the TTL that it had left at the time of the backup.\n"
          "             Later writes get versions that are more than 2^32 above all those in the backup.\n"
          "  users      Users, roles and tokens are restored first.\n"
          "  keyspaces  An etcd keyspace opens once it is complete, and its watchers must list again.\n"
          "             If the cluster has a keyspace of the same name, add --skip-keyspaces to keep the\n"
          "             cluster's keyspaces, or --replace to discard that one.\n"
          "  actors     Durable actors come last.\n\n"
          "Until the restore has finished, the calls of applications fail with UNAVAILABLE. Clients of the\n"
          "cluster that was backed up then move to this one, if it has their endpoints.\n\n"
          "To resume an interrupted restore, repeat it with --again. That writes the missing keys, and a\n"
          "key that exists keeps its value. So to undo a write, delete the key and restore with --again.\n\n"
          "With -o json, the result includes written_keys, kept_keys, differing_keys, revisions_above,\n"
          "actors, actor_bytes, queued_messages, keyspaces, keyspace_bytes and kept_keyspaces.",
      .examples =
          "restore /srv/backup\n"
          "restore /srv/backup --again\n"
          "restore /srv/backup --keyspace=blue --replace\n"
          "restore - <backup.tar"};
}

}  // namespace troupe
