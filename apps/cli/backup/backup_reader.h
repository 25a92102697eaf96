// Reads a finished backup, and checks each file against the manifest.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

class BackupReader {
 public:
  using Keys = std::vector<BackupApi::Key>;
  using SystemRows = std::vector<BackupApi::SystemRow>;
  // Returns the contents of a file: kNotFound if there is none, and kOutOfRange if it is too large. The message of any
  // other error is complete.
  using Loader = std::function<absl::StatusOr<std::string>(const std::string& name, uint64_t max_bytes)>;

  // `place` precedes the name of a file in messages. Errors are those of DecodeManifest, and:
  //   kNotFound: there is no MANIFEST.
  //   kInternal: it cannot be read.
  static absl::StatusOr<BackupReader> Open(std::string place, Loader load);

  const BackupManifest& manifest() const { return manifest_; }
  // kDataLoss: the file is gone, or not as it was written.
  absl::StatusOr<Keys> Read(const BackupFile& bucket) const;
  absl::StatusOr<SystemRows> ReadSystemRows(const BackupFile& entry) const;
  // None if the backup has no such file.
  absl::StatusOr<SystemRows> ReadUsers() const;

 private:
  BackupReader(std::string place, Loader load) : place_(std::move(place)), load_(std::move(load)) {}

  absl::StatusOr<std::string> Load(const std::string& name, uint64_t max_bytes) const;
  absl::Status Parse(const BackupFile& entry, google::protobuf::Message& contents) const;

  std::string place_;
  Loader load_;
  BackupManifest manifest_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_READER_H_
