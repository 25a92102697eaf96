#include "apps/cli/backup/backup_directory.h"

#include <fcntl.h>
#include <google/protobuf/util/json_util.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <sstream>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "apps/cli/shell/line_reader.h"
#include "clients/cpp/backup_wire.h"
#include "kvstore/directory/data_dir_io.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/slots.h"
#include "support/file.h"
#include "support/text.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {
namespace {

constexpr char kManifest[] = "MANIFEST";
constexpr char kLock[] = "LOCK";
constexpr char kNewManifest[] = "MANIFEST.tmp";
constexpr char kKeys[] = ".keys";
constexpr char kSystemFilePrefix[] = "system-";
constexpr char kSystemFileSuffix[] = ".rows";
constexpr uint32_t kFormatWithoutSystemRows = 1;
constexpr uint32_t kFormatWithoutActors = 2;
constexpr size_t kChecksumDigits = 16;
constexpr size_t kMaxBucketBytes = size_t{1} << 30;
// A manifest that lists all buckets has about 200 kB.
constexpr size_t kMaxManifestBytes = 4 << 20;

std::string ChecksumText(const std::string& bytes) {
  return absl::StrCat(absl::Hex(ChecksumOf(bytes), absl::kZeroPad16));
}

// OK if `cause` is.
absl::Status Failed(const char* doing, const std::string& path, const absl::Status& cause) {
  return cause.ok() ? cause : absl::InternalError(absl::StrCat("cannot ", doing, " ", path, ": ", cause.message()));
}

absl::Status WriteFile(const std::string& path, const std::string& bytes) {
  return Failed("write", path, file::Write(path, bytes));
}

// Reads a regular file. Errors: kNotFound if there is none, kDataLoss if it is too large, else kInternal.
absl::StatusOr<std::string> ReadFile(const std::string& path, uint64_t max_bytes) {
  absl::StatusOr<std::string> bytes = file::Read(path, max_bytes);
  if (bytes.ok()) return bytes;
  const absl::Status& cause = bytes.status();
  if (cause == file::ErrnoStatus(ENOENT) || cause == file::ErrnoStatus(ENOTDIR))
    return absl::NotFoundError(path + " is missing");
  if (!absl::IsOutOfRange(cause)) return Failed("read", path, cause);
  return absl::DataLossError(
      absl::StrCat(path, " is damaged: it is too large; the limit is ", Grouped(max_bytes), " bytes"));
}

// Returns the JSON line of a manifest, once its checksum, syntax and depth are checked.
absl::StatusOr<std::string> VerifiedJson(const std::string& manifest) {
  std::istringstream in(manifest);
  LineReader reader(in, kMaxManifestBytes);
  std::vector<std::string> lines;
  for (std::string line; lines.size() <= 2 && reader.Next(line);) {
    line.erase(line.find_last_not_of(" \t") + 1);
    if (!line.empty()) lines.push_back(line);
  }
  if (!reader.status().ok()) return reader.status();
  if (lines.empty()) return absl::DataLossError("it is empty");
  if (lines.size() != 2 || lines[1] != ChecksumText(lines[0])) return absl::DataLossError("checksum mismatch");
  if (const auto fields = ParseJsonFields(lines[0]); !fields.ok()) return fields.status();
  return std::move(lines[0]);
}

// Whether a file's name is one that Write gives: 17-0123456789abcdef.keys. All others are the user's.
bool IsBucketFile(const std::string& name) {
  const size_t dash = name.find('-');
  return dash != std::string::npos && dash > 0 && name.size() == dash + 1 + kChecksumDigits + std::strlen(kKeys) &&
         name.find_first_not_of("0123456789") == dash &&
         name.find_first_not_of("0123456789abcdef", dash + 1) == dash + 1 + kChecksumDigits &&
         name.compare(dash + 1 + kChecksumDigits, std::string::npos, kKeys) == 0;
}

// The same for WriteSystemRows: system-0123456789abcdef.rows.
bool IsSystemFile(const std::string& name) {
  const size_t digits = std::strlen(kSystemFilePrefix);
  return name.starts_with(kSystemFilePrefix) &&
         name.find_first_not_of("0123456789abcdef", digits) == digits + kChecksumDigits &&
         name.compare(digits + kChecksumDigits, std::string::npos, kSystemFileSuffix) == 0;
}

std::set<std::string> SystemFilesOf(const BackupDirectory::Manifest& manifest) {
  std::set<std::string> files;
  if (manifest.has_system_rows()) files.insert(manifest.system_rows().file());
  for (const BackupDirectory::Manifest::Bucket& entry : manifest.actors().files()) files.insert(entry.file());
  return files;
}

absl::Status ReadListedFile(const std::string& path, const BackupDirectory::Manifest::Bucket& entry,
                            google::protobuf::Message& contents) {
  const absl::StatusOr<std::string> bytes = ReadFile(path, std::min<uint64_t>(entry.bytes(), kMaxBucketBytes));
  if (!bytes.ok()) return absl::DataLossError(bytes.status().message());
  if (ChecksumText(*bytes) == entry.checksum() && contents.ParseFromString(*bytes)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(path, " is damaged: checksum mismatch"));
}

}  // namespace

