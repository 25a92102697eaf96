#include "apps/cli/backup/backup_archive.h"

#include <archive.h>
#include <archive_entry.h>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr uint64_t kTarBlockBytes = 512;
constexpr uint64_t kTarEndMarkerBytes = 2 * kTarBlockBytes;
// Other programs fill their last record with zeros.
constexpr uint64_t kMaxBytesAfterLastFile = 16 << 20;
// More than all attempts of one backup can write.
constexpr size_t kMaxArchiveFiles = 1'000'000;
constexpr size_t kMaxArchivedNameBytes = 64;

const char* ErrorOf(archive* failed) {
  const char* const text = archive_error_string(failed);
  return text == nullptr ? "unknown error" : text;
}

absl::Status DamagedArchive(const std::string& cause) {
  return absl::DataLossError(absl::StrCat("the archive is truncated or damaged: ", cause));
}

// Another program has packed more than a backup, which may well be intact.
absl::Status ForeignMember(const std::string& path) {
  return absl::DataLossError(absl::StrCat(
      "the archive's member ", path.substr(0, 4 * kMaxArchivedNameBytes),
      " is not a plain file of a backup; unpack the archive with tar -x, and pass the backup's directory"));
}

// None if a backup has no file of that name.
std::optional<uint64_t> MaxBytesOfFile(const std::string& name) {
  if (name == kBackupManifestName) return kMaxBackupManifestBytes;
  if (name == kBackupLockName) return 0;
  if (name.size() > kMaxArchivedNameBytes || !ChecksumInFileName(name).has_value()) return std::nullopt;
  return IsBucketFile(name) ? uint64_t{INT64_MAX} : kMaxBackupFileBytes;
}

// libarchive ignores padding, and accepts an archive without its end marker. This class checks both as well, so that
// every truncation and every changed byte outside a header is noticed. Headers have their own checksums.
class ArchiveUnpacker {
 public:
  ArchiveUnpacker(const ArchiveStream& in, ScratchFiles& to) : in_(in), to_(to) {}

  absl::Status Run() {
    archive_read_support_format_tar(archive_.get());
    const auto read = [](archive*, void* self, const void** bytes) -> la_ssize_t {
      auto& unpacker = *static_cast<ArchiveUnpacker*>(self);
      const bool filled = unpacker.ReadChunk();
      *bytes = unpacker.chunk_.data();
      return filled ? static_cast<la_ssize_t>(unpacker.chunk_.size()) : -1;
    };
    if (archive_read_open(archive_.get(), this, nullptr, read, nullptr) != ARCHIVE_OK) {
      if (!input_.ok()) return input_;
      if (received_ == 0) return absl::DataLossError("the archive is empty; check the command that should write it");
      return DamagedArchive("it is not in tar format; if it is compressed or encrypted, decode it first");
    }
    for (size_t members = 0; members <= kMaxArchiveFiles; ++members) {
      archive_entry* entry = nullptr;
      const int result = archive_read_next_header(archive_.get(), &entry);
      if (result == ARCHIVE_EOF) return CheckEnd();
      if (result != ARCHIVE_OK) return Failure();
      if (absl::Status unpacked = Unpack(entry); !unpacked.ok()) return unpacked;
    }
    return DamagedArchive("it has too many files");
  }

 private:
  static constexpr size_t kChunkBytes = 128 * kTarBlockBytes;

  bool ReadChunk() {
    chunk_.resize(kChunkBytes);
    const absl::StatusOr<size_t> bytes = in_.Read(chunk_);
    input_ = bytes.status();
    chunk_.resize(bytes.value_or(0));
    if (const size_t last = chunk_.find_last_not_of('\0'); last != std::string::npos)
      zeros_from_ = received_ + last + 1;
    received_ += chunk_.size();
    return input_.ok();
  }

  absl::Status Failure() const { return input_.ok() ? DamagedArchive(ErrorOf(archive_.get())) : input_; }

