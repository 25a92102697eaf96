#include "apps/cli/backup/backup_reader.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "clients/cpp/internal/calls/backup_wire.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {
namespace {

constexpr int kMinKeyPartBytes = 256 << 10;

// `bytes` begins at a key of a serialized RestoreKeysRequest. Returns the size of the fewest whole keys that have
// kMinKeyPartBytes, or 0 if there are not enough.
size_t SizeOfFirstPart(std::string_view bytes) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  for (int size = 0; in.CurrentPosition() < kMinKeyPartBytes;) {
    if (in.ReadTag() == 0 || !in.ReadVarintSizeAsInt(&size) || !in.Skip(size)) return 0;
  }
  return static_cast<size_t>(in.CurrentPosition());
}

}  // namespace

absl::StatusOr<BackupReader> BackupReader::Open(std::string place, Loader load) {
  BackupReader reader(std::move(place), std::move(load));
  const absl::StatusOr<std::string> text = reader.Load(kBackupManifestName, kMaxBackupManifestBytes);
  if (!text.ok()) return text.status();
  absl::StatusOr<BackupManifest> manifest = DecodeManifest(*text, reader.place_ + kBackupManifestName);
  if (!manifest.ok()) return manifest.status();
  reader.manifest_ = *std::move(manifest);
  return reader;
}

absl::Status BackupReader::ReadKeys(const BackupFile& bucket, const KeySink& take) const {
  if (merged_keys_ != nullptr) return merged_keys_(take);
  // The manifest has only the checksum of the whole file, so a first pass derives one for each part.
  RunningChecksum whole;
  std::vector<uint64_t> checksums;
  absl::Status status = LoadParts(bucket, [&](std::string_view part) {
    whole.Add(part);
    checksums.push_back(ChecksumOf(part));
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  if (whole.Text() != bucket.checksum()) return ChecksumMismatch(bucket);
  size_t next = 0;
  uint64_t keys = 0;
  status = LoadParts(bucket, [&](std::string_view part) {
    kv::v1::RestoreKeysRequest some;
    if (next == checksums.size() || checksums[next] != ChecksumOf(part) ||
        !some.ParseFromArray(part.data(), static_cast<int>(part.size()))) {
      return ChecksumMismatch(bucket);
    }
    ++next;
    keys += static_cast<uint64_t>(some.keys_size());
    return take(TakeBackupKeys(some));
  });
  if (!status.ok() || keys == bucket.keys()) return status;
  return absl::DataLossError(absl::StrCat(place_, bucket.file(), " has ", keys, " keys in place of ", bucket.keys()));
}

absl::StatusOr<BackupReader::SystemRows> BackupReader::ReadSystemRows(const BackupFile& entry) const {
  kv::v1::RestoreSystemRowsRequest all;
  const absl::StatusOr<std::string> bytes = Load(entry.file(), std::min<uint64_t>(entry.bytes(), kMaxBackupFileBytes));
  if (!bytes.ok()) return absl::DataLossError(bytes.status().message());
  if (HashText(ChecksumOf(*bytes)) != entry.checksum() || !all.ParseFromString(*bytes)) return ChecksumMismatch(entry);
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
  std::string bytes;
  const absl::Status loaded = load_(name, max_bytes, AppendingTo(bytes));
  if (!loaded.ok()) return LoadError(loaded, name, max_bytes);
  return bytes;
}

absl::Status BackupReader::LoadParts(const BackupFile& bucket, const ByteSink& take) const {
  std::string pending;
  absl::Status taken;
  const absl::Status loaded = load_(bucket.file(), bucket.bytes(), [&](std::string_view piece) {
    pending.append(piece);
    while (const size_t size = SizeOfFirstPart(pending)) {
      if (taken = take({pending.data(), size}); !taken.ok()) return taken;
      pending.erase(0, size);
    }
    // No key is that large.
    return pending.size() > kMaxRequestBytes ? ChecksumMismatch(bucket) : absl::OkStatus();
  });
  if (!taken.ok()) return taken;
  if (!loaded.ok()) return absl::DataLossError(LoadError(loaded, bucket.file(), bucket.bytes()).message());
  return pending.empty() ? absl::OkStatus() : take(pending);
}

absl::Status BackupReader::LoadError(const absl::Status& cause, const std::string& name, uint64_t max_bytes) const {
  if (absl::IsNotFound(cause)) return absl::NotFoundError(absl::StrCat(place_, name, " is missing"));
  if (!absl::IsOutOfRange(cause)) return cause;
  return absl::DataLossError(
      absl::StrCat(place_, name, " is damaged: it is too large; the limit is ", Grouped(max_bytes), " bytes"));
}

absl::Status BackupReader::ChecksumMismatch(const BackupFile& entry) const {
  return absl::DataLossError(absl::StrCat(place_, entry.file(), " is damaged: checksum mismatch"));
}

}  // namespace troupe