absl::StatusOr<BackupDirectory> BackupDirectory::Open(std::string path) {
  BackupDirectory directory(std::move(path));
  const std::string manifest = absl::StrCat(directory.path_, "/", kManifest);
  const absl::StatusOr<std::string> text = ReadFile(manifest, kMaxManifestBytes);
  if (absl::IsNotFound(text.status())) {
    return absl::NotFoundError(
        absl::StrCat(directory.path_, " holds no finished backup; if one was interrupted, run it again"));
  }
  if (!text.ok()) return text.status();
  const absl::StatusOr<std::string> json = VerifiedJson(*text);
  if (!json.ok()) return absl::DataLossError(absl::StrCat(manifest, " is damaged: ", json.status().message()));
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (!google::protobuf::util::JsonStringToMessage(*json, &directory.manifest_, options).ok()) {
    return absl::DataLossError(absl::StrCat(manifest, " is damaged"));
  }
  if (directory.manifest_.format() > kFormat) {
    return absl::FailedPreconditionError(absl::StrCat(manifest, " is of format ", directory.manifest_.format(),
                                                      ", which a newer troupe has written; use that one"));
  }
  for (const Manifest::Bucket& bucket : directory.manifest_.buckets()) {
    if (IsBucketFile(bucket.file())) continue;
    return absl::DataLossError(
        absl::StrCat(manifest, " is damaged: bucket ", bucket.bucket(), " has an invalid file name"));
  }
  if (!std::ranges::all_of(SystemFilesOf(directory.manifest_), IsSystemFile)) {
    return absl::DataLossError(absl::StrCat(manifest, " is damaged: the system rows have an invalid file name"));
  }
  return directory;
}

absl::StatusOr<BackupDirectory> BackupDirectory::OpenToWrite(std::string path, const std::string& cluster_id) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (error) return absl::NotFoundError(absl::StrCat("cannot use ", path, ": ", error.message()));
  BackupDirectory unused(path);
  // A directory that is not ours is left as it is, without even a LOCK.
  const bool has_manifest = std::filesystem::exists(absl::StrCat(path, "/", kManifest), error);
  absl::Status locked = has_manifest ? absl::OkStatus() : unused.CheckUnused();
  if (locked.ok()) locked = unused.Lock();
  if (!locked.ok()) return locked;
  absl::StatusOr<BackupDirectory> last = Open(std::move(path));
  if (absl::IsNotFound(last.status())) return unused;
  if (!last.ok()) return last;
  if (last->manifest_.cluster_id() != cluster_id) {
    return absl::FailedPreconditionError(absl::StrCat(last->path_, " holds the backup of another cluster, made ",
                                                      last->manifest_.made(), "; name a new directory"));
  }
  last->lock_ = std::move(unused.lock_);
  return last;
}