  absl::Status CheckHeader(archive_entry* entry, const std::string& directory, const std::string& name) const {
    const std::optional<uint64_t> max_bytes = MaxBytesOfFile(name);
    if (!max_bytes.has_value() || directory != directory_ || directory.starts_with("../") ||
        archive_entry_filetype(entry) != AE_IFREG || archive_entry_hardlink(entry) != nullptr ||
        archive_entry_sparse_count(entry) != 0) {
      return ForeignMember(directory + name);
    }
    if (static_cast<uint64_t>(archive_entry_size(entry)) > *max_bytes) return DamagedArchive(name + " is too large");
    return to_.files.contains(name) ? DamagedArchive(name + " occurs twice") : absl::OkStatus();
  }

  absl::Status Unpack(archive_entry* entry) {
    const FileExtent extent{to_.scratch.size(), static_cast<uint64_t>(archive_entry_size(entry))};
    data_end_ = static_cast<uint64_t>(archive_filter_bytes(archive_.get(), 0)) + extent.bytes;
    if (archive_entry_filetype(entry) == AE_IFDIR && extent.bytes == 0) return absl::OkStatus();
    const char* const stored_path = archive_entry_pathname(entry);
    const std::string path = stored_path == nullptr ? "" : stored_path;
    const std::string directory = path.substr(0, path.rfind('/') + 1);
    const std::string name = path.substr(directory.size());
    if (to_.files.empty()) directory_ = directory;
    if (absl::Status valid = CheckHeader(entry, directory, name); !valid.ok()) return valid;
    RunningChecksum checksum;
    while (to_.scratch.size() < extent.offset + extent.bytes) {
      const void* bytes = nullptr;
      size_t count = 0;
      la_int64_t offset = 0;
      if (archive_read_data_block(archive_.get(), &bytes, &count, &offset) != ARCHIVE_OK) return Failure();
      const std::string_view piece(static_cast<const char*>(bytes), count);
      checksum.Add(piece);
      if (absl::Status appended = to_.scratch.Append(piece); !appended.ok()) return appended;
    }
    if (const auto named = ChecksumInFileName(name); named.has_value() && *named != checksum.Text()) {
      return DamagedArchive(name + " fails its checksum; if you packed a directory, unpack it and verify that");
    }
    if (!PaddingIsZero()) return DamagedArchive(absl::StrCat("the padding after ", name, " is not zero"));
    to_.files[name] = extent;
    return absl::OkStatus();
  }

  uint64_t PaddingBytes() const { return (kTarBlockBytes - data_end_ % kTarBlockBytes) % kTarBlockBytes; }

  // A chunk consists of whole blocks, so the one with a file's last byte also has its padding.
  bool PaddingIsZero() const {
    const uint64_t chunk_start = received_ - chunk_.size();
    if (data_end_ < chunk_start || data_end_ > received_) return true;
    const std::string_view padding = std::string_view(chunk_).substr(data_end_ - chunk_start, PaddingBytes());
    return padding.find_first_not_of('\0') == std::string_view::npos;
  }

  absl::Status CheckEnd() {
    while (chunk_.size() == kChunkBytes && received_ <= data_end_ + kMaxBytesAfterLastFile) {
      if (!ReadChunk()) return input_;
    }
    if (zeros_from_ > data_end_ || chunk_.size() == kChunkBytes) return DamagedArchive("other data follows its files");
    if (!to_.files.contains(kBackupManifestName)) {
      return DamagedArchive("it has no MANIFEST; check whether the backup that wrote it succeeded");
    }
    const bool complete = received_ >= data_end_ + PaddingBytes() + kTarEndMarkerBytes;
    return complete ? absl::OkStatus() : DamagedArchive("its end is missing");
  }

  const ArchiveStream& in_;
  ScratchFiles& to_;
  absl::Status input_;
  std::string directory_;  // that of all files, such as "./"
  std::string chunk_;      // the last that was read
  // These are positions in the stream.
  uint64_t received_ = 0;
  uint64_t zeros_from_ = 0;
  uint64_t data_end_ = 0;  // that of the latest file
  const std::unique_ptr<archive, int (*)(archive*)> archive_{archive_read_new(), archive_read_free};
};

}  // namespace

