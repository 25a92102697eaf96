// The files of a plain backup: those of an archive, or of a directory that release 0.7 or earlier has written. MANIFEST
// lists a file for each bucket that has keys, one for the users, and any number for actors and keyspaces. Their names
// contain their checksums. A repository has other files (repository/point_format.h).
//
// Error messages of this folder contain paths as they are; escape them before printing.
//
//   MANIFEST              a BackupManifest as one line of JSON, then a line with its checksum
//   BUCKET-CHECKSUM.keys  a serialized RestoreKeysRequest of any size, with versions and remaining TTLs
//   system-CHECKSUM.rows  a serialized RestoreSystemRowsRequest; up to about 4 MiB for actors and keyspaces
//   LOCK                  empty; locked while a backup writes to the directory
//
// A manifest's unknown fields are ignored. It is damaged if it fails its checksum, exceeds 4 MiB or 32 levels, or lists
// another kind of name. A file is damaged if it is missing, is larger than listed, or has another checksum or count.
//
// Up to 35,000 files of rows each hold one stage of one shard. The stages are restored in this order: keyspaces, under
// closed heads; queues, ticks, timeouts, dead letters and events; expiring rows; heads; suspensions and the due index.
//
// Read next: backup_writer.h and backup_reader.h, and then archive_backup.cc.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_FORMAT_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/internal/v1/export.pb.h"

struct XXH3_state_s;

namespace troupe {

using BackupManifest = internal::v1::BackupManifest;
// The manifest's entry for a file of keys or of system rows.
using BackupFile = BackupManifest::Bucket;

inline constexpr char kBackupManifestName[] = "MANIFEST";
inline constexpr char kBackupLockName[] = "LOCK";
// A manifest that lists all buckets has about 200 kB, and each file of actors adds about 110 bytes.
inline constexpr size_t kMaxBackupManifestBytes = 4 << 20;
// For files of system rows, which are parsed whole.
inline constexpr size_t kMaxBackupFileBytes = size_t{1} << 30;

// 16 hex digits.
std::string HashText(uint64_t hash);

// ChecksumOf, for bytes that come in pieces.
class RunningChecksum {
 public:
  RunningChecksum();

  void Add(std::string_view bytes);
  std::string Text() const;

 private:
  std::shared_ptr<XXH3_state_s> state_;
};

// 17-0123456789abcdef.keys and system-0123456789abcdef.rows.
std::string BucketFileName(uint32_t bucket, const std::string& checksum);
std::string SystemFileName(const std::string& checksum);
bool IsBucketFile(const std::string& name);
// None if the name is not of these two forms.
std::optional<std::string> ChecksumInFileName(const std::string& name);
std::set<std::string> ListedFileNames(const BackupManifest& manifest);
uint64_t BytesOfFiles(const google::protobuf::RepeatedPtrField<BackupFile>& files);

// The row that exists while etcd's authentication is enabled.
inline constexpr char kEtcdLoginRequiredKey[] = "{auth}etcd";

// The format of a backup of a cluster at this version. The version bounds what the cluster's rows may hold, so a
// release that reads the format restores the whole backup. Stored backups of formats 1 to 6 differ only in having fewer
// kinds of files and rows, and are read in the same way.
uint32_t BackupFormatAt(uint32_t cluster_version);

// The distant past if the manifest does not say.
absl::Time TimeOfBackup(const BackupManifest& manifest);

// The contents of MANIFEST.
absl::StatusOr<std::string> EncodeManifest(const BackupManifest& manifest);
// `path` is for messages.
//   kFailedPrecondition: it is of a newer format.
//   kDataLoss:           it is damaged, or beyond the limits of size and depth.
absl::StatusOr<BackupManifest> DecodeManifest(const std::string& text, const std::string& path);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_FORMAT_H_
