#include "apps/cli/backup/backup_reader.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clients/cpp/backup_wire.h"
#include "kvstore/keyspace/content_hash.h"
#include "support/text.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

absl::StatusOr<BackupReader> BackupReader::Open(std::string place, Loader load) {
  BackupReader reader(std::move(place), std::move(load));
  const absl::StatusOr<std::string> text = reader.Load(kBackupManifestName, kMaxBackupManifestBytes);
  if (!text.ok()) return text.status();
  absl::StatusOr<BackupManifest> manifest = DecodeManifest(*text, reader.place_ + kBackupManifestName);
  if (!manifest.ok()) return manifest.status();
  reader.manifest_ = *std::move(manifest);
  return reader;
}

absl::StatusOr<BackupReader::Keys> BackupReader::Read(const BackupFile& bucket) const {
  kv::v1::RestoreKeysRequest all;
  if (absl::Status parsed = Parse(bucket, all); !parsed.ok()) return parsed;
  if (static_cast<uint64_t>(all.keys_size()) != bucket.keys()) {
    return absl::DataLossError(
        absl::StrCat(place_, bucket.file(), " has ", all.keys_size(), " keys in place of ", bucket.keys()));
  }
  return TakeBackupKeys(all);
}

absl::StatusOr<BackupReader::SystemRows> BackupReader::ReadSystemRows(const BackupFile& entry) const {
  kv::v1::RestoreSystemRowsRequest all;
  if (absl::Status parsed = Parse(entry, all); !parsed.ok()) return parsed;
  if (static_cast<uint64_t>(all.rows_size()) != entry.keys()) {
    return absl::DataLossError(
        absl::StrCat(place_, entry.file(), " has ", all.rows_size(), " rows instead of ", entry.keys()));
  }
  return TakeSystemRows(all);
}

absl::StatusOr<BackupReader::SystemRows> BackupReader::ReadUsers() const {
  if (!manifest_.has_system_rows()) return SystemRows();
  return ReadSystemRows(manifest_.system_rows());
}

absl::StatusOr<std::string> BackupReader::Load(const std::string& name, uint64_t max_bytes) const {
  absl::StatusOr<std::string> bytes = load_(name, max_bytes);
  if (absl::IsNotFound(bytes.status())) return absl::NotFoundError(absl::StrCat(place_, name, " is missing"));
  if (!absl::IsOutOfRange(bytes.status())) return bytes;
  return absl::DataLossError(
      absl::StrCat(place_, name, " is damaged: it is too large; the limit is ", Grouped(max_bytes), " bytes"));
}

absl::Status BackupReader::Parse(const BackupFile& entry, google::protobuf::Message& contents) const {
  const absl::StatusOr<std::string> bytes = Load(entry.file(), std::min<uint64_t>(entry.bytes(), kMaxBackupFileBytes));
  if (!bytes.ok()) return absl::DataLossError(bytes.status().message());
  if (HashText(ChecksumOf(*bytes)) == entry.checksum() && contents.ParseFromString(*bytes)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(place_, entry.file(), " is damaged: checksum mismatch"));
}

}  // namespace troupe