BackupArchiveWriter::BackupArchiveWriter(const ArchiveStream& out) : out_(out), archive_(archive_write_new()) {
  // Errors stay in `status_`, so libarchive never has to recover from one.
  const auto write = [](archive*, void* self, const void* bytes, size_t count) {
    auto& writer = *static_cast<BackupArchiveWriter*>(self);
    writer.mutex_.AssertHeld();
    if (writer.status_.ok()) writer.status_ = writer.out_.Write({static_cast<const char*>(bytes), count});
    return static_cast<la_ssize_t>(count);
  };
  const MutexLock lock(mutex_);
  // This format is ustar, with an extended header only for a file of 8 GiB or more.
  // Nothing follows the end marker, so that every truncation damages it.
  Check(archive_write_set_format_pax_restricted(archive_) == ARCHIVE_OK &&
        archive_write_set_bytes_in_last_block(archive_, 1) == ARCHIVE_OK &&
        archive_write_open(archive_, this, nullptr, write, nullptr) == ARCHIVE_OK)
      .IgnoreError();
}

BackupArchiveWriter::~BackupArchiveWriter() {
  const MutexLock lock(mutex_);
  status_ = absl::CancelledError("the archive is abandoned");
  archive_write_free(archive_);
}

absl::Status BackupArchiveWriter::Write(const BackupFile& entry, const ByteSource& contents) {
  const MutexLock lock(mutex_);
  return names_.insert(entry.file()).second ? Add(entry.file(), entry.bytes(), contents) : status_;
}

absl::Status BackupArchiveWriter::Commit(const BackupManifest& manifest) {
  const absl::StatusOr<std::string> text = EncodeManifest(manifest);
  if (!text.ok()) return text.status();
  const MutexLock lock(mutex_);
  absl::Status status = Add(kBackupManifestName, text->size(), [&](const ByteSink& sink) { return sink(*text); });
  if (status.ok()) status = Check(archive_write_close(archive_) == ARCHIVE_OK);
  return status.ok() ? out_.Sync() : status;
}

absl::Status BackupArchiveWriter::Add(const std::string& name, uint64_t bytes, const ByteSource& contents) {
  if (!status_.ok()) return status_;
  const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(archive_entry_new(), archive_entry_free);
  archive_entry_set_pathname(entry.get(), name.c_str());
  archive_entry_set_mode(entry.get(), AE_IFREG | 0600);
  archive_entry_set_size(entry.get(), static_cast<la_int64_t>(bytes));
  archive_entry_set_mtime(entry.get(), std::time(nullptr), 0);
  if (!Check(archive_write_header(archive_, entry.get()) == ARCHIVE_OK).ok()) return status_;
  const absl::Status copied = contents([this](std::string_view piece) {
    mutex_.AssertHeld();
    return Check(std::cmp_equal(archive_write_data(archive_, piece.data(), piece.size()), piece.size()));
  });
  status_.Update(copied);
  return Check(archive_write_finish_entry(archive_) == ARCHIVE_OK);
}

absl::Status BackupArchiveWriter::Check(bool succeeded) {
  if (!succeeded) status_.Update(absl::InternalError(absl::StrCat("cannot write the archive: ", ErrorOf(archive_))));
  return status_;
}

absl::StatusOr<BackupReader> ReadBackupArchive(const ArchiveStream& in) {
  absl::StatusOr<LocalFile> scratch = LocalFile::CreateInTmpdir();
  if (!scratch.ok()) return scratch.status();
  const auto unpacked = std::make_shared<ScratchFiles>(ScratchFiles{*std::move(scratch)});
  if (absl::Status whole = ArchiveUnpacker(in, *unpacked).Run(); !whole.ok()) return whole;
  return BackupReader::Open("the archive's file ",
                            [unpacked](const std::string& name, uint64_t max_bytes, const ByteSink& sink) {
                              return unpacked->Load(name, max_bytes, sink);
                            });
}

}  // namespace troupe
