#include "apps/cli/backup/backup_command.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "support/text.h"

namespace troupe {
namespace {

// The other end of a pipe may upload a large part, or ask for a passphrase.
constexpr absl::Duration kMaxPipeStall = absl::Minutes(10);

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

}  // namespace

ArchiveStream StandardStream(CommandCall call, int fd) {
  return {fd, std::max(kMaxPipeStall, call.invocation.settings.patience), call.print.console().interrupted};
}

std::shared_ptr<Destination> DestinationOf(CommandCall call, const std::string& name) {
  return MakeDestination(name, call.invocation.settings.patience, call.print.console().interrupted);
}

ExitCode FilesFailed(CommandCall call, const absl::Status& status) {
  if (absl::IsCancelled(status)) return call.print.Interrupted();
  const absl::string_view why = status.message();
  return call.print.Error(Escaped({why.data(), why.size()}),
                          absl::IsDataLoss(status) ? ExitCode::kUnhealthy : ExitCode::kUsage);
}

std::string KeptText(const BackupManifest& manifest, const BackupOutcome& outcome) {
  const BackupApi::RestoredKeys keys = outcome.restored_keys.value_or(BackupApi::RestoredKeys());
  std::string text;
  if (keys.kept != 0) text += "; kept " + Counted(keys.kept, "existing key", "existing keys");
  if (keys.differing != 0) text += ", of which " + Counted(keys.differing, "differs", "differ") + " from the backup";
  if (outcome.kept_actors) text += "; kept " + Counted(manifest.actors().count(), "actor", "actors");
  if (outcome.kept_keyspaces != 0) text += "; kept " + Counted(outcome.kept_keyspaces, "keyspace", "keyspaces");
  return text;
}

ExitCode PrintBackupSummary(Printer& print, std::string_view done, const BackupManifest& manifest,
                            BackupOutcome outcome) {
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
    if (outcome.point_in_time) json.Bool("point_in_time", true);
    if (manifest.incomplete()) json.Bool("incomplete", true);
    print.Line(json.Text("time", manifest.made()).ToString());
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
  if (outcome.point_in_time) text += "; one point in time";
  if (outcome.shows_time) text += ": " + Harmless(manifest.made());
  if (manifest.incomplete()) text += "; incomplete";
  print.Ok(text);
  return ExitCode::kDone;
}

absl::Status VerifyBucketFile(CommandCall call, const BackupReader& backup, const BackupFile& bucket) {
  if (backup.verified()) return absl::OkStatus();
  return backup.ReadKeys(bucket, [&](const BackupReader::Keys&) {
    return call.print.interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus();
  });
}

}  // namespace troupe