absl::Status BackupDirectory::Lock() {
  // NFS tells other machines only of locks on files that are open for writing.
  const int fd = open(absl::StrCat(path_, "/", kLock).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return Failed("use", path_, file::ErrnoStatus(errno));
  lock_ = std::shared_ptr<void>(nullptr, [fd](void*) { close(fd); });
  if (flock(fd, LOCK_EX | LOCK_NB) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("another backup is being written into ", path_));
}

absl::Status BackupDirectory::CheckUnused() const {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(path_, error)) {
    const std::string name = entry.path().filename();
    if (IsBucketFile(name) || IsSystemFile(name)) continue;
    if (name == kNewManifest || name == kLock || data_dir_io::IsVolumeMetadata(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(path_, " holds something else, such as ", name, "; name a new directory"));
  }
  return error ? absl::NotFoundError(absl::StrCat("cannot use ", path_, ": ", error.message())) : absl::OkStatus();
}

const BackupDirectory::Manifest::Bucket* BackupDirectory::Find(uint32_t bucket) const {
  const auto found = std::find_if(manifest_.buckets().begin(), manifest_.buckets().end(),
                                  [bucket](const Manifest::Bucket& each) { return each.bucket() == bucket; });
  return found == manifest_.buckets().end() ? nullptr : &*found;
}

absl::StatusOr<BackupDirectory::Manifest::Bucket> BackupDirectory::Write(uint32_t bucket, const Keys& keys) const {
  kv::v1::RestoreKeysRequest all;
  ContentHash hash;
  Manifest::Bucket entry;
  for (const BackupApi::Key& key : keys) {
    AddBackupKey(key, all);
    hash.Add(key.key, key.value, key.version, key.ttl_ms != 0);
    if (key.ttl_ms != 0) entry.set_has_ends(true);
  }
  // Protobuf writes no message of two gigabytes.
  if (all.ByteSizeLong() > kMaxBucketBytes) {
    return absl::OutOfRangeError(absl::StrCat("more than a gigabyte has slots ", bucket * kSlotsPerBucket, " to ",
                                              (bucket + 1) * kSlotsPerBucket - 1,
                                              ", maybe under one {tag}: take it out with troupe export"));
  }
  const std::string bytes = all.SerializeAsString();
  entry.set_bucket(bucket);
  entry.set_keys(hash.keys);
  entry.set_bytes(bytes.size());
  entry.set_checksum(ChecksumText(bytes));
  entry.set_content_hash(absl::StrCat(absl::Hex(hash.hash, absl::kZeroPad16)));
  // Another content has another name, so the files of the last backup stay until this one is finished.
  entry.set_file(absl::StrCat(bucket, "-", entry.checksum(), kKeys));
  // A bucket with leased keys is read again even if its other keys are unchanged. Rewriting its file would break the
  // previous backup if this one is interrupted.
  const Manifest::Bucket* const last = Find(bucket);
  if (last != nullptr && last->file() == entry.file() && Read(entry).ok()) return entry;
  if (absl::Status written = WriteFile(absl::StrCat(path_, "/", entry.file()), bytes); !written.ok()) return written;
  return entry;
}

absl::StatusOr<BackupDirectory::Keys> BackupDirectory::Read(const Manifest::Bucket& bucket) const {
  const std::string path = absl::StrCat(path_, "/", bucket.file());
  kv::v1::RestoreKeysRequest all;
  if (absl::Status read = ReadListedFile(path, bucket, all); !read.ok()) return read;
  if (static_cast<uint64_t>(all.keys_size()) != bucket.keys()) {
    return absl::DataLossError(absl::StrCat(path, " has ", all.keys_size(), " keys in place of ", bucket.keys()));
  }
  return TakeBackupKeys(all);
}

absl::StatusOr<BackupDirectory::Manifest::Bucket> BackupDirectory::WriteSystemRows(const SystemRows& rows) const {
  kv::v1::RestoreSystemRowsRequest all;
  AddSystemRows(rows, all);
  if (all.ByteSizeLong() > kMaxBucketBytes) return absl::OutOfRangeError("the system rows exceed a gigabyte");
  const std::string bytes = all.SerializeAsString();
  Manifest::Bucket entry;
  entry.set_keys(rows.size());
  entry.set_bytes(bytes.size());
  entry.set_checksum(ChecksumText(bytes));
  entry.set_file(absl::StrCat(kSystemFilePrefix, entry.checksum(), kSystemFileSuffix));
  // Rewriting an unchanged file would break the previous backup if this one is interrupted.
  const auto is_same = [&](const Manifest::Bucket& last) { return last.file() == entry.file(); };
  const bool listed = is_same(manifest_.system_rows()) || std::ranges::any_of(manifest_.actors().files(), is_same);
  if (listed && ReadSystemRows(entry).ok()) return entry;
  if (absl::Status written = WriteFile(absl::StrCat(path_, "/", entry.file()), bytes); !written.ok()) return written;
  return entry;
}

absl::StatusOr<BackupDirectory::SystemRows> BackupDirectory::ReadSystemRows(const Manifest::Bucket& entry) const {
  const std::string path = absl::StrCat(path_, "/", entry.file());
  kv::v1::RestoreSystemRowsRequest all;
  if (absl::Status read = ReadListedFile(path, entry, all); !read.ok()) return read;
  if (static_cast<uint64_t>(all.rows_size()) != entry.keys()) {
    return absl::DataLossError(absl::StrCat(path, " has ", all.rows_size(), " rows instead of ", entry.keys()));
  }
  return TakeSystemRows(all);
}

absl::StatusOr<BackupDirectory::SystemRows> BackupDirectory::ReadUsers() const {
  if (!manifest_.has_system_rows()) return SystemRows();
  return ReadSystemRows(manifest_.system_rows());
}

// Every release tolerates a leftover of this name, and Commit replaces it.
std::string BackupDirectory::ScratchPath() const { return absl::StrCat(path_, "/", kNewManifest); }

absl::Status BackupDirectory::Commit(Manifest manifest) {
  manifest.set_format(manifest.has_system_rows() ? kFormatWithoutActors : kFormatWithoutSystemRows);
  if (manifest.has_actors()) manifest.set_format(kFormat);
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(manifest, &json, options).ok()) {
    return absl::InternalError("the manifest cannot be written as JSON");
  }
  // The files must be durable before a manifest lists them.
  if (absl::Status synced = file::SyncDirectory(path_); !synced.ok()) return Failed("sync", path_, synced);
  const std::string path = absl::StrCat(path_, "/", kManifest);
  const absl::Status written = file::Replace(path, ScratchPath(), absl::StrCat(json, "\n", ChecksumText(json), "\n"));
  if (!written.ok()) return Failed("write", path, written);
  manifest_ = std::move(manifest);
  std::set<std::string> listed = SystemFilesOf(manifest_);
  for (const Manifest::Bucket& bucket : manifest_.buckets()) listed.insert(bucket.file());
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(path_, error)) {
    const std::string name = entry.path().filename();
    if ((IsBucketFile(name) || IsSystemFile(name)) && !listed.contains(name))
      std::filesystem::remove(entry.path(), error);
  }
  return absl::OkStatus();
}

}  // namespace troupe
