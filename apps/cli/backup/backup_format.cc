#include "apps/cli/backup/backup_format.h"

#include <google/protobuf/util/json_util.h>
#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <sstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "apps/cli/shell/line_reader.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/content_hash.h"
#include "proto/json_mapping.h"

namespace troupe {
namespace {

constexpr char kBucketFileSuffix[] = ".keys";
constexpr char kSystemFilePrefix[] = "system-";
constexpr char kSystemFileSuffix[] = ".rows";
constexpr uint32_t kPreviousBackupFormat = 7;
constexpr uint32_t kNewestBackupFormat = 8;
constexpr size_t kChecksumDigits = 16;

// Returns the JSON line of a manifest, once its checksum, syntax and depth are checked.
absl::StatusOr<std::string> VerifiedJson(const std::string& manifest) {
  std::istringstream in(manifest);
  LineReader reader(in, kMaxBackupManifestBytes);
  std::vector<std::string> lines;
  for (std::string line; lines.size() <= 2 && reader.Next(line);) {
    line.erase(line.find_last_not_of(" \t") + 1);
    if (!line.empty()) lines.push_back(line);
  }
  if (!reader.status().ok()) return reader.status();
  if (lines.empty()) return absl::DataLossError("it is empty");
  if (lines.size() != 2 || lines[1] != HashText(ChecksumOf(lines[0]))) return absl::DataLossError("checksum mismatch");
  if (const auto fields = ParseJsonFields(lines[0]); !fields.ok()) return fields.status();
  return std::move(lines[0]);
}

bool EndsWithChecksum(const std::string& name, size_t from, const char* suffix) {
  return name.find_first_not_of("0123456789abcdef", from) == from + kChecksumDigits &&
         name.compare(from + kChecksumDigits, std::string::npos, suffix) == 0;
}

bool IsSystemFile(const std::string& name) {
  return name.starts_with(kSystemFilePrefix) &&
         EndsWithChecksum(name, std::strlen(kSystemFilePrefix), kSystemFileSuffix);
}

std::set<std::string> SystemFilesOf(const BackupManifest& manifest) {
  std::set<std::string> files;
  if (manifest.has_system_rows()) files.insert(manifest.system_rows().file());
  for (const BackupFile& entry : manifest.actors().files()) files.insert(entry.file());
  for (const BackupFile& entry : manifest.keyspaces().files()) files.insert(entry.file());
  return files;
}

}  // namespace

std::string HashText(uint64_t hash) { return absl::StrCat(absl::Hex(hash, absl::kZeroPad16)); }

RunningChecksum::RunningChecksum() : state_(XXH3_createState(), XXH3_freeState) { XXH3_64bits_reset(state_.get()); }

void RunningChecksum::Add(std::string_view bytes) { XXH3_64bits_update(state_.get(), bytes.data(), bytes.size()); }

std::string RunningChecksum::Text() const { return HashText(XXH3_64bits_digest(state_.get())); }

std::string BucketFileName(uint32_t bucket, const std::string& checksum) {
  return absl::StrCat(bucket, "-", checksum, kBucketFileSuffix);
}

std::string SystemFileName(const std::string& checksum) {
  return absl::StrCat(kSystemFilePrefix, checksum, kSystemFileSuffix);
}

bool IsBucketFile(const std::string& name) {
  const size_t dash = name.find_first_not_of("0123456789");
  return dash != std::string::npos && dash > 0 && name[dash] == '-' &&
         EndsWithChecksum(name, dash + 1, kBucketFileSuffix);
}

std::optional<std::string> ChecksumInFileName(const std::string& name) {
  if (!IsBucketFile(name) && !IsSystemFile(name)) return std::nullopt;
  return name.substr(name.find('-') + 1, kChecksumDigits);
}

std::set<std::string> ListedFileNames(const BackupManifest& manifest) {
  std::set<std::string> names = SystemFilesOf(manifest);
  for (const BackupFile& bucket : manifest.buckets()) names.insert(bucket.file());
  return names;
}

uint64_t BytesOfFiles(const google::protobuf::RepeatedPtrField<BackupFile>& files) {
  uint64_t bytes = 0;
  for (const BackupFile& file : files) bytes += file.bytes();
  return bytes;
}

absl::Time TimeOfBackup(const BackupManifest& manifest) {
  absl::Time time;
  return absl::ParseTime(absl::RFC3339_full, manifest.made(), &time, nullptr) ? time : absl::InfinitePast();
}

uint32_t BackupFormatAt(uint32_t cluster_version) {
  return cluster_version >= kBackupFormat8Version ? kNewestBackupFormat : kPreviousBackupFormat;
}

absl::StatusOr<std::string> EncodeManifest(const BackupManifest& manifest) {
  const absl::StatusOr<std::string> json = MessageAsJson(manifest, {.defaults = false});
  if (!json.ok()) return absl::InternalError("the manifest cannot be written as JSON");
  return absl::StrCat(*json, "\n", HashText(ChecksumOf(*json)), "\n");
}

absl::StatusOr<BackupManifest> DecodeManifest(const std::string& text, const std::string& path) {
  const absl::StatusOr<std::string> json = VerifiedJson(text);
  if (!json.ok()) return absl::DataLossError(absl::StrCat(path, " is damaged: ", json.status().message()));
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  BackupManifest manifest;
  if (!google::protobuf::util::JsonStringToMessage(*json, &manifest, options).ok()) {
    return absl::DataLossError(absl::StrCat(path, " is damaged"));
  }
  if (manifest.format() > kNewestBackupFormat) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " is of format ", manifest.format(), ", which a newer troupe has written; use that one"));
  }
  for (const BackupFile& bucket : manifest.buckets()) {
    if (IsBucketFile(bucket.file())) continue;
    return absl::DataLossError(
        absl::StrCat(path, " is damaged: bucket ", bucket.bucket(), " has an invalid file name"));
  }
  if (!std::ranges::all_of(SystemFilesOf(manifest), IsSystemFile)) {
    return absl::DataLossError(absl::StrCat(path, " is damaged: the system rows have an invalid file name"));
  }
  return manifest;
}

}  // namespace troupe
