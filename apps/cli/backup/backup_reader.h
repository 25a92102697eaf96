// Reads a finished backup, and checks each file against the manifest.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_io.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

class BackupReader {
 public:
  using Keys = std::vector<BackupApi::Key>;
  using SystemRows = std::vector<BackupApi::SystemRow>;
  // Gives a file to the sink: kNotFound if there is none, and kOutOfRange if it is too large. The message of any other
  // error is complete.
  using Loader = std::function<absl::Status(const std::string& name, uint64_t max_bytes, const ByteSink& sink)>;
  using KeySink = std::function<absl::Status(Keys)>;
  using KeySource = std::function<absl::Status(const KeySink&)>;

  // For a restore point that was merged. Its manifest has one entry for all keys, which come from `keys`.
  BackupReader(BackupManifest manifest, Loader load, KeySource keys)
      : load_(std::move(load)), merged_keys_(std::move(keys)), manifest_(std::move(manifest)) {}

  // `place` precedes the name of a file in messages. Errors are those of DecodeManifest, and:
  //   kNotFound: there is no MANIFEST.
  //   kInternal: it cannot be read.
  static absl::StatusOr<BackupReader> Open(std::string place, Loader load);

  const BackupManifest& manifest() const { return manifest_; }
  // A restore then continues above this revision.
  void RaiseRevisions(uint64_t least) {
    for (BackupManifest::Shard& shard : *manifest_.mutable_shards())
      shard.set_revision(std::max(shard.revision(), least));
  }
  // Whether all files were checked when it was opened.
  bool verified() const { return merged_keys_ != nullptr; }

  // The rest returns kDataLoss if the file is gone, or not as it was written.

  // Gives the keys to `take` in small parts, and returns its first error. The file may have any size. No key comes from
  // a damaged file, even if that changes meanwhile.
  absl::Status ReadKeys(const BackupFile& bucket, const KeySink& take) const;
  absl::StatusOr<SystemRows> ReadSystemRows(const BackupFile& entry) const;
  // None if the backup has no such file.
  absl::StatusOr<SystemRows> ReadUsers() const;

 private:
  BackupReader(std::string place, Loader load) : place_(std::move(place)), load_(std::move(load)) {}

  absl::StatusOr<std::string> Load(const std::string& name, uint64_t max_bytes) const;
  // Gives the file to `take` in parts that consist of whole keys. The same file is always cut at the same places.
  absl::Status LoadParts(const BackupFile& bucket, const ByteSink& take) const;
  absl::Status LoadError(const absl::Status& cause, const std::string& name, uint64_t max_bytes) const;
  absl::Status ChecksumMismatch(const BackupFile& entry) const;

  std::string place_;
  Loader load_;
  KeySource merged_keys_;
  BackupManifest manifest_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_
